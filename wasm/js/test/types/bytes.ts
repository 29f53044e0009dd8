// The package's bytes fit the web's APIs, and mix with any other `Uint8Array`.
import * as raft from "raftbare";
import type { Store, Transport } from "raftbare/service";

declare const socket: WebSocket;
declare const channel: RTCDataChannel;
declare const file: FileSystemWritableFileStream;
declare const node: raft.RaftNode;
declare const message: raft.Message;
declare const buffer: ArrayBuffer;
declare const plain: Uint8Array;

socket.send(raft.encodeMessage(message));
channel.send(raft.encodeEnvelope(message, [plain]).subarray(1));
await fetch("/", { method: "POST", body: raft.encodeEntries(node.log.entries) });
await file.write(raft.encodeHardState(node));
await crypto.subtle.digest("SHA-256", raft.encodeConfig(node.config));
export const blob = new Blob(raft.decodeEnvelope(buffer).payloads);
for (const decode of [raft.decodeMessage, raft.decodeEntries, raft.decodeConfig, raft.decodeHardState]) decode(buffer);

const transport: Transport = { send: (_, packet) => socket.send(packet), listen: () => () => {} };
export const write: Store["write"] = async (changes) => {
  for (const row of changes.values()) if (row !== undefined) await file.write(row);
};

// Programs wrap transports and stores, and keep encodings together with other bytes.
transport.send(1, plain);
await write(new Map([[1, plain]]));
export const queue = [raft.encodeMessage(message)];
queue.push(plain);

// @ts-expect-error: the bytes are not `any`, whichever the compiler.
raft.encodeMessage(message).toUpperCase();
