"""The ESP32-C3: the registers that the firmware uses. Execution starts where the boot loader ends."""

from collections import deque
from collections.abc import Callable
from math import ceil
from random import Random

from unicorn import unicorn_const as uc

from ..board import Board, Reset
from ..bus import Bus, Peripheral
from ..flash import Flash
from ..image import Image
from ..riscv import RiscV
from ..serial import FRAMING_ERROR, Port
from .esp32c3_rom import ROM, Rom

CODE, CONSTANTS, STORE = range(0x4200_0000, 0x4210_0000), range(0x3C00_0000, 0x3C10_0000), range(0x11_0000, 0x20_0000)
DRAM, IRAM, RTC_RAM = range(0x3FC8_0000, 0x3FCE_0000), range(0x4038_0000, 0x4038_4000), range(0x5000_0000, 0x5000_2000)
PERIPHERALS = range(0x6000_0000, 0x6010_0000)
STRAPS = (3, 10, 20)
CRYSTAL_MHZ, APB_MHZ = 40, 80
PMP_CONFIGS, TRIGGERS, CYCLE_COUNTER = range(0x3A0, 0x3A4), range(0x7A0, 0x7A6), 0x7E2
ALL_LOCKED = 0x8080_8080


class Esp32C3(Board):
    name = "esp32-c3"
    processor: RiscV

    def __init__(self, image: Image, node_id: int, random: Random) -> None:
        super().__init__(image, node_id, random)
        self.csrs: dict[int, Callable[[], int]] = {
            **dict.fromkeys(PMP_CONFIGS, lambda: ALL_LOCKED),
            **dict.fromkeys(TRIGGERS, lambda: 0),
            CYCLE_COUNTER: lambda: self.poll_clock() * APB_MHZ & 0xFFFF_FFFF,
        }
        self.bus = Bus(0x1000)
        self.flash = Flash(STORE, 4, 4096, random)
        self.processor = RiscV(image, [ROM, CODE, CONSTANTS], [DRAM, IRAM, RTC_RAM], self, random)
        self.processor.map(PERIPHERALS, self.bus.read, self.bus.write)
        self.rom = Rom(self, self.processor)
        self._assistant = DebugAssistant(self)

    def peripherals(self, reset: Reset) -> dict[int, Peripheral]:
        self._reset_at = self.now
        self._matrix = InterruptMatrix(self)
        self._assistant.registers.clear()
        grounded = sum(self.is_grounded(strap) << pin for strap, pin in enumerate(STRAPS))
        self._gpio = Gpio(self)
        self._gpio.registers[Gpio.IN] = 0x3F_FFFF ^ grounded
        return {
            0x6000_0000: Uart(self, 21, self.links[0]),
            0x6000_2000: FlashBus(),
            0x6000_4000: self._gpio,
            0x6001_0000: Uart(self, 22, self.links[1]),
            0x6001_F000: TimerGroup(self),
            0x6002_3000: SystemTimer(self),
            0x6002_6000: Rng(self),
            0x6004_3000: UsbSerial(self),
            0x600C_0000: SoftwareInterrupt(self),
            0x600C_2000: self._matrix,
            0x600C_E000: self._assistant,
        }

    def drives_high(self, pin: int) -> bool:
        return bool((self._gpio.registers[Gpio.OUT] & self._gpio.registers[Gpio.ENABLE]) >> pin & 1)

    def pending_interrupt(self) -> int | None:
        return self._matrix.pending()

    def poll_clock(self) -> int:
        """Returns the time since the reset. Each call takes time, so that busy waiting ends."""
        self.now += 1
        return self.now - self._reset_at


class Block(Peripheral):
    def __init__(self, board: Esp32C3) -> None:
        super().__init__()
        self.board = board


