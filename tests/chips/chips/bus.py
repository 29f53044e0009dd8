"""Memory-mapped peripherals."""

from collections import defaultdict


class Peripheral:
    """A block of registers that keep what is written. Subclasses add behavior."""

    irq: int | None = None
    """The interrupt number. Only a peripheral with an interrupt gets calls of `advance`."""

    def __init__(self, registers: dict[int, int] | None = None) -> None:
        self.registers = defaultdict(int, registers or {})

    def read(self, offset: int) -> int:
        return self.registers[offset]

    def write(self, offset: int, value: int) -> None:
        self.registers[offset] = value

    def advance(self) -> None:
        """Catches up with the time of the board."""

    def is_interrupting(self) -> bool:
        return False


class Bus:
    """Finds the peripheral of an address. Blocks without a model are plain registers."""

    def __init__(self, block_len: int) -> None:
        self._block_len = block_len
        self._blocks: defaultdict[int, Peripheral] = defaultdict(Peripheral)
        self.sources: dict[int, Peripheral] = {}
        """The peripherals that have an interrupt, by its number."""

    def reset(self, blocks: dict[int, Peripheral]) -> None:
        self._blocks = defaultdict(Peripheral, blocks)
        self.sources = {it.irq: it for it in blocks.values() if it.irq is not None}

    def read(self, address: int, _size: int = 4) -> int:
        offset = address % self._block_len
        return self._blocks[address - offset].read(offset)

    def write(self, address: int, value: int) -> None:
        offset = address % self._block_len
        self._blocks[address - offset].write(offset, value)
