"""Replaces the boot ROM of the RP2350: its search for an image, and its flash functions."""

import struct
from collections.abc import Callable

from unicorn import arm_const as arm
from unicorn import unicorn_const as uc
from unicorn.unicorn_py3.unicorn import Uc

from ..board import Board
from ..cortex_m import CortexM

ROM, BOOT_RAM, XIP = range(0x1000), range(0x400E_0000, 0x400E_1000), 0x1000_0000
VERSION, LOOKUP_POINTER, FUNCTIONS = 0x13, 0x16, 0x100
BX_LR = b"\x70\x47"
PAGE_LEN = 256
IMAGE_DEFINITION = struct.pack("<5I", 0xFFFF_DED3, 0x1021_0142, 0x1FF, 0, 0xAB12_3579)
"""The smallest block that declares a secure Arm executable."""


class Rom:
    def __init__(self, board: Board, processor: CortexM) -> None:
        self._board, self._processor = board, processor
        self._functions: dict[bytes, Callable[[int, int, int], int | None]] = {
            b"": self._look_up,
            b"RE": self._erase,
            b"RP": self._program,
            # These only change the mode of the flash interface, and flush its cache.
            **dict.fromkeys([b"IF", b"EX", b"FC"], lambda *_: None),
        }
        engine = processor.engines[0]
        assert IMAGE_DEFINITION in engine.mem_read(XIP, 4096), "the boot ROM would find no image"
        for region in (ROM, BOOT_RAM):
            engine.mem_map(region.start, len(region), uc.UC_PROT_READ | uc.UC_PROT_EXEC)
        engine.mem_write(VERSION, b"\x02")
        engine.mem_write(LOOKUP_POINTER, struct.pack("<H", FUNCTIONS | 1))
        engine.mem_write(FUNCTIONS, BX_LR * len(self._functions))
        # The function that restores the fast mode of the flash.
        engine.mem_write(BOOT_RAM.start, BX_LR)
        for index, function in enumerate(self._functions.values()):
            address = FUNCTIONS + len(BX_LR) * index
            engine.hook_add(uc.UC_HOOK_CODE, self._on_call, function, address, address)

    def _on_call(self, engine: Uc, _address: int, _size: int, function: Callable[..., int | None]) -> None:
        result = function(*[engine.reg_read(arm.UC_ARM_REG_R0 + it) for it in range(3)])
        if result is not None:
            engine.reg_write(arm.UC_ARM_REG_R0, result)

    def _look_up(self, code: int, *_: int) -> int:
        tag = code.to_bytes(2, "little")
        if tag not in self._functions:
            raise NotImplementedError(f"the ROM function {tag!r} has no model: add it to `Rom`")
        return FUNCTIONS + len(BX_LR) * list(self._functions).index(tag) | 1

    def _erase(self, offset: int, size: int, _block_len: int) -> None:
        for sector in range(offset, offset + size, self._board.flash.sector_len):
            self._board.flash.erase(XIP + sector)
            self._board.halt(45_000)

    def _program(self, offset: int, source: int, size: int) -> None:
        assert offset % PAGE_LEN == size % PAGE_LEN == 0, f"{size} bytes at {offset:#x} are not whole pages"
        flash, data = self._board.flash, self._processor.read_ram(source, size)
        for start in range(0, size, flash.word_len):
            word = data[start : start + flash.word_len]
            # The driver pads to whole pages with ones, which program nothing.
            if word.strip(b"\xff"):
                flash.write(XIP + offset + start, word)
        self._board.halt(400 * size // PAGE_LEN)
