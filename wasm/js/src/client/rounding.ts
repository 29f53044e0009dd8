import { warnOnce } from "../warn.js";

/** Rust writes a large float with a point or an exponent, so a float does not match. */
const LONG_INTEGER = /[:,[](-?\d{16,})(?=[,\]}])/g;

/** Warns if `JSON.parse` changes an integer of this text. */
export function warnOfRounding(json: string): void {
  if (findRounded(json) === undefined) return;
  // Digits in a string are not rounded. Removing the strings copies the text, so most responses skip that.
  const digits = findRounded(json.replace(/\\./g, "").replace(/"[^"]*"/g, ""));
  if (digits === undefined) return;
  warnOnce("Client", `has rounded ${digits} to ${Number(digits)}: let the servers send such integers as strings`);
}

function findRounded(json: string): string | undefined {
  for (const [, digits] of json.matchAll(LONG_INTEGER)) {
    if (`${Number(digits)}` !== digits) return digits;
  }
  return undefined;
}
