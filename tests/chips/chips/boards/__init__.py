"""One model for each board. Every scenario with a `chip` parameter runs on all of `CHIPS`."""

from ..board import Board
from .nrf52840 import Nrf52840
from .nucleo import Nucleo

CHIPS: list[type[Board]] = [Nucleo, Nrf52840]
