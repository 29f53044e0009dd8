"""A 32-bit RISC-V on Unicorn, which executes instructions but takes no traps.

A scheduler switches threads in its interrupt handler, so handlers run on the engine of the main program. Interrupts
arrive at `wfi`. After `expect_interrupt`, they also arrive at the end of a critical section.
"""

import ctypes
import re
from collections.abc import Callable
from random import Random
from typing import Protocol

from unicorn import riscv_const as riscv
from unicorn import unicorn_const as uc
from unicorn.unicorn_py3.unicorn import Uc, UcError

from .image import Image

PC, MSTATUS = riscv.UC_RISCV_REG_PC, riscv.UC_RISCV_REG_MSTATUS
MIE, MPIE, MACHINE_MODE = 1 << 3, 1 << 7, 3 << 11
INTERRUPT, ACCESS_FAULT = 1 << 31, 1
SYSTEM_OPCODE = re.compile(b"[\x73\xf3]")
WFI, CSRS_MSTATUS, SOURCE_REGISTER = 0x1050_0073, 0x3000_2073, 31 << 15


class Chip(Protocol):
    csrs: dict[int, Callable[[], int]]
    """The CSRs that replace those of Unicorn. They ignore writes."""

    def pending_interrupt(self) -> int | None: ...


class RiscV:
    def __init__(self, image: Image, code: list[range], ram: list[range], chip: Chip, random: Random) -> None:
        self._image, self._chip, self._random = image, chip, random
        self._ram = {it: ctypes.create_string_buffer(len(it)) for it in ram}
        self.engine = Uc(uc.UC_ARCH_RISCV, uc.UC_MODE_RISCV32)
        self.engine.ctl_set_tcg_buffer_size(32 << 20)
        self.engine.ctl_exits_enabled(True)
        for region in code:
            self.engine.mem_map(region.start, len(region), uc.UC_PROT_READ | uc.UC_PROT_EXEC)
        for region, memory in self._ram.items():
            self.engine.mem_map_ptr(region.start, len(region), uc.UC_PROT_ALL, ctypes.addressof(memory))
        for start, data in image.segments.items():
            for found in SYSTEM_OPCODE.finditer(data):
                self._intercept(start + found.start(), int.from_bytes(data[found.start() :][:4], "little"))
        self._initial = self.engine.context_save()
        self.reset(keep_ram=True)

    def _intercept(self, address: int, instruction: int) -> None:
        if instruction == WFI:
            self.engine.hook_add(uc.UC_HOOK_CODE, self._on_wfi, None, address, address)
        elif instruction & ~SOURCE_REGISTER == CSRS_MSTATUS:
            self.engine.hook_add(uc.UC_HOOK_CODE, self._on_unmasked, None, address + 4, address + 4)
        elif instruction >> 20 in self._chip.csrs:
            self.engine.hook_add(uc.UC_HOOK_CODE, self._on_csr, instruction, address, address)

    def map(self, addresses: range, read: Callable[[int, int], int], write: Callable[[int, int], None]) -> None:
        """Passes accesses to `read(address, size)` and `write(address, value)`."""
        start = addresses.start
        self.engine.mmio_map(
            start,
            len(addresses),
            lambda _engine, offset, size, _data: read(start + offset, size),
            None,
            lambda _engine, offset, _size, value, _data: write(start + offset, value),
            None,
        )

    def read(self, address: int, size: int) -> bytes:
        return bytes(self.engine.mem_read(address, size))

    def write(self, address: int, data: bytes) -> None:
        self.engine.mem_write(address, data)

    def reset(self, *, keep_ram: bool) -> None:
        """Also loads the segments and leaves interrupts enabled, as the boot loader does."""
        if not keep_ram:
            for region, memory in self._ram.items():
                memory.raw = self._random.randbytes(len(region))
        for start, data in self._image.segments.items():
            self.write(start, data)
        self.engine.context_restore(self._initial)
        self.engine.reg_write(MSTATUS, MIE)
        self._hangs = self._expects_interrupt = False
        self.jump(self._image.entry)

    def jump(self, address: int) -> None:
        self._pc, self._is_awake = address, True

    def hang(self) -> None:
        """Also stops the handlers, whose scheduler would resume the main program."""
        self._hangs = True

    def run(self) -> bool:
        if self._hangs or not self._is_awake:
            return False
        while self._is_awake:
            try:
                self.engine.emu_start(self._pc, 0)
            except UcError:
                self._trap(ACCESS_FAULT, self.engine.reg_read(PC))
            self.serve_interrupts()
        return True

    def serve_interrupts(self) -> None:
        """Only enters the handler: `run` executes it."""
        if not self._is_awake:
            self._take_interrupt(self._pc)

    def expect_interrupt(self) -> None:
        self._expects_interrupt = True

    def preempt(self) -> None:
        """Takes an interrupt within a memory access, or as soon as the program allows it."""
        self.expect_interrupt()
        if self._chip.pending_interrupt() is not None and self.engine.reg_read(MSTATUS) & MIE:
            # `run` enters the handler: Unicorn crashes if `mstatus` changes within an access.
            self._pc, self._is_awake = self.engine.reg_read(PC), False
            self.engine.emu_stop()

    def _take_interrupt(self, address: int) -> bool:
        number = self._chip.pending_interrupt()
        if number is None:
            self._expects_interrupt = False
        elif self.engine.reg_read(MSTATUS) & MIE:
            self._trap(INTERRUPT | number, address)
            return True
        return False

    def _trap(self, cause: int, address: int) -> None:
        status = self.engine.reg_read(MSTATUS)
        self.engine.reg_write(MSTATUS, status & ~(MIE | MPIE) | MACHINE_MODE | (MPIE if status & MIE else 0))
        self.engine.reg_write(riscv.UC_RISCV_REG_MEPC, address)
        self.engine.reg_write(riscv.UC_RISCV_REG_MCAUSE, cause)
        vectors = self.engine.reg_read(riscv.UC_RISCV_REG_MTVEC) & ~3
        self.jump(vectors + 4 * (cause ^ INTERRUPT) if cause & INTERRUPT else vectors)

    def _on_wfi(self, engine: Uc, address: int, *_: object) -> None:
        self._pc, self._is_awake = address + 4, False
        engine.emu_stop()

    def _on_unmasked(self, engine: Uc, address: int, *_: object) -> None:
        if self._expects_interrupt and self._take_interrupt(address):
            engine.emu_stop()

    def _on_csr(self, engine: Uc, address: int, _size: int, instruction: int) -> None:
        if destination := instruction >> 7 & 31:
            engine.reg_write(riscv.UC_RISCV_REG_X0 + destination, self._chip.csrs[instruction >> 20]())
        engine.reg_write(PC, address + 4)
