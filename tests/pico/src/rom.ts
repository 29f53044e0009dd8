import type { RP2040 } from "rp2040js";
import { FLASH_START, type Flash, PAGE } from "./flash.js";
import { unsupported } from "./unsupported.js";

/** Address to which the boot ROM copies the first page of the flash, to run it. */
const BOOT = 0x20041f00;
const SRAM_START = 0x20000000;
/** The lowest bit of a function pointer selects the Thumb instruction set. */
const THUMB = 1;

/** Half-words at fixed addresses of the ROM, by which firmware finds functions, and the code of a loop that idles. */
const FUNCTION_TABLE = 0x14;
const LOOKUP = 0x18;
const IDLE = 0x40;
const STUBS = 0x100;

/** The functions that firmware asks for, by their codes; the first one finds the others. */
const FUNCTIONS = ["lookup", "IF", "EX", "RE", "RP", "FC", "CX", "MC", "C4", "MS", "S4"] as const;
type Name = (typeof FUNCTIONS)[number];

const BKPT = 0xbe00;
const BX_LR = 0x4770;
const WFI = 0xbf30;
const BRANCH_TO_PREVIOUS = 0xe7fd;

/** In place of the boot ROM: each function is a breakpoint, which is served here. */
export class Rom {
  constructor(
    private readonly chip: RP2040,
    private readonly flash: Flash,
  ) {
    const rom = new DataView(new ArrayBuffer(0x4000));
    rom.setUint16(FUNCTION_TABLE, STUBS, true);
    rom.setUint16(LOOKUP, STUBS | THUMB, true);
    rom.setUint16(IDLE, WFI, true);
    rom.setUint16(IDLE + 2, BRANCH_TO_PREVIOUS, true);
    FUNCTIONS.forEach((_, number) => {
      rom.setUint16(STUBS + 4 * number, BKPT | number, true);
      rom.setUint16(STUBS + 4 * number + 2, BX_LR, true);
    });
    chip.loadBootrom(new Uint32Array(rom.buffer));
    chip.onBreak = (code) => this.call(code);
  }

  /** Starts what is in the flash, if its first page has the right checksum, as the boot ROM does. */
  boot(): void {
    const { chip } = this;
    const page = chip.flash.slice(0, PAGE);
    if (!canBoot(page)) throw new Error("the flash has no second stage of booting");
    chip.sram.set(page, BOOT - SRAM_START);
    chip.core.VTOR = 0;
    chip.core.LR = 0;
    chip.core.SP = BOOT;
    chip.core.PC = BOOT;
  }

  /** The processor does nothing but serve interrupts from here on, as after a bug in the firmware. */
  hang(): void {
    const { core } = this.chip;
    core.PC = IDLE;
    // rp2040js ignores PRIMASK while the processor waits, so handlers would run within a critical section.
    if (core.PM) core.enabledInterrupts = 0;
  }

  private call(code: number): void {
    const { registers, PC } = this.chip.core;
    const [r0 = 0, r1 = 0, r2 = 0] = registers;
    // A breakpoint in the flash belongs to the firmware, whatever its number is.
    const name = isInFlash(PC) ? undefined : FUNCTIONS[code];
    switch (name) {
      case "lookup":
        registers[0] = stub(r1);
        break;
      case "IF":
      case "EX":
      case "FC":
      case "CX":
        // The connection to the flash is not emulated.
        break;
      case "RE": // flash_range_erase
        this.checkNoFlashAccess(name);
        this.flash.erase(r0, r1, this.chip.clock.nanos);
        break;
      case "RP": // flash_range_program
        this.checkNoFlashAccess(name);
        this.flash.program(r0, this.read(r1, r2), this.chip.clock.nanos);
        break;
      case "MC":
      case "C4": // memcpy
        this.read(r1, r2).forEach((byte, at) => this.chip.writeUint8(r0 + at, byte));
        break;
      case "MS":
      case "S4": // memset
        for (let at = 0; at < r2; at += 1) this.chip.writeUint8(r0 + at, r1 & 0xff);
        break;
      case undefined:
        throw new Error(`breakpoint ${code} at ${this.chip.core.PC.toString(16)}: the firmware has failed`);
    }
  }

  /** While the flash is busy, no code in it can run: not that of interrupts either. */
  private checkNoFlashAccess(name: Name): void {
    const { core } = this.chip;
    if (!core.PM) throw new Error(`interrupts are on during ${name}`);
    if (isInFlash(core.LR)) throw new Error(`${name} returns to the flash`);
  }

  private read(address: number, length: number): Uint8Array {
    return Uint8Array.from({ length }, (_, at) => this.chip.readUint8(address + at));
  }
}

/** Whether the first page of a flash has the checksum that the boot ROM requires. */
export function canBoot(page: Uint8Array): boolean {
  return checksum(page.subarray(0, PAGE - 4)) === Buffer.from(page).readUInt32LE(PAGE - 4);
}

export function isInFlash(address: number): boolean {
  return address >= FLASH_START && address < 2 * FLASH_START;
}

/** The address of a function. */
function stub(code: number): number {
  const name = String.fromCharCode(code & 0xff, code >>> 8);
  const number = FUNCTIONS.indexOf(name as Name);
  return number < 0 ? unsupported(`the entry "${name}" of the boot ROM`) : (STUBS + 4 * number) | THUMB;
}

/** The CRC-32 of the boot ROM: of MPEG-2, bits not reflected. */
export function checksum(bytes: Uint8Array): number {
  let crc = 0xffffffff;
  for (const byte of bytes) {
    crc ^= byte << 24;
    for (let bit = 0; bit < 8; bit += 1) crc = crc & 0x80000000 ? (crc << 1) ^ 0x04c11db7 : crc << 1;
  }
  return crc >>> 0;
}
