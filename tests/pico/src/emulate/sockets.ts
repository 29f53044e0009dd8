// The thread that serves the consoles on TCP ports. The emulator's own thread never returns to its event loop.
import { once } from "node:events";
import { type Socket, createServer } from "node:net";
import { type MessagePort, workerData } from "node:worker_threads";

const HOST = "127.0.0.1";

export interface Setup {
  readonly firstPort: number;
  readonly boards: number;
  readonly channel: MessagePort;
}

/** From the emulator. A board that boots or loses its power ends its connections, as its USB port would disappear. */
export type ToSockets = { readonly board: number } & ({ readonly bytes: Uint8Array } | { readonly hasPower: boolean });

/** To the emulator. The first message says whether all ports are open. */
export type FromSockets =
  { readonly error: string | undefined } | { readonly board: number; readonly bytes: Uint8Array };

/** A reader that is this far behind loses its connection, so that the emulator's memory is bounded. */
const MAX_UNREAD_BYTES = 1 << 20;

class ConsolePort {
  private readonly sockets = new Set<Socket>();
  private hasPower = true;

  async listen(port: number, onInput: (bytes: Uint8Array) => void): Promise<void> {
    const server = createServer({ noDelay: true, allowHalfOpen: true }, (socket) => {
      socket.on("error", () => socket.destroy());
      if (!this.hasPower) return void socket.destroy();
      this.sockets.add(socket);
      socket.on("close", () => this.sockets.delete(socket));
      socket.on("data", (bytes: Buffer) => onInput(Uint8Array.from(bytes)));
    });
    await once(server.listen(port, HOST), "listening");
  }

  handle(message: ToSockets): void {
    if ("hasPower" in message) this.hasPower = message.hasPower;
    for (const socket of this.sockets) {
      if ("bytes" in message && socket.writableLength < MAX_UNREAD_BYTES) socket.write(message.bytes);
      else socket.destroy();
    }
  }
}

async function serve({ firstPort, boards, channel }: Setup): Promise<void> {
  const send = (message: FromSockets): void => channel.postMessage(message);
  const ports = Array.from({ length: boards }, () => new ConsolePort());
  channel.on("message", (message: ToSockets) => ports[message.board - 1]?.handle(message));
  for (const [at, port] of ports.entries()) {
    try {
      await port.listen(firstPort + at, (bytes) => send({ board: at + 1, bytes }));
    } catch (error) {
      const reason = (error as NodeJS.ErrnoException).code ?? String(error);
      return send({ error: `cannot listen on port ${firstPort + at} (${reason}): pass another port to --listen` });
    }
  }
  send({ error: undefined });
}

await serve(workerData as Setup);
