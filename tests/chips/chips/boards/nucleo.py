"""The Nucleo-G474RE: the registers of the STM32G474 that the firmware uses."""

from bisect import bisect
from collections import deque
from random import Random

from ..board import STEP, Board, Reset
from ..bus import Bus, Peripheral
from ..cortex_m import NMI, CortexM
from ..flash import Flash
from ..image import Image
from ..processor import SystemReset
from ..serial import FRAMING_ERROR, Port

BANK_1, BANK_2 = range(0x0800_0000, 0x0804_0000), range(0x0804_0000, 0x0808_0000)
RAM, PERIPHERALS = range(0x2000_0000, 0x2002_0000), range(0x4000_0000, 0x5100_0000)
FACTORY_OPTIONS, N_SWBOOT0, N_BOOT0 = 0xFFEF_F8AA, 1 << 26, 1 << 27
WRITE_TIME, ERASE_TIME = 82, 22_000


class Nucleo(Board):
    name = "nucleo-g474re"
    processor: CortexM

    def __init__(self, image: Image, node_id: int, random: Random) -> None:
        super().__init__(image, node_id, random)
        self.options = FACTORY_OPTIONS
        self.option_writes = 0
        self.bus = Bus(0x400)
        self.flash = Flash(BANK_2, 8, 2048, random)
        end = max(BANK_1.stop, *(start + len(data) for start, data in image.segments.items()))
        self.code = range(BANK_1.start, end + -end % self.flash.sector_len)
        self.processor = CortexM(image, self.code, RAM, self.bus, random)
        self.processor.map(PERIPHERALS, self.bus.read, self.bus.write)
        rest = range(self.code.stop, BANK_2.stop)
        self.processor.map(rest, lambda *it: self.controller.load(*it), lambda *it: self.controller.store(*it))
        self.stalls: set[range] = set()
        """The times of the writes and erases during which the processor has waited for bank 2."""
        self._operations: list[range] = []
        self._has_used_bank_2 = False
        if BANK_2.start in self.code:
            self.processor.watch_handlers(BANK_2, self._on_bank_2)

    def occupy_bank_2(self, duration: int) -> None:
        """Lets the main program wait for a write or an erase. Any access to the bank stalls until that has ended."""
        self._operations.append(range(self.now, self.now + duration))
        if self.processor.program_counter() in BANK_2:
            self.stalls.add(self._operations[-1])
        self.now += duration

    def operation_at(self, time: float) -> range | None:
        index = bisect(self._operations, time, key=lambda it: it.stop)
        return next((it for it in self._operations[index : index + 1] if it.start <= time), None)

    def interrupt(self, time: float) -> None:
        """A stalled handler blocks all others, because they have the same priority."""
        operation = self.operation_at(time)
        if operation not in self.stalls:
            self._has_used_bank_2 = False
            super().interrupt(time)
            if operation and self._has_used_bank_2:
                self.stalls.add(operation)

    def _on_bank_2(self) -> None:
        self._has_used_bank_2 = True

    def peripherals(self, reset: Reset) -> dict[int, Peripheral]:
        self.rcc: Rcc = Rcc({Rcc.CFGR: 1, Rcc.CSR: Rcc.IWDGRSTF if reset == "watchdog" else 0})
        self.controller: FlashController = FlashController(self)
        self.port_a: Gpio = self._gpio(strap=0, pin=8)
        return {
            0x4000_3000: Watchdog(self),
            0x4000_4800: Usart(self, 39, self.links[1]),
            0x4000_8000: Usart(self, 91, self.console, clock_factor=256),
            0x4001_0400: Exti(self),
            0x4001_3800: Usart(self, 37, self.links[0]),
            0x4001_4000: Tim15(self),
            0x4002_1000: self.rcc,
            0x4002_2000: self.controller,
            0x4800_0000: self.port_a,
            0x4800_0400: self._gpio(strap=2, pin=6),
            0x4800_0800: self._gpio(strap=1, pin=7),
            0x5006_0800: Rng(self.random),
        }

    def drives_high(self, pin: int) -> bool:
        """Only port A has outputs and buttons."""
        return self.port_a.drives_high(pin)

    def _gpio(self, strap: int, pin: int) -> "Gpio":
        return Gpio(self, 0xFFFF ^ self.is_grounded(strap) << pin)


