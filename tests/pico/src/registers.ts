import { BasePeripheral, type RP2040 } from "rp2040js";
import type { Random } from "./random.js";

/** The address of the GPIO bank, in the emulator's numbering. */
const IO_BANK0 = 0x40014;
const DORMANT_WAKE_START = 0x160;
const DORMANT_WAKE_END = 0x170;

/** Registers that keep what is written, and do nothing. */
export class Registers extends BasePeripheral {
  private readonly values: Map<number, number>;

  constructor(chip: RP2040, name: string, values: ReadonlyArray<readonly [offset: number, value: number]> = []) {
    super(chip, name);
    this.values = new Map(values);
  }

  override readUint32(offset: number): number {
    return this.values.get(offset) ?? 0;
  }

  override writeUint32(offset: number, value: number): void {
    this.values.set(offset, value);
  }
}

/** The control registers of the XIP cache: enabled and idle. */
export function flashCache(chip: RP2040): Registers {
  const control = 0x00;
  const status = 0x08;
  return new Registers(chip, "XIP_CTRL", [
    [control, 3],
    [status, 2],
  ]);
}

/** The voltage regulator, as it is after a reset. */
export function regulator(chip: RP2040): Registers {
  const voltage = 0x00;
  const brownOut = 0x04;
  return new Registers(chip, "VREG_AND_CHIP_RESET", [
    [voltage, 0x10b1],
    [brownOut, 0x91],
  ]);
}

/** The ring oscillator, whose noise is where the firmware gets random bits from. */
export class RingOscillator extends Registers {
  constructor(
    chip: RP2040,
    private readonly noise: Random,
  ) {
    super(chip, "ROSC");
  }

  override readUint32(offset: number): number {
    const status = 0x18;
    const randomBit = 0x1c;
    const isStable = 1 << 31;
    const isOn = 1 << 12;
    if (offset === status) return isStable | isOn;
    if (offset === randomBit) return this.noise.next() >>> 31;
    return super.readUint32(offset);
  }
}

/** Adds the registers that let pins end the dormant mode. Drivers clear them when they release a pin. */
export function addDormantWake(chip: RP2040): void {
  const bank = chip.peripherals[IO_BANK0];
  const added = new Registers(chip, "IO_BANK0");
  if (bank === undefined) return;
  const isAdded = (offset: number): boolean => offset >= DORMANT_WAKE_START && offset < DORMANT_WAKE_END;
  const read = bank.readUint32.bind(bank);
  const write = bank.writeUint32.bind(bank);
  bank.readUint32 = (offset) => (isAdded(offset) ? added.readUint32(offset) : read(offset));
  bank.writeUint32 = (offset, value) => (isAdded(offset) ? added.writeUint32(offset, value) : write(offset, value));
}

/** Adds the two registers of I2C that embassy-rp writes, and rp2040js lacks. */
export function completeI2c(chip: RP2040): void {
  const interruptMask = 0x30;
  const dataHoldTime = 0x7c;
  for (const bus of chip.i2c) {
    const write = bus.writeUint32.bind(bus);
    bus.writeUint32 = (offset, value) => {
      if (offset === interruptMask) {
        bus.intEnable = value;
        bus.checkInterrupts();
      } else if (offset !== dataHoldTime) write(offset, value);
    };
  }
}
