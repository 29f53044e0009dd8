// The format of the row with the state from before the last conversion by `load`.
import type { VersionedState } from "../machine/application.js";

/** The row lies among the pending commands, at the key of serial 1, which no command has. */
export const BACKUP_KEY = -1_001;

type Row = { readonly version: number } & ({ readonly json: string } | { readonly base64: string });

export function encodeBackup({ saved, version }: VersionedState): Uint8Array {
  const row: Row = typeof saved === "string" ? { version, json: saved } : { version, base64: saved.toBase64() };
  return new TextEncoder().encode(JSON.stringify(row));
}

export function decodeBackup(bytes: Uint8Array): VersionedState {
  const row = JSON.parse(new TextDecoder().decode(bytes)) as Row;
  const saved = "json" in row ? row.json : Uint8Array.fromBase64(row.base64);
  return { saved, version: row.version };
}