class Gpio(Peripheral):
    MODER, IDR, ODR, BSRR = 0x00, 0x10, 0x14, 0x18
    OUTPUT = 1

    def __init__(self, board: Nucleo, levels: int) -> None:
        super().__init__({self.IDR: levels})
        self._board = board

    def read(self, offset: int) -> int:
        has_buttons = offset == self.IDR and self is self._board.port_a
        return super().read(offset) & ~(self._board.pressed() if has_buttons else 0)

    def write(self, offset: int, value: int) -> None:
        if offset == self.BSRR:
            offset, value = self.ODR, self.registers[self.ODR] & ~(value >> 16) | value & 0xFFFF
        super().write(offset, value)

    def drives_high(self, pin: int) -> bool:
        return self.registers[self.MODER] >> 2 * pin & 3 == self.OUTPUT and bool(self.registers[self.ODR] >> pin & 1)


class Exti(Peripheral):
    """Only the interrupt of lines 10 to 15."""

    irq = 40
    IMR, RTSR, FTSR, PR = 0x00, 0x08, 0x0C, 0x14

    def __init__(self, board: Nucleo) -> None:
        super().__init__()
        self._board, self._low = board, 0

    def write(self, offset: int, value: int) -> None:
        self.advance()
        super().write(offset, self.registers[offset] & ~value if offset == self.PR else value)

    def advance(self) -> None:
        registers, before, self._low = self.registers, self._low, self._board.pressed()
        registers[self.PR] |= before & ~self._low & registers[self.RTSR] | self._low & ~before & registers[self.FTSR]

    def is_interrupting(self) -> bool:
        return bool(self.registers[self.PR] & self.registers[self.IMR])


class Rcc(Peripheral):
    """Each oscillator is ready as soon as it is on. The buses run at the system clock."""

    CR, CFGR, PLLCFGR, BDCR, CSR, CRRCR = 0x00, 0x08, 0x0C, 0x90, 0x94, 0x98
    IWDGRSTF = 1 << 29
    HSI, HSE = 16_000_000, 24_000_000

    def read(self, offset: int) -> int:
        value = self.registers[offset]
        match offset:
            case self.CR:
                return value & ~0x202_0400 | (value & 0x100) << 2 | (value & 0x101_0000) << 1
            case self.CFGR:
                return value & ~0xC | (value & 3) << 2
            case self.BDCR | self.CSR | self.CRRCR:
                return value & ~2 | (value & 1) << 1
        return value

    def hertz(self) -> int:
        source, pll = self.registers[self.CFGR] & 3, self.registers[self.PLLCFGR]
        if source != 3:
            return self.HSE if source == 2 else self.HSI
        m, n, r = (pll >> 4 & 0xF) + 1, pll >> 8 & 0x7F, 2 * (pll >> 25 & 3) + 2
        return (self.HSE if pll & 3 == 3 else self.HSI) * n // m // r


