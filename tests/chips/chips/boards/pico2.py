"""The Pico 2: the registers of the RP2350 that the firmware uses, and a USB host for its console."""

import ctypes
import struct
from collections import deque
from math import ceil
from random import Random

from unicorn import arm_const as arm
from unicorn import unicorn_const as uc

from ..board import Board, Reset
from ..bus import Bus, Peripheral
from ..cortex_m import CortexM
from ..flash import Flash
from ..image import Image
from ..processor import SystemReset
from ..serial import FRAMING_ERROR, Port
from .pico2_rom import BOOT_RAM, XIP, Rom

CODE, STORE, RAM = range(XIP, 0x1027_0000), range(0x1027_0000, 0x103F_B000), range(0x2000_0000, 0x2008_2000)
USB_RAM, USB, SIO = range(0x5010_0000, 0x5010_1000), 0x5011_0000, range(0xD000_0000, 0xD000_1000)
PERIPHERALS = range(0x4000_0000, BOOT_RAM.start), range(BOOT_RAM.stop, USB_RAM.start), range(USB, USB + 0x4000)
PLL_SYS, TIMER_TICKS, WATCHDOG_TICKS = 0x4005_0000, 0x4010_8018, 0x4010_8030
GPIO_IN, SPINLOCK_31 = 0x004, 0x17C
XOR_ALIAS, SET_ALIAS, CLEAR_ALIAS = 0x1000, 0x2000, 0x3000
STRAPS = (2, 3, 6)
CRYSTAL_MHZ = 12


