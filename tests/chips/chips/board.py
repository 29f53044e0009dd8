"""What all boards share: power, resets, time, and the ports."""

from abc import ABC, abstractmethod
from random import Random
from typing import ClassVar, Literal

from .bus import Bus, Peripheral
from .flash import Flash, PowerLoss
from .image import Image
from .processor import Processor, SystemReset
from .serial import Port

STEP = 1000
"""Boards take turns, each for this time."""
POLL = 30
"""The time from one wait of the main program to the next. Instructions take no time of their own."""

Reset = Literal["power", "watchdog", "software"]


class Board(ABC):
    name: ClassVar[str]
    """The name for `cargo xtask firmware build`."""
    bus: Bus
    flash: Flash
    processor: Processor

    def __init__(self, image: Image, node_id: int, random: Random) -> None:
        self.image = image
        self.node_id = node_id
        self.random = random
        self.links = (Port(), Port())
        self.console = Port()
        self.now = 0
        """Runs ahead of the cluster while the main program waits for the flash."""
        self.watchdog_deadline: float | None = None
        self.power_fails_at: int | None = None
        self.resets: list[Reset] = []
        self.overruns = 0
        """Number of bytes that the UARTs had no room for."""
        self.presses: list[tuple[int, range]] = []
        """The pins that buttons pull low, each with the time for which they do."""
        self._halted_until = 0

    @abstractmethod
    def peripherals(self, reset: Reset) -> dict[int, Peripheral]:
        """Returns the peripherals as they are after a reset, by base address."""

    @abstractmethod
    def drives_high(self, pin: int) -> bool:
        """Returns whether a pin is an output, and high."""

    def pressed(self) -> int:
        """Returns one bit for each pin that a button pulls low."""
        return sum({1 << pin for pin, time in self.presses if self.now in time})

    @property
    def is_on(self) -> bool:
        return self.flash.is_powered

    def is_grounded(self, strap: int) -> bool:
        return bool(self.node_id - 1 >> strap & 1)

    def power_on(self) -> None:
        self.flash.is_powered = True
        self._reset("power")

    def power_off(self) -> None:
        self.flash.is_powered, self.flash.cut, self.power_fails_at = False, None, None
        for port in (*self.links, self.console):
            port.abort(self.now)

    def halt(self, duration: int) -> None:
        """Stops the processor, including its interrupts. The peripherals continue."""
        self.now += duration
        self._halted_until = self.now

    def interrupt(self, time: float) -> None:
        """Serves the interrupt of an event at this time, unless the processor was halted then."""
        if time >= self._halted_until:
            self.processor.serve_interrupts()

    def run_until(self, time: int) -> None:
        if self.now > time:
            return
        self.now = time
        if self.power_fails_at is not None and time >= self.power_fails_at:
            self.power_off()
        if not self.is_on:
            return
        if self.watchdog_deadline is not None and time > self.watchdog_deadline:
            self._reset("watchdog")
        try:
            for peripheral in self.bus.sources.values():
                peripheral.advance()
            self.processor.serve_interrupts()
            while self.now < time + STEP and self.processor.run():
                self.now += POLL
                self.processor.serve_interrupts()
        except PowerLoss:
            self.power_off()
        except SystemReset:
            self._reset("software")

    def _reset(self, reset: Reset) -> None:
        self.resets.append(reset)
        self.watchdog_deadline = None
        for port in (*self.links, self.console):
            port.abort(self.now)
            port.read(self.now)
        self.bus.reset(self.peripherals(reset))
        self.processor.reset(keep_ram=reset != "power")
