import { signal } from "@preact/signals";
import { BoardConsole } from "../engine/consoles.js";
import { Live } from "../engine/live.js";
import type { Event } from "../engine/recording.js";
import { notesBefore } from "../model/describe.js";
import { follow, appendEvents } from "./live.js";
import { message, recording, watchRecording } from "./store.js";

/** The parts of the Web Serial API that are used. TypeScript does not know it. */
interface SerialPort {
  readonly readable: ReadableStream<Uint8Array<ArrayBuffer>> | null;
  readonly writable: WritableStream<Uint8Array<ArrayBuffer>> | null;
  open(options: { readonly baudRate: number }): Promise<void>;
  close(): Promise<void>;
}

interface Serial {
  requestPort(): Promise<SerialPort>;
}

const serial = (navigator as { readonly serial?: Serial }).serial;

/** Any speed will do: the console is a USB device. */
const BAUD = 115_200;
const POLL_MS = 250;
/** A board answers `status` within milliseconds, but waits three seconds after a crash. */
const SILENCE_MS = 5_000;
const RECONNECT_MS = 1_000;

const SILENT =
  "The board does not answer “status”. Choose the port of its console. Your own firmware must run Service::console there.";

let live: Live | undefined;
/** How many boards are connected. */
export const boards = signal(0);

/** Whether this browser can talk to boards. */
export const canConnect = serial !== undefined;

function now(): number {
  return Math.round(performance.now() * 1_000);
}

/** Lets the user choose the console of a board, and shows that board from now on. */
export async function connectBoard(): Promise<void> {
  let port: SerialPort;
  try {
    port = await serial!.requestPort();
  } catch {
    return; // The user has chosen none.
  }
  if (recording.value?.live !== "boards") live = undefined;
  void watch(port);
}

/** Watches a board until the user leaves. If it is unplugged, this waits for it. */
async function watch(port: SerialPort): Promise<void> {
  const board = new BoardConsole();
  do {
    try {
      await port.open({ baudRate: BAUD });
      message.value = board.isKnown ? "" : "Waiting for the board's status…";
      boards.value += 1;
      await read(port, board);
    } catch (error) {
      if (!board.isKnown) message.value = `The board cannot be read: ${error instanceof Error ? error.message : error}`;
    }
    show(board.end(now()));
    await port.close().catch(() => {});
    await new Promise((resolve) => setTimeout(resolve, RECONNECT_MS));
  } while (isShown() && board.isKnown);
}

function isShown(): boolean {
  return live !== undefined && recording.value?.playback === live;
}

/** Reads what the board prints, and asks for its status again and again. */
async function read(port: SerialPort, board: BoardConsole): Promise<void> {
  const reader = port.readable!.getReader();
  const writer = port.writable!.getWriter();
  const writeLine = (line: string): Promise<void> => writer.write(new TextEncoder().encode(`${line}\r`));
  const decoder = new TextDecoder();
  const openedAt = performance.now();
  const timer = setInterval(() => {
    const isSilent = !board.isKnown && performance.now() > openedAt + SILENCE_MS;
    if (isSilent) message.value = SILENT;
    if (isSilent || (live !== undefined && !isShown())) void reader.cancel();
    else writeLine("status").catch(() => {});
  }, POLL_MS);
  try {
    await writeLine("echo off");
    for (;;) {
      const { value, done } = await reader.read();
      if (done) return;
      const wasKnown = board.isKnown;
      show(board.push(decoder.decode(value, { stream: true }), now()));
      if (board.isKnown && !wasKnown) message.value = "";
    }
  } finally {
    clearInterval(timer);
    boards.value -= 1;
    reader.releaseLock();
    writer.releaseLock();
  }
}

function show(events: readonly Event[]): void {
  if (events.length === 0) return;
  if (live !== undefined) return appendEvents(live, events);
  live = new Live(events, notesBefore);
  watchRecording({ name: "", playback: live, live: "boards" });
  follow();
}
