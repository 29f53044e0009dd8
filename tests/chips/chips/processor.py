"""What a board needs of its processor, whatever the architecture."""

from typing import Protocol


class SystemReset(Exception):
    """Unwinds the emulation of a board whose firmware has requested a reset."""


class Processor(Protocol):
    def reset(self, *, keep_ram: bool) -> None: ...

    def serve_interrupts(self) -> None:
        """Runs handlers until no interrupt is pending."""

    def run(self) -> bool:
        """Runs the main program until it next waits for an event. Returns false if nothing has woken it."""

    def hang(self) -> None:
        """Keeps the main program in an endless loop. Interrupts are still served."""

    def jump(self, address: int) -> None:
        """Wakes the main program, and continues it at this address."""
