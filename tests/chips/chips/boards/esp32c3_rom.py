"""Replaces the ROM of the ESP32-C3, and the partition table that `espflash` writes."""

import hashlib
import struct
from collections.abc import Callable
from pathlib import Path

from unicorn import riscv_const as riscv
from unicorn import unicorn_const as uc
from unicorn.unicorn_py3.unicorn import Uc

from ..board import Board
from ..processor import SystemReset
from ..riscv import RiscV

ROM = range(0x4000_0000, 0x4000_2000)
"""The jump table at the start of the ROM."""
RET, A0 = b"\x82\x80", riscv.UC_RISCV_REG_A0
RESET_REASONS = {"power": 1, "software": 3, "watchdog": 7}

PARTITIONS = Path(__file__).parents[4] / "embedded-example/boards/esp32-c3/partitions.csv"
TABLE_OFFSET = 0x8000
TYPES = {"app": 0, "data": 1}
SUBTYPES = {"factory": 0, "phy": 1, "nvs": 2, "undefined": 6}


def partition_table() -> bytes:
    table = b""
    for line in PARTITIONS.read_text().splitlines():
        if not line.startswith("#"):
            name, kind, subtype, offset, size = (it.strip() for it in line.split(","))
            fields = TYPES[kind], SUBTYPES[subtype], int(offset, 0), int(size, 0), name.encode()
            table += b"\xaa\x50" + struct.pack("<2B2I16s4x", *fields)
    return table + b"\xeb\xeb".ljust(16, b"\xff") + hashlib.md5(table).digest()


class Rom:
    def __init__(self, board: Board, processor: RiscV) -> None:
        self.partition_table = partition_table()
        self._board, self._read, self._write = board, processor.read, processor.write
        self._hashed = bytearray()
        # Each function has its number of arguments. Without a result, the first argument is returned.
        functions: dict[str, tuple[int, Callable[..., int | None]]] = {
            "memcpy": (3, self._copy),
            "memmove": (3, self._copy),
            "memset": (3, lambda to, byte, size: self._write(to, bytes([byte & 0xFF]) * size)),
            "memcmp": (3, self._compare),
            "__udivdi3": (4, lambda a0, a1, a2, a3: (a1 << 32 | a0) // (a3 << 32 | a2)),
            "__umoddi3": (4, lambda a0, a1, a2, a3: (a1 << 32 | a0) % (a3 << 32 | a2)),
            "__ashldi3": (3, lambda a0, a1, bits: (a1 << 32 | a0) << bits),
            "__lshrdi3": (3, lambda a0, a1, bits: (a1 << 32 | a0) >> bits),
            "esp_rom_md5_init": (0, self._hashed.clear),
            "esp_rom_md5_update": (3, lambda _, address, size: self._hashed.extend(self._read(address, size))),
            "esp_rom_md5_final": (1, lambda to: self._write(to, hashlib.md5(self._hashed).digest())),
            "esp_rom_spiflash_unlock": (0, lambda: 0),
            "esp_rom_spiflash_read": (3, self._read_flash),
            "esp_rom_spiflash_write": (3, self._write_flash),
            "esp_rom_spiflash_erase_sector": (1, self._erase_sector),
            "rtc_get_reset_reason": (0, lambda: RESET_REASONS[board.resets[-1]]),
            "software_reset": (0, self._reset),
            "ets_delay_us": (1, board.halt),
            "ets_update_cpu_frequency": (0, lambda: None),
            "rom_i2c_readReg": (0, lambda: 0),
            "rom_i2c_writeReg": (0, lambda: None),
        }
        symbols = board.image.symbols
        self._functions = {symbols[name]: it for name, it in functions.items() if name in symbols}
        processor.write(ROM.start, RET * (len(ROM) // len(RET)))
        processor.engine.hook_add(uc.UC_HOOK_CODE, self._on_call, None, ROM.start, ROM[-1])

    def _on_call(self, engine: Uc, address: int, *_: object) -> None:
        if address not in self._functions:
            names = [name for name, it in self._board.image.symbols.items() if it == address]
            raise NotImplementedError(f"the ROM function {names} at {address:#x} has no model: add it to `Rom`")
        count, function = self._functions[address]
        result = function(*[engine.reg_read(A0 + it) for it in range(count)])
        if result is not None:
            engine.reg_write(A0, result & 0xFFFF_FFFF)
            engine.reg_write(A0 + 1, result >> 32 & 0xFFFF_FFFF)

    def _copy(self, to: int, source: int, size: int) -> None:
        self._write(to, self._read(source, size))

    def _compare(self, one: int, other: int, size: int) -> int:
        left, right = self._read(one, size), self._read(other, size)
        return (left > right) - (left < right)

    def _read_flash(self, offset: int, to: int, size: int) -> int:
        assert offset % 4 == to % 4 == 0, f"unaligned read from {offset:#x} to {to:#x}"
        if offset == TABLE_OFFSET:
            self._write(to, self.partition_table.ljust(size, b"\xff")[:size])
        else:
            self._write(to, self._board.flash.read(offset, size)[0])
        return 0

    def _write_flash(self, offset: int, source: int, size: int) -> int:
        assert source % 4 == 0, f"unaligned write from {source:#x}"
        self._board.flash.write(offset, self._read(source, size))
        self._board.halt(50 + 3 * size)
        return 0

    def _erase_sector(self, sector: int) -> int:
        self._board.flash.erase(sector * self._board.flash.sector_len)
        self._board.halt(45_000)
        return 0

    def _reset(self) -> None:
        raise SystemReset