class Source(Block):
    """The four interrupt registers that most of Espressif's peripherals have."""

    INT_RAW: int
    INT_ST: int | None = None
    INT_ENA: int
    INT_CLR: int

    def signal(self, bits: int) -> None:
        self.registers[self.INT_RAW] |= bits

    def read(self, offset: int) -> int:
        registers = self.registers
        return registers[self.INT_RAW] & registers[self.INT_ENA] if offset == self.INT_ST else registers[offset]

    def write(self, offset: int, value: int) -> None:
        if offset == self.INT_CLR:
            self.registers[self.INT_RAW] &= ~value
        else:
            self.registers[offset] = value

    def is_interrupting(self) -> bool:
        return bool(self.registers[self.INT_RAW] & self.registers[self.INT_ENA])


class InterruptMatrix(Block):
    STATUS, ENABLE, PRIORITY, THRESHOLD = 0xF8, 0x104, 0x114, 0x194

    def read(self, offset: int) -> int:
        if offset not in (self.STATUS, self.STATUS + 4):
            return super().read(offset)
        bits = sum(it.is_interrupting() << irq for irq, it in self.board.bus.sources.items())
        return bits >> 8 * (offset - self.STATUS) & 0xFFFF_FFFF

    def pending(self) -> int | None:
        """Returns the CPU interrupt with the highest priority, unless that is below the threshold."""
        registers, found, least = self.registers, None, max(self.registers[self.THRESHOLD], 1)
        for irq, source in self.board.bus.sources.items():
            if source.is_interrupting():
                number = registers[4 * irq]
                priority = registers[self.PRIORITY + 4 * number]
                if registers[self.ENABLE] >> number & 1 and priority >= least:
                    found, least = number, priority + 1
        return found


class Gpio(Block):
    """Only interrupts at a level."""

    irq = 16
    OUT, ENABLE, IN, PCPU_INT, PIN = 0x04, 0x20, 0x3C, 0x5C, 0x74
    SET, CLEAR, LOW_LEVEL, INT_ENA = 4, 8, 4, 1 << 13
    _low = _high = 0

    def read(self, offset: int) -> int:
        levels = self.registers[self.IN] & ~self.board.pressed()
        if offset == self.PCPU_INT:
            return self._low & ~levels | self._high & levels
        return levels if offset == self.IN else super().read(offset)

    def write(self, offset: int, value: int) -> None:
        super().write(offset, value)
        if offset - self.SET in (self.OUT, self.ENABLE):
            self.registers[offset - self.SET] |= value
        elif offset - self.CLEAR in (self.OUT, self.ENABLE):
            self.registers[offset - self.CLEAR] &= ~value
        elif offset in range(self.PIN, self.PIN + 4 * 22):
            bit, kind = 1 << (offset - self.PIN) // 4, value >> 7 & 7 if value & self.INT_ENA else 0
            self._low = self._low & ~bit | bit * (kind == self.LOW_LEVEL)
            self._high = self._high & ~bit | bit * (kind == self.LOW_LEVEL + 1)

    def is_interrupting(self) -> bool:
        return bool(self._low | self._high and self.read(self.PCPU_INT))


class SoftwareInterrupt(Block):
    irq = 50
    FROM_CPU_0 = 0x28

    def write(self, offset: int, value: int) -> None:
        super().write(offset, value)
        if self.is_interrupting():
            self.board.processor.expect_interrupt()

    def is_interrupting(self) -> bool:
        return bool(self.registers[self.FROM_CPU_0])


class DebugAssistant(Source):
    """Only the monitor of writes to region 0."""

    irq = 54
    MONITOR, INT_RAW, INT_ENA, INT_CLR, MIN, MAX = 0x00, 0x04, 0x08, 0x0C, 0x10, 0x14
    WRITE = 2
    _region: tuple[int, int] | None = None

    def write(self, offset: int, value: int) -> None:
        super().write(offset, value)
        region = self.registers[self.MIN], self.registers[self.MAX]
        if offset == self.MONITOR and region != self._region:
            assert self._region is None, "the model cannot move the region"
            self._region = region
            self.board.processor.engine.hook_add(uc.UC_HOOK_MEM_WRITE, self._on_write, None, *region)

    def _on_write(self, *_: object) -> None:
        self.signal(self.registers[self.MONITOR] & self.WRITE)
        if self.is_interrupting():
            self.board.processor.preempt()


