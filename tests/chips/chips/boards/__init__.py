"""One model for each board. Every scenario with a `chip` parameter runs on all of `CHIPS`."""

from ..board import Board
from .esp32c3 import Esp32C3
from .nrf52840 import Nrf52840
from .nucleo import Nucleo
from .pico2 import Pico2

CHIPS: list[type[Board]] = [Nucleo, Nrf52840, Pico2, Esp32C3]