class FlashController(Peripheral):
    """Writes and erases occupy only bank 2. The flash cache, which could hide a stall, has no model."""

    ACR, KEYR, OPTKEYR, SR, CR, ECCR, OPTR = 0x00, 0x08, 0x0C, 0x10, 0x14, 0x18, 0x20
    PG, BKER, STRT, OPTSTRT, OBL_LAUNCH, OPTLOCK, LOCK = (1 << it for it in (0, 11, 16, 17, 27, 30, 31))
    PROGERR, BK_ECC, ECCD = 1 << 3, 1 << 21, 1 << 31

    def __init__(self, board: Nucleo) -> None:
        super().__init__({self.ACR: 0x4_0600, self.CR: self.LOCK | self.OPTLOCK, self.OPTR: board.options})
        self._board = board
        self._low_half = self._busy_for = 0

    def read(self, offset: int) -> int:
        # The time passes here, because the address of the polling loop decides whether the main program stalls.
        if offset == self.SR and self._busy_for:
            self._board.occupy_bank_2(self._busy_for)
            self._busy_for = 0
        return super().read(offset)

    def write(self, offset: int, value: int) -> None:
        registers = self.registers
        if (offset, registers[offset], value) == (self.KEYR, 0x4567_0123, 0xCDEF_89AB):
            registers[self.CR] &= ~self.LOCK
        elif (offset, registers[offset], value) == (self.OPTKEYR, 0x0819_2A3B, 0x4C5D_6E7F):
            registers[self.CR] &= ~self.OPTLOCK
        elif offset == self.SR:
            registers[offset] &= ~value
        elif offset == self.ECCR:
            registers[offset] &= ~(value & self.ECCD)
        elif offset != self.CR:
            registers[offset] = value
        elif not registers[self.CR] & self.LOCK:
            self._control(value | registers[self.CR] & self.OPTLOCK)

    def _control(self, value: int) -> None:
        board = self._board
        self.registers[self.CR] = value & ~(self.STRT | self.OPTSTRT)
        if value & self.STRT:
            address = BANK_2.start + (value >> 3 & 0x7F) * board.flash.sector_len
            assert value & self.BKER, "the firmware erases bank 1"
            assert address not in board.code, "the firmware erases itself"
            board.flash.erase(address)
            self._busy_for = ERASE_TIME
        if value & (self.OPTSTRT | self.OPTLOCK) == self.OPTSTRT:
            board.options = self.registers[self.OPTR]
            board.option_writes += 1
        if value & (self.OBL_LAUNCH | self.OPTLOCK) == self.OBL_LAUNCH:
            raise SystemReset

    def load(self, address: int, size: int) -> int:
        data, has_error = self._board.flash.read(address, size)
        if has_error:
            self.raise_ecc_error(address)
        return int.from_bytes(data, "little")

    def raise_ecc_error(self, address: int) -> None:
        bank = self.BK_ECC if address in BANK_2 else 0
        self.registers[self.ECCR] = self.ECCD | bank | address % len(BANK_1) & ~7
        self._board.processor.take_exception(NMI)
        if self.registers[self.ECCR] & self.ECCD:
            self._board.processor.hang()

    def store(self, address: int, value: int) -> None:
        assert self.registers[self.CR] & self.PG, f"stray write to {address:#x}"
        flash = self._board.flash
        if address % 8 == 0:
            self._low_half = value
        elif flash.read(address - 4, 8) != (b"\xff" * 8, False):
            self.registers[self.SR] |= self.PROGERR
        else:
            flash.write(address - 4, (value << 32 | self._low_half).to_bytes(8, "little"))
            self._busy_for = WRITE_TIME