class Uart(Source):
    FIFO, INT_RAW, INT_ST, INT_ENA, INT_CLR, CLKDIV = 0x00, 0x04, 0x08, 0x0C, 0x10, 0x14
    STATUS, CONF0, CONF1, MEM_CONF, CLK_CONF, ID = 0x1C, 0x20, 0x24, 0x60, 0x78, 0x80
    RX_FULL, TX_EMPTY, FRAMING, OVERFLOW, TIMEOUT = 1, 2, 1 << 3, 1 << 4, 1 << 8
    RXFIFO_RST, RX_TOUT_EN = 1 << 17, 1 << 21
    FIFO_LEN = 128

    def __init__(self, board: Esp32C3, irq: int, port: Port) -> None:
        super().__init__(board)
        self.irq = irq
        self._port = port
        self._fifo: deque[int] = deque()
        self._timeout_at: float | None = None

    def read(self, offset: int) -> int:
        if offset == self.FIFO:
            return self._fifo.popleft()
        if offset == self.STATUS:
            return len(self._fifo) | self._unsent() << 16
        return 0 if offset == self.ID else super().read(offset)

    def write(self, offset: int, value: int) -> None:
        super().write(offset, value)
        if offset == self.FIFO:
            self._port.baud = self._baud()
            self._port.send(self.board.now, [value & 0xFF])
        elif offset == self.CONF0 and value & self.RXFIFO_RST:
            self._fifo.clear()
        elif offset == self.INT_CLR:
            self._signal_levels()

    def advance(self) -> None:
        if self._port.incoming:
            for time, byte in self._port.receive(self.board.now):
                self._receive(byte)
                self._timeout_at = time + (self.registers[self.MEM_CONF] >> 16 & 0x3FF) * 1e6 / self._port.baud
        if self._timeout_at and self._timeout_at <= self.board.now:
            self._timeout_at = None
            if self._fifo and self.registers[self.CONF1] & self.RX_TOUT_EN:
                self.signal(self.TIMEOUT)
        self._signal_levels()

    def _receive(self, byte: int) -> None:
        if byte & FRAMING_ERROR:
            self.signal(self.FRAMING)
        if len(self._fifo) < self.FIFO_LEN:
            self._fifo.append(byte & 0xFF)
        else:
            self.board.overruns += 1
            self.signal(self.OVERFLOW)

    def _signal_levels(self) -> None:
        thresholds = self.registers[self.CONF1]
        if len(self._fifo) > thresholds & 0x1FF:
            self.signal(self.RX_FULL)
        if not self.registers[self.INT_RAW] & self.TX_EMPTY and self._unsent() < thresholds >> 9 & 0x1FF:
            self.signal(self.TX_EMPTY)

    def _unsent(self) -> int:
        bytes_left = ceil((self._port.busy_until - self.board.now) * self._port.baud / 10e6)
        return min(max(bytes_left, 0), self.FIFO_LEN)

    def _baud(self) -> float:
        clock, divider = self.registers[self.CLK_CONF], self.registers[self.CLKDIV]
        hertz = {1: APB_MHZ, 3: CRYSTAL_MHZ}[clock >> 20 & 3] * 1e6 / ((clock >> 12 & 0xFF) + 1)
        return hertz / ((divider & 0xFFF) + (divider >> 20 & 0xF) / 16)


class UsbSerial(Source):
    """With a host that has opened the port."""

    irq = 26
    EP1, EP1_CONF, INT_RAW, INT_ST, INT_ENA, INT_CLR = 0x00, 0x04, 0x08, 0x0C, 0x10, 0x14
    WR_DONE, DATA_FREE, DATA_AVAIL = 1, 2, 4
    RECEIVED, SENT = 4, 8

    def __init__(self, board: Esp32C3) -> None:
        super().__init__(board)
        self._typed: deque[int] = deque()
        self._packet: list[int] = []
        board.console.baud = 1e6

    def read(self, offset: int) -> int:
        if offset == self.EP1_CONF:
            return self.DATA_FREE | (self.DATA_AVAIL if self._typed else 0)
        return self._typed.popleft() if offset == self.EP1 else super().read(offset)

    def write(self, offset: int, value: int) -> None:
        if offset == self.EP1:
            self._packet.append(value & 0xFF)
        elif offset == self.EP1_CONF and value & self.WR_DONE:
            self.board.console.send(self.board.now, self._packet)
            self._packet = []
            self.signal(self.SENT)
        else:
            super().write(offset, value)

    def advance(self) -> None:
        if self.board.console.incoming:
            self._typed.extend(self.board.console.read(float("inf")))
            self.signal(self.RECEIVED)


