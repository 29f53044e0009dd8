import { encodeEnvelope } from "raftbare";

/**
 * Encodes a message with as many entries as `decodeEnvelope` accepts by default, but at least one.
 * @param {import("raftbare").Message} message
 * @param {(position: import("raftbare").LogPosition) => Uint8Array} payloadAt
 */
export function encode(message, payloadAt) {
  if (message.type !== "appendEntriesCall") return encodeEnvelope(message);
  for (let length = 128; ; length /= 2) {
    message.entries.truncate(length); // the leader sends the rest when these have arrived
    const commands = [...message.entries.iterWithPositions()].filter(([, entry]) => entry.type === "command");
    const payloads = commands.map(([position]) => payloadAt(position));
    const bytes = encodeEnvelope(message, payloads);
    if (bytes.length <= 65_536 || length === 1) return bytes;
  }
}