class Pico2(Board):
    name = "pico2"
    processor: CortexM

    def __init__(self, image: Image, node_id: int, random: Random) -> None:
        super().__init__(image, node_id, random)
        self.bus = Bus(0x1000)
        self.flash = Flash(STORE, 4, 4096, random)
        self.usb_ram = (ctypes.c_uint32 * (len(USB_RAM) // 4))()
        self.processor = CortexM(image, CODE, RAM, self.bus, random, arm.UC_CPU_ARM_CORTEX_M33)
        for addresses in (*PERIPHERALS, SIO):
            self.processor.map(addresses, self.bus.read, self._write_register)
        self.processor.map(STORE, self._read_flash, self._write_flash)
        for engine in self.processor.engines:
            # The flash driver runs in RAM.
            engine.mem_protect(RAM.start, len(RAM), uc.UC_PROT_ALL)
            engine.mem_map_ptr(USB_RAM.start, len(USB_RAM), uc.UC_PROT_ALL, ctypes.addressof(self.usb_ram))
        self._rom = Rom(self, self.processor)

    def peripherals(self, reset: Reset) -> dict[int, Peripheral]:
        if reset == "power":
            self._watchdog: Watchdog = Watchdog(self)
        elif reset == "watchdog":
            self._watchdog.registers.update({Watchdog.CTRL: 0, Watchdog.REASON: Watchdog.TIMER})
        else:
            # On the chip, SYSRESETREQ would leave all peripherals running, and their pins driven.
            assert self._watchdog.registers[Watchdog.CTRL] & Watchdog.TRIGGER, "the firmware resets only its core"
            self._watchdog.registers.update({Watchdog.CTRL: 0, Watchdog.REASON: Watchdog.FORCE})
        grounded = sum(self.is_grounded(strap) << pin for strap, pin in enumerate(STRAPS))
        self.sio: Sio = Sio(self)
        self.sio.registers.update({GPIO_IN: 0x3FFF_FFFF ^ grounded, SPINLOCK_31: 1})
        return {
            0x4001_0000: Clocks(),
            0x4002_0000: Resets(),
            0x4002_8000: PinInterrupts(self),
            0x4004_8000: Oscillator(status=4),
            PLL_SYS: Oscillator(status=0),
            0x4005_8000: Oscillator(status=0),
            0x4007_0000: Uart(self, 33, self.links[0]),
            0x4007_8000: Uart(self, 34, self.links[1]),
            0x400B_0000: Timer(self),
            0x400D_8000: self._watchdog,
            0x400E_8000: RingOscillator(self),
            USB: Usb(self),
            SIO.start: self.sio,
        }

    def drives_high(self, pin: int) -> bool:
        return bool((self.sio.registers[Sio.OUT] & self.sio.registers[Sio.OE]) >> pin & 1)

    def hertz(self) -> float:
        """The frequency of the system's PLL, which also clocks the UARTs."""
        reference, feedback, post = (self.bus.read(PLL_SYS + it) for it in (0x0, 0x8, 0xC))
        return CRYSTAL_MHZ * 1e6 / (reference & 0x3F) * feedback / (post >> 16 & 7) / (post >> 12 & 7)

    def check_ticks(self, generator: int) -> None:
        settings = self.bus.read(generator), self.bus.read(generator + 4)
        assert settings == (1, CRYSTAL_MHZ), f"the generator at {generator:#x} does not tick each microsecond"

    def _write_register(self, address: int, value: int) -> None:
        if alias := address & CLEAR_ALIAS:
            old = self.bus.read(address - alias)
            value = {XOR_ALIAS: old ^ value, SET_ALIAS: old | value, CLEAR_ALIAS: old & ~value}[alias]
        self.bus.write(address - alias, value)

    def _read_flash(self, address: int, size: int) -> int:
        return int.from_bytes(self.flash.read(address, size)[0], "little")

    def _write_flash(self, address: int, _value: int) -> None:
        raise AssertionError(f"stray write to {address:#x}")


class Block(Peripheral):
    def __init__(self, board: Pico2) -> None:
        super().__init__()
        self.board = board


class Sio(Block):
    OUT, OE, SET, CLEAR = 0x10, 0x30, 0x08, 0x10

    def read(self, offset: int) -> int:
        return super().read(offset) & ~(self.board.pressed() if offset == GPIO_IN else 0)

    def write(self, offset: int, value: int) -> None:
        if offset - self.SET in (self.OUT, self.OE):
            self.registers[offset - self.SET] |= value
        elif offset - self.CLEAR in (self.OUT, self.OE):
            self.registers[offset - self.CLEAR] &= ~value
        elif offset != SPINLOCK_31:
            super().write(offset, value)


class PinInterrupts(Block):
    """Only interrupts at a level. Each register has four bits for each of eight pins."""

    irq = 21
    INTE, INTS = range(0x248, 0x258, 4), range(0x278, 0x288, 4)

    def read(self, offset: int) -> int:
        if offset not in self.INTS:
            return super().read(offset)
        index = self.INTS.index(offset)
        levels = self.board.sio.read(GPIO_IN) >> 8 * index
        return self.registers[self.INTE[index]] & sum(1 + (levels >> pin & 1) << 4 * pin for pin in range(8))

    def is_interrupting(self) -> bool:
        return any(
            self.registers[enable] and self.read(status) for enable, status in zip(self.INTE, self.INTS, strict=True)
        )


class Clocks(Peripheral):
    """The multiplexers switch at once."""

    REF_SELECTED, SYS_SELECTED = 0x38, 0x44

    def read(self, offset: int) -> int:
        if offset in (self.REF_SELECTED, self.SYS_SELECTED):
            return 1 << (self.registers[offset - 8] & 3)
        return super().read(offset)


class Resets(Peripheral):
    RESET, RESET_DONE = 0x0, 0x8

    def read(self, offset: int) -> int:
        return self.registers[self.RESET] ^ 0xFFFF_FFFF if offset == self.RESET_DONE else super().read(offset)


class Oscillator(Peripheral):
    """The crystal or a PLL, which is stable at once."""

    def __init__(self, status: int) -> None:
        super().__init__()
        self._status = status

    def read(self, offset: int) -> int:
        return super().read(offset) | (offset == self._status) << 31


class RingOscillator(Block):
    RANDOMBIT = 0x20

    def read(self, offset: int) -> int:
        return self.board.random.getrandbits(1) if offset == self.RANDOMBIT else super().read(offset)


class Timer(Block):
    """Only alarm 0."""

    irq = 0
    ALARM, ARMED, TIMERAWH, TIMERAWL, INTR, INTE = 0x10, 0x20, 0x24, 0x28, 0x3C, 0x40

    def __init__(self, board: Pico2) -> None:
        super().__init__(board)
        self._zero = board.now
        self._alarm_at: int | None = None

    def read(self, offset: int) -> int:
        # Each look at the clock takes time, so that busy waiting ends.
        self.board.now += offset == self.TIMERAWL
        if offset == self.TIMERAWH:
            return self.board.now - self._zero >> 32
        return self.board.now - self._zero & 0xFFFF_FFFF if offset == self.TIMERAWL else super().read(offset)

    def write(self, offset: int, value: int) -> None:
        super().write(offset, self.registers[offset] & ~value if offset == self.INTR else value)
        if offset == self.ALARM:
            self._alarm_at = self.board.now + (value - self.board.now + self._zero & 0xFFFF_FFFF)
        elif offset == self.ARMED:
            self._alarm_at = None
        elif offset == self.INTE:
            self.board.check_ticks(TIMER_TICKS)

    def advance(self) -> None:
        if self._alarm_at is not None and self._alarm_at <= self.board.now:
            self._alarm_at, self.registers[self.INTR] = None, 1

    def is_interrupting(self) -> bool:
        return bool(self.registers[self.INTR] & self.registers[self.INTE])


class Watchdog(Block):
    """Keeps its reason and its scratch registers until the power fails."""

    CTRL, LOAD, REASON = 0x0, 0x4, 0x8
    ENABLE, TRIGGER = 1 << 30, 1 << 31
    TIMER, FORCE = 1 << 0, 1 << 1

    def write(self, offset: int, value: int) -> None:
        super().write(offset, value)
        if offset == self.CTRL and value & self.TRIGGER:
            raise SystemReset
        if offset in (self.CTRL, self.LOAD):
            self.board.check_ticks(WATCHDOG_TICKS)
            deadline = self.board.now + (self.registers[self.LOAD] & 0xFF_FFFF)
            self.board.watchdog_deadline = deadline if self.registers[self.CTRL] & self.ENABLE else None


class Uart(Block):
    """A PL011. The errors of a byte pass through the FIFO with it."""

    DR, FR, IBRD, FBRD, CR, IFLS, IMSC, RIS, ICR = 0x00, 0x18, 0x24, 0x28, 0x30, 0x34, 0x38, 0x3C, 0x44
    RX, TX, TIMEOUT = 1 << 4, 1 << 5, 1 << 6
    RX_EMPTY, TX_FULL, FRAMING, OVERRUN = 1 << 4, 1 << 5, 1 << 8, 1 << 11
    FIFO_LEN, LEVELS = 32, (4, 8, 16, 24, 28)

    def __init__(self, board: Pico2, irq: int, port: Port) -> None:
        super().__init__(board)
        self.irq = irq
        self._port = port
        self._fifo: deque[int] = deque()
        self._overrun = 0
        self._timeout_at = 0.0
        self._is_above_tx_level = False

    def read(self, offset: int) -> int:
        if offset == self.FR:
            return (0 if self._fifo else self.RX_EMPTY) | (self.TX_FULL if self._unsent() >= self.FIFO_LEN else 0)
        if offset != self.DR:
            return super().read(offset)
        entry = self._fifo.popleft()
        if len(self._fifo) < self._rx_level():
            self.registers[self.RIS] &= ~(self.RX if self._fifo else self.RX | self.TIMEOUT)
        return entry

    def write(self, offset: int, value: int) -> None:
        super().write(offset, value)
        if offset == self.DR:
            self._port.send(self.board.now, [value & 0xFF])
            self._is_above_tx_level |= self._unsent() > self._tx_level()
        elif offset == self.FBRD:
            self._port.baud = self.board.hertz() / 16 / (self.registers[self.IBRD] + value / 64)
        elif offset == self.ICR:
            self.registers[self.RIS] &= ~value

    def advance(self) -> None:
        for time, byte in self._port.receive(self.board.now):
            if self.registers[self.CR] & 1:
                self._receive(byte)
                self._timeout_at = time + 32e6 / self._port.baud
                if self.is_interrupting():
                    self.board.interrupt(time)
        if self._fifo and self._timeout_at <= self.board.now:
            self.registers[self.RIS] |= self.TIMEOUT
        if self._is_above_tx_level and self._unsent() <= self._tx_level():
            self._is_above_tx_level = False
            self.registers[self.RIS] |= self.TX

    def is_interrupting(self) -> bool:
        return bool(self.registers[self.RIS] & self.registers[self.IMSC])

    def _receive(self, byte: int) -> None:
        if len(self._fifo) == self.FIFO_LEN:
            self.board.overruns += 1
            self._overrun = self.OVERRUN
            return
        self._fifo.append(byte & 0xFF | self._overrun | (self.FRAMING if byte & FRAMING_ERROR else 0))
        self._overrun = 0
        if len(self._fifo) == self._rx_level():
            self.registers[self.RIS] |= self.RX

    def _rx_level(self) -> int:
        return self.LEVELS[self.registers[self.IFLS] >> 3 & 7]

    def _tx_level(self) -> int:
        return self.LEVELS[self.registers[self.IFLS] & 7]

    def _unsent(self) -> int:
        return ceil((self._port.busy_until - self.board.now) * self._port.baud / 10e6)


class Usb(Block):
    """With a host that resets the device, selects its configuration, and then exchanges bulk packets."""

    irq = 14
    SIE_CTRL, SIE_STATUS, BUFF_STATUS, INTE, INTS = 0x4C, 0x50, 0x58, 0x90, 0x98
    PULLUP, SETUP_REC, BUS_RESET = 1 << 16, 1 << 17, 1 << 19
    SET_CONFIGURATION = struct.pack("<2B3H", 0, 9, 1, 0, 0)
    # Each direction of each endpoint has an index: into the words of the USB RAM, and into BUFF_STATUS.
    CONTROL_IN, BULK_OUT, BULK_IN, BUFFER_CONTROLS = 0, 3, 4, 32
    LENGTH, AVAILABLE, PACKET_LEN = 0x3FF, 1 << 10, 64
    _state = "detached"
    _typed = b""

    def read(self, offset: int) -> int:
        if offset != self.INTS:
            return super().read(offset)
        status, buffers = self.registers[self.SIE_STATUS], self.registers[self.BUFF_STATUS]
        raw = bool(buffers) << 4 | bool(status & self.BUS_RESET) << 12 | bool(status & self.SETUP_REC) << 16
        return raw & self.registers[self.INTE]

    def write(self, offset: int, value: int) -> None:
        is_cleared_by_ones = offset in (self.SIE_STATUS, self.BUFF_STATUS)
        super().write(offset, self.registers[offset] & ~value if is_cleared_by_ones else value)

    def is_interrupting(self) -> bool:
        return bool(self.read(self.INTS))

    def advance(self) -> None:
        if self._state == "configured":
            self._exchange()
        elif self._state == "detached" and self.registers[self.SIE_CTRL] & self.PULLUP:
            self._state, self.registers[self.SIE_STATUS] = "reset", self.BUS_RESET
        elif self._state == "reset" and not self.registers[self.SIE_STATUS]:
            self._state, self.registers[self.SIE_STATUS] = "configuring", self.SETUP_REC
            ctypes.memmove(self.board.usb_ram, self.SET_CONFIGURATION, len(self.SET_CONFIGURATION))
        elif self._state == "configuring" and self._control(self.CONTROL_IN) & self.AVAILABLE:
            self._state, self.board.console.baud = "configured", 1e6
            self._complete(self.CONTROL_IN, 0)

    def _exchange(self) -> None:
        console = self.board.console
        if self._control(self.BULK_IN) & self.AVAILABLE:
            length = self._control(self.BULK_IN) & self.LENGTH
            console.send(self.board.now, ctypes.string_at(self._buffer(self.BULK_IN), length))
            self._complete(self.BULK_IN, length)
        if (self._typed or console.incoming) and self._control(self.BULK_OUT) & self.AVAILABLE:
            typed = self._typed + console.read(float("inf"))
            packet, self._typed = typed[: self.PACKET_LEN], typed[self.PACKET_LEN :]
            ctypes.memmove(self._buffer(self.BULK_OUT), packet, len(packet))
            self._complete(self.BULK_OUT, len(packet))

    def _control(self, index: int) -> int:
        return int(self.board.usb_ram[self.BUFFER_CONTROLS + index])

    def _buffer(self, index: int) -> int:
        return ctypes.addressof(self.board.usb_ram) + int(self.board.usb_ram[index]) % len(USB_RAM)

    def _complete(self, index: int, length: int) -> None:
        kept = self._control(index) & ~(self.AVAILABLE | self.LENGTH)
        self.board.usb_ram[self.BUFFER_CONTROLS + index] = kept | length
        self.registers[self.BUFF_STATUS] |= 1 << index
