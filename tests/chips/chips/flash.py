"""The NOR flash of a store, with writes and erases that a power cut tears."""

from dataclasses import dataclass
from enum import Enum, auto
from random import Random
from typing import Literal

Operation = Literal["write", "erase"]


class PowerLoss(Exception):
    """Unwinds the emulation of a board whose power has failed."""


class Tear(Enum):
    """How the words of an interrupted operation read."""

    BEFORE = auto()
    """As before the operation."""
    PARTIAL = auto()
    """With some of the bits changed, and with an ECC error."""
    AFTER = auto()
    """As if the operation had finished."""
    UNSTABLE = auto()
    """As `Flash.unstable_reads` says, until the next erase."""


STABLE_TEARS = (Tear.BEFORE, Tear.PARTIAL, Tear.AFTER)


@dataclass
class Cut:
    """A power cut within an operation, after `skip` more of its kind. Each word is one write."""

    operation: Operation
    skip: int = 0
    tear: Tear = Tear.PARTIAL


class Flash:
    def __init__(self, addresses: range, word_len: int, sector_len: int, random: Random) -> None:
        self.addresses = addresses
        self.word_len = word_len
        self.sector_len = sector_len
        self.cut: Cut | None = None
        self.unstable_reads: tuple[Tear, ...] = STABLE_TEARS
        """Each read of an unstable word takes one of these at random."""
        self.is_powered = False
        self.erases = 0
        self._random = random
        self._bytes = bytearray(b"\xff" * len(addresses))
        self._torn: dict[int, dict[Tear, bytes]] = {}

    def read(self, address: int, size: int) -> tuple[bytes, bool]:
        """Returns the bytes, and whether a flash with ECC would report an error."""
        offset = self.addresses.index(address)
        has_error = False
        for word in range(offset - offset % self.word_len, offset + size, self.word_len):
            if readings := self._torn.get(word):
                tear = self._random.choice(self.unstable_reads) if len(readings) > 1 else Tear.PARTIAL
                self._bytes[word : word + self.word_len] = readings[tear]
                has_error |= tear is Tear.PARTIAL
        return bytes(self._bytes[offset : offset + size]), has_error

    def write(self, address: int, data: bytes) -> None:
        """Clears bits in whole words. A torn word stays torn."""
        assert address % self.word_len == len(data) % self.word_len == 0, f"unaligned write at {address:#x}"
        for start in range(0, len(data), self.word_len):
            word, new = self.addresses.index(address + start), data[start : start + self.word_len]
            self._change("write", word, _and(self._word(word), new))
            if readings := self._torn.get(word):
                self._torn[word] = {tear: _and(old, new) for tear, old in readings.items()}

    def erase(self, address: int) -> None:
        assert address % self.sector_len == 0, f"unaligned erase at {address:#x}"
        offset = self.addresses.index(address)
        self._change("erase", offset, b"\xff" * self.sector_len)
        self.erases += 1
        for word in range(offset, offset + self.sector_len, self.word_len):
            self._torn.pop(word, None)

    def load(self, address: int, data: bytes) -> None:
        """Replaces the content, as a debug probe does. Precondition: no word is torn."""
        assert not self._torn
        offset = self.addresses.index(address)
        self._bytes[offset : offset + len(data)] = data

    def weaken(self, address: int) -> None:
        """Makes a word unstable, as a torn erase of zeros does."""
        word = self.addresses.index(address)
        self._bytes[word : word + self.word_len] = bytes(self.word_len)
        self._tear(word, b"\xff" * self.word_len, Tear.UNSTABLE)

    def _word(self, offset: int) -> bytes:
        return bytes(self._bytes[offset : offset + self.word_len])

    def _change(self, operation: Operation, offset: int, new: bytes) -> None:
        if not self.is_powered:
            raise PowerLoss
        if self.cut and self.cut.operation == operation:
            if self.cut.skip == 0:
                for start in range(0, len(new), self.word_len):
                    self._tear(offset + start, new[start : start + self.word_len], self.cut.tear)
                self.is_powered = False
                raise PowerLoss
            self.cut.skip -= 1
        self._bytes[offset : offset + len(new)] = new

    def _tear(self, word: int, new: bytes, tear: Tear) -> None:
        old = self._word(word)
        partial = bytes(a ^ (a ^ b) & self._random.getrandbits(8) for a, b in zip(old, new, strict=True))
        if tear is Tear.AFTER:
            self._bytes[word : word + self.word_len] = new
        elif tear is Tear.PARTIAL:
            self._torn[word] = {Tear.PARTIAL: partial}
        elif tear is Tear.UNSTABLE:
            self._torn[word] = {Tear.BEFORE: old, Tear.PARTIAL: partial, Tear.AFTER: new}


def _and(one: bytes, other: bytes) -> bytes:
    return bytes(a & b for a, b in zip(one, other, strict=True))
