"""The nRF52840-DK: the registers that the firmware uses, and a USB host for its console."""

from collections import deque
from random import Random

from ..board import Board, Reset
from ..bus import Bus, Peripheral
from ..cortex_m import CortexM
from ..flash import Flash
from ..image import Image
from ..serial import FRAMING_ERROR, Port

CODE, STORE, INFORMATION = range(0x9_0000), range(0x9_0000, 0x10_0000), range(0x1000_0000, 0x1000_2000)
RAM, PERIPHERALS = range(0x2000_0000, 0x2004_0000), range(0x4000_0000, 0x5100_0000)
UICR, GPIO = 0x1000_1000, 0x5000_0000
STRAPS, RESET_PIN = (11, 12, 24), 18


class Nrf52840(Board):
    name = "nrf52840-dk"
    processor: CortexM

    def __init__(self, image: Image, node_id: int, random: Random) -> None:
        super().__init__(image, node_id, random)
        self.bus = Bus(0x1000)
        self.flash = Flash(STORE, 4, 4096, random)
        self.processor = CortexM(image, CODE, RAM, self.bus, random)
        self.processor.map(INFORMATION, self.bus.read, self.bus.write)
        self.processor.map(PERIPHERALS, self.bus.read, self.bus.write)
        self.processor.map(STORE, lambda *it: self.nvmc.load(*it), lambda *it: self.nvmc.store(*it))

    def peripherals(self, reset: Reset) -> dict[int, Peripheral]:
        self.clock: ClockAndPower = ClockAndPower(self, 0)
        self.clock.registers[ClockAndPower.RESETREAS] = {"power": 0, "watchdog": 2, "software": 4}[reset]
        self.nvmc: Nvmc = Nvmc(self, 30)
        self.ppi: Ppi = Ppi(self, 31)
        blocks = [self.clock, self.nvmc, self.ppi, Rng(self, 13), Watchdog(self, 16), Rtc(self, 17), Usb(self, 39)]
        blocks += [Uarte(self, 2, self.links[0]), Uarte(self, 40, self.links[1]), Counter(self, 8), Counter(self, 9)]
        grounded = sum(self.is_grounded(strap) << pin for strap, pin in enumerate(STRAPS))
        self.gpio: Gpio = Gpio(self, 0xFFFF_FFFF ^ grounded)
        blocks.append(Gpiote(self, 6))
        return {
            UICR: Peripheral({0x200: RESET_PIN, 0x204: RESET_PIN}),
            GPIO: self.gpio,
            **{it.base: it for it in blocks},
        }

    def drives_high(self, pin: int) -> bool:
        """The pins of port 1 begin at 32."""
        port, registers = pin // 32 * Gpio.PORT_LEN, self.gpio.registers
        return bool(registers[port + Gpio.PIN_CNF + pin % 32 * 4] & registers[port + Gpio.OUT] >> pin % 32 & 1)


class Gpio(Peripheral):
    """Only port 0 has inputs."""

    OUT, OUTSET, OUTCLR, IN, LATCH, PIN_CNF, PORT_LEN = 0x504, 0x508, 0x50C, 0x510, 0x520, 0x700, 0x300
    SENSE_HIGH, SENSE_LOW = 2, 3

    def __init__(self, board: Nrf52840, levels: int) -> None:
        super().__init__({self.IN: levels})
        self._board = board
        self._low = self._high = 0

    def read(self, offset: int) -> int:
        return super().read(offset) & ~(self._board.pressed() if offset == self.IN else 0)

    def write(self, offset: int, value: int) -> None:
        if offset in (self.OUTSET, self.OUTSET + self.PORT_LEN):
            self.registers[offset - 4] |= value
        elif offset in (self.OUTCLR, self.OUTCLR + self.PORT_LEN):
            self.registers[offset - 8] &= ~value
        elif offset in (self.LATCH, self.LATCH + self.PORT_LEN):
            self.registers[offset] &= ~value
        else:
            super().write(offset, value)
        if offset in range(self.PIN_CNF, self.PIN_CNF + 4 * 32):
            bit, sense = 1 << (offset - self.PIN_CNF) // 4, value >> 16 & 3
            self._low = self._low & ~bit | bit * (sense == self.SENSE_LOW)
            self._high = self._high & ~bit | bit * (sense == self.SENSE_HIGH)

    def latch(self) -> int:
        levels = self.read(self.IN)
        self.registers[self.LATCH] |= self._low & ~levels | self._high & levels
        return self.registers[self.LATCH]