class Usart(Peripheral):
    CR1, BRR, ISR, ICR, RDR, TDR = 0x00, 0x0C, 0x1C, 0x20, 0x24, 0x28
    UE, FE, ORE, IDLE, RXNE, TC, TXE = (1 << it for it in (0, 1, 3, 4, 5, 6, 7))
    FIFO_LEN = 8

    def __init__(self, board: Nucleo, irq: int, port: Port, clock_factor: int = 1) -> None:
        super().__init__()
        self.irq = irq
        self._board, self._port, self._clock_factor = board, port, clock_factor
        self._fifo: deque[int] = deque()
        self._flags = 0
        self._last_arrival = 0.0

    def read(self, offset: int) -> int:
        if offset == self.ISR:
            can_send = self._port.busy_until < self._board.now + STEP
            return self._flags | (self.RXNE if self._fifo else 0) | (self.TC | self.TXE if can_send else 0)
        if offset == self.RDR and self._fifo:
            return self._fifo.popleft()
        return self.registers[offset]

    def write(self, offset: int, value: int) -> None:
        self.registers[offset] = value
        if offset == self.ICR:
            self._flags &= ~value
        elif offset == self.TDR:
            self._port.send(self._board.now, [value & 0xFF])
        elif offset == self.BRR:
            self._port.baud = self._board.rcc.hertz() * self._clock_factor / value

    def advance(self) -> None:
        for time, byte in self._port.receive(self._board.now):
            if not self.registers[self.CR1] & self.UE:
                continue
            stall = self._board.operation_at(self._last_arrival)
            if stall and stall in self._board.stalls and stall.stop <= time:
                # Handlers run after each stall, even if the next one follows at once.
                self._board.processor.serve_interrupts()
            self._last_arrival = time
            if len(self._fifo) == self.FIFO_LEN or self._flags & self.ORE:
                self._flags |= self.ORE
                self._board.overruns += 1
            else:
                self._fifo.append(byte & 0xFF)
            self._flags |= (self.FE if byte & FRAMING_ERROR else 0) | (0 if self._port.incoming else self.IDLE)
            self._board.interrupt(time)

    def is_interrupting(self) -> bool:
        # Each enable bit has the position of its flag. That of RXNE also enables ORE.
        enabled = self.registers[self.CR1] & 0xF0
        return bool(self.read(self.ISR) & (enabled | (self.ORE if enabled & self.RXNE else 0)))


class Tim15(Peripheral):
    irq = 24
    CR1, DIER, SR, CNT, PSC, CCR1, CCR2 = 0x00, 0x0C, 0x10, 0x24, 0x28, 0x34, 0x38

    def __init__(self, board: Nucleo) -> None:
        super().__init__()
        self._board = board
        self._started = self._ticks = self._polled = self._hertz = 0

    def read(self, offset: int) -> int:
        if offset != self.CNT or not self._hertz:
            return super().read(offset)
        # Each look at the clock takes a tick, so that busy waiting ends.
        self._board.now += 1_000_000 // self._hertz
        self._polled = max(self._polled, self._ticks) + 1
        return self._polled & 0xFFFF

    def write(self, offset: int, value: int) -> None:
        if offset == self.CR1 and value & 1 and not self._hertz:
            self._started, self._hertz = self._board.now, self._board.rcc.hertz() // (self.registers[self.PSC] + 1)
        self.registers[offset] = value & self.registers[offset] if offset == self.SR else value

    def advance(self) -> None:
        """Serves each overflow and comparison, so the firmware's clock loses no time in a halt."""
        registers, end = self.registers, (self._board.now - self._started) * self._hertz // 1_000_000
        while self._ticks < end:
            distances = [(it - self._ticks - 1 & 0xFFFF) + 1 for it in (0, registers[self.CCR1], registers[self.CCR2])]
            step = min(end - self._ticks, *distances)
            self._ticks += step
            if step in distances:
                registers[self.SR] |= sum(1 << bit for bit, it in enumerate(distances) if it == step)
                self._board.processor.serve_interrupts()

    def is_interrupting(self) -> bool:
        return bool(self.registers[self.SR] & self.registers[self.DIER])


class Watchdog(Peripheral):
    KR, PR, RLR = 0x00, 0x04, 0x08
    START, RELOAD = 0xCCCC, 0xAAAA

    def __init__(self, board: Nucleo) -> None:
        super().__init__({self.RLR: 0xFFF})
        self._board = board

    def write(self, offset: int, value: int) -> None:
        self.registers[offset] = value
        if offset == self.KR and (value == self.START or (value == self.RELOAD and self._board.watchdog_deadline)):
            ticks = (4 << self.registers[self.PR]) * (self.registers[self.RLR] + 1)
            self._board.watchdog_deadline = self._board.now + ticks * 1e6 / 32_000


class Rng(Peripheral):
    SR, DR = 0x04, 0x08

    def __init__(self, random: Random) -> None:
        super().__init__()
        self._random = random

    def read(self, offset: int) -> int:
        return {self.SR: 1, self.DR: self._random.getrandbits(32)}.get(offset, self.registers[offset])
