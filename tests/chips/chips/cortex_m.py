"""A Cortex-M on Unicorn, which executes instructions but has no interrupt controller.

Handlers run to completion on a second engine that shares the memory, so they can interrupt a register access.
"""

import ctypes
import re
import struct
from collections.abc import Callable
from random import Random

from unicorn import arm_const as arm
from unicorn import unicorn_const as uc
from unicorn.unicorn_py3.unicorn import Uc, UcError

from .bus import Bus
from .image import Image
from .processor import SystemReset

NMI, HARD_FAULT, FIRST_IRQ = 2, 3, 16
WFE, SEV, ENDLESS_LOOP = b"\x20\xbf", b"\x40\xbf", b"\xfe\xe7"
SYSTEM = range(0xE000_0000, 0xE010_0000)
ISER, ICER, ISPR, ICPR, AIRCR = 0xE000_E100, 0xE000_E180, 0xE000_E200, 0xE000_E280, 0xE000_ED0C
RETURN = 0x1F00_0000
"""An unused address, to which handlers return."""


class CortexM:
    def __init__(
        self, image: Image, code: range, ram: range, bus: Bus, random: Random, model: int = arm.UC_CPU_ARM_CORTEX_M4
    ) -> None:
        self._vectors, self._ram, self._bus, self._random = code.start, ram, bus, random
        self._memory = ctypes.create_string_buffer(len(ram))
        self.engines = self._thread, self._handler = [self._engine(image, code, model) for _ in range(2)]
        self._initial = [it.context_save() for it in self.engines]
        self.map(SYSTEM, lambda address, _: self._system.get(address, 0), self._write_system)
        self.reset(keep_ram=True)

    def _engine(self, image: Image, code: range, model: int) -> Uc:
        engine = Uc(uc.UC_ARCH_ARM, uc.UC_MODE_THUMB | uc.UC_MODE_MCLASS, cpu=model)
        engine.ctl_set_tcg_buffer_size(32 << 20)
        engine.mem_map(code.start, len(code), uc.UC_PROT_READ | uc.UC_PROT_EXEC)
        engine.mem_map(RETURN, 0x1000)
        engine.mem_write(RETURN, ENDLESS_LOOP)
        # Unicorn would translate the code at an `until` address anew for each run.
        engine.ctl_exits_enabled(True)
        engine.hook_add(uc.UC_HOOK_CODE, lambda it, *_: it.emu_stop(), None, RETURN, RETURN)
        access = uc.UC_PROT_READ | uc.UC_PROT_WRITE
        engine.mem_map_ptr(self._ram.start, len(self._ram), access, ctypes.addressof(self._memory))
        hooks = {WFE: self._on_wfe, SEV: self._on_sev, ENDLESS_LOOP: self._on_endless_loop}
        for start, data in image.segments.items():
            engine.mem_write(start, data)
            for found in re.finditer(b"|".join(hooks), data):
                address = start + found.start()
                engine.hook_add(uc.UC_HOOK_CODE, hooks[found[0]], None, address, address)
        return engine

    def map(self, addresses: range, read: Callable[[int, int], int], write: Callable[[int, int], None]) -> None:
        """Passes accesses to `read(address, size)` and `write(address, value)`."""
        start = addresses.start
        for engine in self.engines:
            engine.mmio_map(
                start,
                len(addresses),
                lambda _engine, offset, size, _data: read(start + offset, size),
                None,
                lambda _engine, offset, _size, value, _data: write(start + offset, value),
                None,
            )

    def watch_handlers(self, addresses: range, on_access: Callable[[], None]) -> None:
        """Calls `on_access` when an interrupt handler executes or reads these addresses."""
        for kind in (uc.UC_HOOK_BLOCK, uc.UC_HOOK_MEM_READ):
            self._handler.hook_add(kind, lambda *_: on_access(), None, addresses.start, addresses[-1])

    def program_counter(self) -> int:
        """Within a register access of the main program, this can lag by a few instructions."""
        return int(self._thread.reg_read(arm.UC_ARM_REG_PC))

    def read_ram(self, address: int, size: int) -> bytes:
        return ctypes.string_at(ctypes.addressof(self._memory) + self._ram.index(address), size)

    def write_ram(self, address: int, data: bytes) -> None:
        self._thread.mem_write(address, data)

    def reset(self, *, keep_ram: bool) -> None:
        if not keep_ram:
            self._memory.raw = self._random.randbytes(len(self._ram))
        for engine, context in zip(self.engines, self._initial, strict=True):
            engine.context_restore(context)
        self._system: dict[int, int] = {}
        self._enabled = self._pending = 0
        self._hangs = self._is_handling = False
        self.set_stack_pointer(self._vector(0))
        self.jump(self._vector(1))

    def set_stack_pointer(self, address: int) -> None:
        self._thread.reg_write(arm.UC_ARM_REG_SP, address)

    def jump(self, address: int) -> None:
        self._pc, self._has_event = address | 1, True

    def hang(self) -> None:
        self._hangs = True

    def run(self) -> bool:
        if self._hangs or not self._has_event:
            return False
        self._has_event = False
        try:
            self._thread.emu_start(self._pc, 0)
        except UcError:
            self._hard_fault(self._thread)
        return True

    def serve_interrupts(self) -> None:
        for irq, source in self._bus.sources.items():
            bit = 1 << irq
            while self._enabled & bit and not self._is_handling and (self._pending & bit or source.is_interrupting()):
                self._pending &= ~bit
                self.take_exception(FIRST_IRQ + irq)

    def preempt(self) -> None:
        """Serves interrupts within a register access, unless the program has masked them."""
        if not self._thread.reg_read(arm.UC_ARM_REG_PRIMASK):
            self.serve_interrupts()

    def take_exception(self, number: int) -> None:
        self._is_handling = True
        self._handler.reg_write(arm.UC_ARM_REG_SP, self._thread.reg_read(arm.UC_ARM_REG_SP) - 128 & ~7)
        self._handler.reg_write(arm.UC_ARM_REG_LR, RETURN | 1)
        try:
            self._handler.emu_start(self._vector(number), 0)
        except UcError:
            self._hard_fault(self._handler)
        self._is_handling, self._has_event = False, True

    def _hard_fault(self, engine: Uc) -> None:
        """Runs the HardFault handler, which cannot return. Stacking outside of the RAM fails silently."""
        frame = engine.reg_read(arm.UC_ARM_REG_SP) - 32 & ~7
        if frame in self._ram:
            registers = [engine.reg_read(it) for it in (arm.UC_ARM_REG_LR, arm.UC_ARM_REG_PC, arm.UC_ARM_REG_XPSR)]
            self.write_ram(frame, struct.pack("<20x3I", *registers))
        engine.context_restore(self._initial[self.engines.index(engine)])
        engine.reg_write(arm.UC_ARM_REG_SP, frame)
        engine.reg_write(arm.UC_ARM_REG_LR, 0xFFFF_FFF9)
        engine.emu_start(self._vector(HARD_FAULT), 0)

    def _vector(self, number: int) -> int:
        return int.from_bytes(self._thread.mem_read(self._vectors + 4 * number, 4), "little")

    def _on_wfe(self, engine: Uc, address: int, *_: object) -> None:
        self._pc = address + len(WFE) | 1
        engine.emu_stop()

    def _on_sev(self, _engine: Uc, _address: int, *_: object) -> None:
        self._has_event = True

    def _on_endless_loop(self, engine: Uc, _address: int, *_: object) -> None:
        self._hangs = True
        engine.emu_stop()
        self._thread.emu_stop()

    def _write_system(self, address: int, value: int) -> None:
        register, bits = address & ~0x7F, value << 8 * (address & 0x7F)
        if address == AIRCR and value & 4:
            raise SystemReset
        if register == ISER:
            self._enabled |= bits
        elif register == ICER:
            self._enabled &= ~bits
        elif register == ISPR:
            self._pending |= bits
            self.preempt()
        elif register == ICPR:
            self._pending &= ~bits
        else:
            self._system[address] = value