class TimerGroup(Source):
    """The scheduler's one-shot alarm, the watchdog, and the calibration of the slow clock."""

    irq = 32
    CONFIG, ALARM_LOW, ALARM_HIGH, LOAD = 0x00, 0x10, 0x14, 0x20
    WDT_CONFIG, WDT_PRESCALER, WDT_STAGE_0, WDT_FEED = 0x48, 0x4C, 0x50, 0x60
    CALIBRATION, CALIBRATION_RESULT, INT_ENA, INT_RAW, INT_ST, INT_CLR = 0x68, 0x6C, 0x70, 0x74, 0x78, 0x7C
    USE_CRYSTAL, ALARM_ENABLE, ENABLE = 1 << 9, 1 << 10, 1 << 31
    WDT_USE_CRYSTAL, WDT_RESETS_SYSTEM, CALIBRATED = 1 << 21, 7 << 29, 1 << 15
    SLOW_HERTZ = 136_000

    def __init__(self, board: Esp32C3) -> None:
        super().__init__(board)
        self.registers[self.CONFIG] = 0x6000_2000
        self._loaded_at = board.now

    def read(self, offset: int) -> int:
        if offset == self.CALIBRATION_RESULT:
            cycles = self.registers[self.CALIBRATION] >> 16 & 0x7FFF
            return cycles * CRYSTAL_MHZ * 1_000_000 // self.SLOW_HERTZ << 7
        return super().read(offset) | (self.CALIBRATED if offset == self.CALIBRATION else 0)

    def write(self, offset: int, value: int) -> None:
        super().write(offset, value)
        if offset == self.LOAD:
            self._loaded_at = self.board.now
        elif offset in (self.WDT_CONFIG, self.WDT_FEED):
            config = self.registers[self.WDT_CONFIG]
            cycles = self.registers[self.WDT_STAGE_0] * (self.registers[self.WDT_PRESCALER] >> 16)
            deadline = self.board.now + cycles / (CRYSTAL_MHZ if config & self.WDT_USE_CRYSTAL else APB_MHZ)
            self.board.watchdog_deadline = None if ~config & self.WDT_RESETS_SYSTEM else deadline

    def advance(self) -> None:
        config = self.registers[self.CONFIG]
        if config & self.ENABLE and config & self.ALARM_ENABLE:
            cycles = (self.board.now - self._loaded_at) * (CRYSTAL_MHZ if config & self.USE_CRYSTAL else APB_MHZ)
            alarm = self.registers[self.ALARM_HIGH] << 32 | self.registers[self.ALARM_LOW]
            if cycles >= alarm * max(config >> 13 & 0xFFFF, 2):
                self.registers[self.CONFIG] &= ~self.ALARM_ENABLE
                self.signal(1)


class SystemTimer(Block):
    OPERATION, HIGH, LOW = 0x04, 0x40, 0x44
    VALID, MHZ = 1 << 29, 16

    def write(self, offset: int, value: int) -> None:
        if offset == self.OPERATION:
            self.registers[self.HIGH], self.registers[self.LOW] = divmod(self.board.poll_clock() * self.MHZ, 1 << 32)
            value = self.VALID
        self.registers[offset] = value


class FlashBus(Peripheral):
    """Answers each command at once, with the JEDEC ID of a flash of 4 MiB."""

    W0 = 0x58

    def read(self, offset: int) -> int:
        return 0x16_40_20 if offset == self.W0 else 0


class Rng(Block):
    DATA = 0xB0

    def read(self, offset: int) -> int:
        return self.board.random.getrandbits(32) if offset == self.DATA else super().read(offset)