class Block(Peripheral):
    """The tasks, events and interrupt mask that all of Nordic's peripherals have."""

    EVENTS, SHORTS, INTEN, INTENSET, INTENCLR, ENABLE = 0x100, 0x200, 0x300, 0x304, 0x308, 0x500
    CLEARED_BY_ONES: tuple[int, ...] = ()

    def __init__(self, board: Nrf52840, instance: int) -> None:
        super().__init__()
        self.board = board
        self.base = PERIPHERALS.start + 0x1000 * instance
        self._events = 0

    def trigger(self, task: int) -> None:
        """Starts the task at this offset."""

    def signal(self, event: int) -> None:
        Block.write(self, event, 1)
        self.board.ppi.route(self.base + event)

    def read(self, offset: int) -> int:
        return self.registers[self.INTEN if offset in (self.INTENSET, self.INTENCLR) else offset]

    def write(self, offset: int, value: int) -> None:
        if offset < self.EVENTS:
            self.trigger(offset)
        elif offset < self.SHORTS:
            bit = (offset - self.EVENTS) // 4
            self.registers[offset], self._events = value, self._events & ~(1 << bit) | value << bit
        elif offset == self.INTENSET:
            self.registers[self.INTEN] |= value
            if self.is_interrupting():
                self.board.processor.preempt()
        elif offset == self.INTENCLR:
            self.registers[self.INTEN] &= ~value
        else:
            self.registers[offset] = self.registers[offset] & ~value if offset in self.CLEARED_BY_ONES else value

    def is_interrupting(self) -> bool:
        return bool(self._events & self.registers[self.INTEN])


class Gpiote(Block):
    irq = 6
    PORT = 0x17C

    def advance(self) -> None:
        if self.board.gpio.latch():
            self.signal(self.PORT)


