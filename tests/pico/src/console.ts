import { USBCDC } from "rp2040js";
import type { Chip } from "./chip.js";

// Address of the buffers' control words in the memory of the USB controller, and one bit of them. The first word is that of
// endpoint 0, IN.
const BUFFERS = 0x80;
const AVAILABLE = 1 << 10;

/** GET_DESCRIPTOR for the device, up to 64 bytes: the first request after a bus reset. */
const GET_DEVICE = Uint8Array.of(0x80, 6, 0, 1, 0, 0, 64, 0);
const DEVICE_DESCRIPTOR_LENGTH = 18;
/** GET_DESCRIPTOR for string 3, which is the serial number in this firmware, in US English and up to 64 bytes. */
const GET_SERIAL_NUMBER = Uint8Array.of(0x80, 6, 3, 3, 0x09, 0x04, 64, 0);
/** SET_CONTROL_LINE_STATE without DTR, which a host sends when a terminal closes. */
const HANG_UP = Uint8Array.of(0x21, 0x22, 0, 0, 0, 0, 0, 0);
/** Nanoseconds from a packet to the response of the host. */
const LATENCY = 125e3;

/** The USB host of a board's serial console: it sends input, and splits the output into lines. */
export class Console {
  /** From `type` until the firmware has taken the last packet, and asks for more. */
  hasUnreadInput = false;
  private readonly input: number[] = [];
  private line = "";
  /** The endpoint at which the firmware waits for input, and the size of its buffer. */
  private pendingRead: { endpoint: number; size: number } | undefined;
  private readonly pollAlarm;
  /** Takes the next packet of endpoint 0, in place of the host of rp2040js. */
  private onResponse: ((packet: Uint8Array) => void) | undefined;

  constructor(
    private readonly chip: Chip,
    private readonly onLine: (line: string) => void,
    private readonly onBytes: (bytes: Uint8Array) => void = () => {},
  ) {
    this.pollAlarm = chip.rp.clock.createAlarm(() => this.sendInput());
    this.attachHost();
  }

  /** Attaches a new host of rp2040js, which configures the device after the next bus reset. */
  private attachHost(): void {
    const { usbCtrl } = this.chip.rp;
    const host = new USBCDC(usbCtrl);
    host.onSerialData = (bytes) => {
      this.onBytes(bytes);
      bytes.forEach((byte) => this.receive(byte));
    };
    const forward = usbCtrl.onEndpointWrite;
    usbCtrl.onEndpointWrite = (endpoint, bytes) => {
      const { onResponse } = this;
      if (endpoint !== 0 || onResponse === undefined) return forward?.(endpoint, bytes);
      this.onResponse = undefined;
      onResponse(bytes);
    };
    // The host of rp2040js sends empty packets for ever, and its controller says that a buffer is ready before
    // anything is in it.
    usbCtrl.onEndpointRead = (endpoint, size) => {
      if (endpoint === 0) return;
      this.pendingRead = { endpoint, size };
      this.hasUnreadInput = this.input.length > 0;
      this.setAvailable(endpoint, true);
      this.pollAlarm.schedule(LATENCY);
    };
  }

  type(line: string): void {
    this.write(Buffer.from(`${line}\r`));
  }

  write(bytes: Uint8Array): void {
    for (const byte of bytes) this.input.push(byte);
    this.hasUnreadInput = true;
    this.pollAlarm.schedule(LATENCY);
  }

  /** Reads the serial number, by which an operating system identifies devices. */
  readSerialNumber(onDescriptor: (text: string) => void): void {
    // The text follows the descriptor's length and type.
    this.onResponse = (packet) => onDescriptor(Buffer.from(packet.slice(2)).toString("utf16le"));
    this.chip.rp.usbCtrl.sendSetupPacket(GET_SERIAL_NUMBER);
  }

  /** Sends a request, and leaves out its status stage, as macOS does when a terminal closes. */
  abandonRequest(): void {
    const { usbCtrl } = this.chip.rp;
    const transfer = usbCtrl.DPRAMUpdated.bind(usbCtrl);
    usbCtrl.DPRAMUpdated = (address, word) => {
      // The buffer stays available, because the host does not fetch it.
      if (address === BUFFERS && (word & AVAILABLE) !== 0) usbCtrl.DPRAMUpdated = transfer;
      else transfer(address, word);
    };
    usbCtrl.sendSetupPacket(HANG_UP);
  }

  /** Resets the bus and enumerates the device again, as a computer does when it restarts. Throws if the device fails. */
  resetBus(): void {
    const { usbCtrl } = this.chip.rp;
    this.pendingRead = undefined;
    this.attachHost();
    const configure = usbCtrl.onResetReceived;
    usbCtrl.onResetReceived = () => {
      this.onResponse = (packet) => {
        if (packet.length !== DEVICE_DESCRIPTOR_LENGTH) {
          throw new Error(`the USB device does not enumerate: its descriptor has ${packet.length} bytes`);
        }
        configure?.();
      };
      usbCtrl.sendSetupPacket(GET_DEVICE);
      this.takeStalePacket();
    };
    usbCtrl.resetDevice();
  }

  /**
   * The RP2040 keeps endpoint 0 armed over a bus reset and a SETUP packet. A host that asks for the response before the firmware
   * has seen the request gets the packet of an earlier request.
   */
  private takeStalePacket(): void {
    const { usbCtrl, usbDPRAMView } = this.chip.rp;
    const word = usbDPRAMView.getUint32(BUFFERS, true);
    if ((word & AVAILABLE) !== 0) usbCtrl.DPRAMUpdated(BUFFERS, word);
  }

  private sendInput(): void {
    if (this.pendingRead === undefined || this.input.length === 0) return;
    const { endpoint, size } = this.pendingRead;
    this.pendingRead = undefined;
    this.setAvailable(endpoint, false);
    this.chip.rp.usbCtrl.endpointReadDone(endpoint, Uint8Array.from(this.input.splice(0, size)), 0);
  }

  private setAvailable(endpoint: number, isAvailable: boolean): void {
    const view = this.chip.rp.usbDPRAMView;
    // Each endpoint has two control words: IN, then OUT.
    const address = BUFFERS + 8 * endpoint + 4;
    const word = view.getUint32(address, true);
    view.setUint32(address, isAvailable ? word | AVAILABLE : word & ~AVAILABLE, true);
  }

  private receive(byte: number): void {
    const char = String.fromCharCode(byte);
    if (char === "\n") {
      this.onLine(Buffer.from(this.line, "latin1").toString());
      this.line = "";
    } else if (char !== "\r") {
      this.line += char;
    }
  }
}
