// What the emulator cannot do. It stops there, so that no run passes with invented values.
import type { RP2040 } from "rp2040js";

// The registers of the queue between the two cores.
const FIFO_FIRST = 0x50;
const FIFO_LAST = 0x58;

/** The bits of the ADC's control register that select channels in turn; rp2040js selects wrong ones. */
const ROUND_ROBIN = 0x1f << 16;

export function unsupported(what: string): never {
  throw new Error(
    `the firmware uses ${what}, which the emulator lacks: build it without that part, or use a real board`,
  );
}

/** Turns a warning of rp2040js into an error. */
export function failOnWarning(part: string, message: string): void {
  // The driver of the USB writes zeros to all registers.
  if (part === "USB" && /^Unimplemented peripheral write to 0x\w+: 0x0$/.test(message)) return;
  const register = /^Unimplemented peripheral \w+ \w+ (0x\w+)/.exec(message)?.[1];
  if (register !== undefined) unsupported(`register ${register} of ${part.replace(/_BASE$/, "")}`);
  throw new Error(`the firmware has crashed, or needs something that the emulator lacks (${part}: ${message})`);
}

/** Stops at the parts for which rp2040js has no warning. */
export function trapUnsupported({ adc, pio, sio }: RP2040): void {
  // rp2040js runs these by the clock of the host.
  for (const block of pio) block.run = () => unsupported("PIO");
  const read = sio.readUint32.bind(sio);
  sio.readUint32 = (offset) =>
    offset >= FIFO_FIRST && offset <= FIFO_LAST ? unsupported("the second core") : read(offset);
  const sample = adc.onADCRead;
  adc.onADCRead = (channel) =>
    (adc.cs & ROUND_ROBIN) === 0 ? sample(channel) : unsupported("round-robin mode of the ADC");
}