class ClockAndPower(Block):
    HFCLKSTART, LFCLKSTART, RESETREAS, USBREGSTATUS, LFCLKSRC = 0x000, 0x008, 0x400, 0x438, 0x518
    CLEARED_BY_ONES = (RESETREAS,)

    def read(self, offset: int) -> int:
        return 0b11 if offset == self.USBREGSTATUS else super().read(offset)

    def trigger(self, task: int) -> None:
        if task in (self.HFCLKSTART, self.LFCLKSTART):
            self.signal(self.EVENTS + task // 2)

    def slow_hertz(self) -> int:
        """The uncalibrated RC oscillator, source 0, is 2 % slow here."""
        return 32_768 if self.registers[self.LFCLKSRC] else 32_113


class Nvmc(Block):
    """The processor is halted during writes and erases."""

    READY, READYNEXT, CONFIG, ERASEPAGE = 0x400, 0x408, 0x504, 0x508

    def read(self, offset: int) -> int:
        return 1 if offset in (self.READY, self.READYNEXT) else super().read(offset)

    def write(self, offset: int, value: int) -> None:
        super().write(offset, value)
        if offset == self.ERASEPAGE:
            assert self.registers[self.CONFIG] == 2, "erasing is not enabled"
            self.board.flash.erase(value)
            self.board.halt(85_000)

    def load(self, address: int, size: int) -> int:
        return int.from_bytes(self.board.flash.read(address, size)[0], "little")

    def store(self, address: int, value: int) -> None:
        assert self.registers[self.CONFIG] == 1, f"stray write to {address:#x}"
        self.board.flash.write(address, value.to_bytes(4, "little"))
        self.board.halt(41)


class Ppi(Block):
    """Connects events to tasks. Only the channels of the links are modelled."""

    CHENSET, CHENCLR, EEP, TEP, CHG, FORK = 0x504, 0x508, 0x510, 0x514, 0x800, 0x910

    def trigger(self, task: int) -> None:
        self.write(self.CHENCLR if task & 4 else self.CHENSET, self.registers[self.CHG + task // 8 * 4])

    def write(self, offset: int, value: int) -> None:
        if offset == self.CHENSET:
            self.registers[self.ENABLE] |= value
        elif offset == self.CHENCLR:
            self.registers[self.ENABLE] &= ~value
        else:
            super().write(offset, value)

    def route(self, event: int) -> None:
        registers = self.registers
        for channel in range(4):
            if registers[self.EEP + 8 * channel] == event and registers[self.ENABLE] >> channel & 1:
                for task in filter(None, (registers[self.TEP + 8 * channel], registers[self.FORK + 4 * channel])):
                    self.board.bus.write(task, 1)


class Counter(Block):
    """A TIMER in counter mode."""

    COUNT, CLEAR, CAPTURE, CC = 0x008, 0x00C, 0x040, 0x540
    COMPARE1_CLEAR = 2
    _count = 0

    def trigger(self, task: int) -> None:
        if task == self.COUNT:
            self._count += 1
            if self.registers[self.SHORTS] & self.COMPARE1_CLEAR and self._count == self.registers[self.CC + 4]:
                self._count = 0
        elif task == self.CLEAR:
            self._count = 0
        elif task >= self.CAPTURE:
            self.registers[self.CC + task - self.CAPTURE] = self._count


class Uarte(Block):
    STARTRX, STOPRX, STARTTX, STOPTX, FLUSHRX = 0x000, 0x004, 0x008, 0x00C, 0x02C
    RXDRDY, ENDRX, ENDTX, ERROR, RXTO, RXSTARTED, TXSTOPPED = 0x108, 0x110, 0x120, 0x124, 0x144, 0x14C, 0x158
    ERRORSRC, BAUDRATE, RXD_PTR, RXD_MAXCNT, TXD_PTR, TXD_MAXCNT = 0x480, 0x524, 0x534, 0x538, 0x544, 0x548
    CLEARED_BY_ONES = (ERRORSRC,)
    OVERRUN, FRAMING = 1, 4
    FIFO_LEN = 4

    def __init__(self, board: Nrf52840, instance: int, port: Port) -> None:
        super().__init__(board, instance)
        self.irq = instance
        self._port = port
        self._fifo: deque[int] = deque()
        self._dma = range(0)
        self._is_sending = self._is_receiving = False

    def trigger(self, task: int) -> None:
        registers = self.registers
        if task == self.STARTRX:
            self._is_receiving = True
            self._dma = range(registers[self.RXD_PTR], registers[self.RXD_PTR] + registers[self.RXD_MAXCNT])
            self.signal(self.RXSTARTED)
            self._drain()
        elif task == self.STOPRX:
            was_running, self._dma, self._is_receiving = bool(self._dma), range(0), False
            if was_running:
                self.signal(self.ENDRX)
            self.signal(self.RXTO)
        elif task == self.FLUSHRX:
            self.board.processor.write_ram(registers[self.RXD_PTR], bytes(self._fifo))
            self._fifo.clear()
            self.signal(self.ENDRX)
        elif task == self.STOPTX:
            self._is_sending = False
            self._port.abort(self.board.now)
            self.signal(self.ENDTX)
            self.signal(self.TXSTOPPED)
        elif task == self.STARTTX:
            self._is_sending, self._port.baud = True, registers[self.BAUDRATE] * 16e6 / 2**32
            data = self.board.processor.read_ram(registers[self.TXD_PTR], registers[self.TXD_MAXCNT])
            self._port.send(self.board.now, data)

    def advance(self) -> None:
        for time, byte in self._port.receive(self.board.now):
            if self._is_receiving:
                self._receive(byte)
                self.board.interrupt(time)
        if self._is_sending and self._port.busy_until <= self.board.now:
            self._is_sending = False
            self.signal(self.ENDTX)

    def _receive(self, byte: int) -> None:
        is_lost = len(self._fifo) == self.FIFO_LEN
        if errors := (self.OVERRUN if is_lost else 0) | (self.FRAMING if byte & FRAMING_ERROR else 0):
            self.registers[self.ERRORSRC] |= errors
            self.signal(self.ERROR)
        # The firmware must not depend on whether a lost byte is announced.
        if not self._fifo or (is_lost and self.board.random.getrandbits(1)):
            self.signal(self.RXDRDY)
        if is_lost:
            self.board.overruns += 1
        else:
            self._fifo.append(byte & 0xFF)
            self._drain()

    def _drain(self) -> None:
        while self._fifo and self._dma:
            self.board.processor.write_ram(self._dma[0], bytes([self._fifo.popleft()]))
            self._dma = self._dma[1:]
            if self._fifo:
                self.signal(self.RXDRDY)
            if not self._dma:
                self.signal(self.ENDRX)


class Usb(Block):
    """With a host that resets the device, selects its configuration, and then exchanges bulk packets."""

    irq = 39
    STARTEPIN, STARTEPOUT, EP0STATUS = 0x004, 0x028, 0x050
    USBRESET, ENDEPIN, ENDEPOUT, EP0SETUP, EPDATA = 0x100, 0x108, 0x130, 0x15C, 0x160
    EVENTCAUSE, EPDATASTATUS, BREQUEST, WVALUEL, SIZE_EPOUT = 0x400, 0x46C, 0x484, 0x488, 0x4A0
    USBPULLUP, EPIN, EPOUT, ENDPOINT_LEN = 0x504, 0x600, 0x700, 0x14
    CLEARED_BY_ONES = (EVENTCAUSE, EPDATASTATUS)
    READY, SET_CONFIGURATION, OUT, IN, PACKET_LEN = 1 << 11, 9, 1, 2, 64
    _state = "detached"
    _typed = _packet = b""

    def write(self, offset: int, value: int) -> None:
        super().write(offset, value)
        if offset == self.ENABLE:
            self.registers[self.EVENTCAUSE] |= self.READY

    def trigger(self, task: int) -> None:
        registers, board = self.registers, self.board
        if task == self.EP0STATUS:
            self._state, board.console.baud = "configured", 1e6
        elif task == self.STARTEPIN + 4 * self.IN:
            pointer = self.EPIN + self.ENDPOINT_LEN * self.IN
            board.console.send(board.now, board.processor.read_ram(registers[pointer], registers[pointer + 4]))
            self.signal(self.ENDEPIN + 4 * self.IN)
            self._acknowledge(self.IN)
        elif task == self.STARTEPOUT + 4 * self.OUT:
            board.processor.write_ram(registers[self.EPOUT + self.ENDPOINT_LEN * self.OUT], self._packet)
            self._packet = b""
            self.signal(self.ENDEPOUT + 4 * self.OUT)

    def advance(self) -> None:
        if self._state == "detached" and self.registers[self.USBPULLUP]:
            self._state = "reset"
            self.signal(self.USBRESET)
        elif self._state == "reset" and not self.registers[self.USBRESET]:
            self._state = "configuring"
            self.registers.update({self.BREQUEST: self.SET_CONFIGURATION, self.WVALUEL: 1})
            self.signal(self.EP0SETUP)
        elif self._state == "configured" and not self._packet and (self._typed or self.board.console.incoming):
            typed = self._typed + self.board.console.read(float("inf"))
            self._packet, self._typed = typed[: self.PACKET_LEN], typed[self.PACKET_LEN :]
            self.registers[self.SIZE_EPOUT + 4 * self.OUT] = len(self._packet)
            self._acknowledge(16 + self.OUT)

    def _acknowledge(self, bit: int) -> None:
        self.registers[self.EPDATASTATUS] |= 1 << bit
        self.signal(self.EPDATA)


class Rtc(Block):
    irq = 17
    CLEAR, OVRFLW, COMPARE, COUNTER, CC = 0x008, 0x104, 0x140, 0x504, 0x540
    MASK = 0xFF_FFFF
    _cleared = _ticks = 0

    def trigger(self, task: int) -> None:
        if task == self.CLEAR:
            self._cleared, self._ticks = self.board.now, 0

    def read(self, offset: int) -> int:
        if offset != self.COUNTER:
            return super().read(offset)
        # The driver polls the counter when an alarm is near.
        self.board.now += 1
        self.advance()
        return self._ticks & self.MASK

    def advance(self) -> None:
        before, self._ticks = self._ticks, (self.board.now - self._cleared) * self.board.clock.slow_hertz() // 1_000_000
        if before == self._ticks or not self._cleared:
            return
        marks = {self.OVRFLW: 0, self.COMPARE: self.registers[self.CC], self.COMPARE + 12: self.registers[self.CC + 12]}
        for event, mark in marks.items():
            if mark - before - 1 & self.MASK < self._ticks - before:
                self.signal(event)


class Watchdog(Block):
    START, CRV, RR, RELOAD = 0x000, 0x504, 0x600, 0x6E52_4635

    def write(self, offset: int, value: int) -> None:
        super().write(offset, value)
        board = self.board
        if offset == self.START or ((offset, value) == (self.RR, self.RELOAD) and board.watchdog_deadline):
            board.watchdog_deadline = board.now + self.registers[self.CRV] * 1e6 / board.clock.slow_hertz()


class Rng(Block):
    VALRDY, VALUE = 0x100, 0x508

    def read(self, offset: int) -> int:
        return {self.VALRDY: 1, self.VALUE: self.board.random.getrandbits(8)}.get(offset, 0)
