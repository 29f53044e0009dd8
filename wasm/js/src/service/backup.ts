// The format of the row with the state from before the last conversion by `load`.
import { fromBase64, toBase64 } from "../base64.js";
import type { VersionedState } from "./application.js";

/**
 * The row lies among the pending commands, at the key of serial 1, which no command has. It has the fields of a
 * discarded command, which never expires because it has no date. Stores have this row since release 0.1.7.
 */
export const BACKUP_KEY = -1_001;
const DISCARDED_COMMAND = { id: "backup", serial: 1, status: "discarded" };

type Row = { readonly version: number } & ({ readonly json: string } | { readonly base64: string });

export function encodeBackup({ saved, version }: VersionedState): Uint8Array {
  const row: Row = typeof saved === "string" ? { version, json: saved } : { version, base64: toBase64(saved) };
  return new TextEncoder().encode(JSON.stringify({ ...DISCARDED_COMMAND, ...row }));
}

export function decodeBackup(bytes: Uint8Array): VersionedState {
  const row = JSON.parse(new TextDecoder().decode(bytes)) as Row;
  const saved = "json" in row ? row.json : new Uint8Array(fromBase64(row.base64));
  return { saved, version: row.version };
}
