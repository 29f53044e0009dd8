import { ServiceError } from "../error.js";
import { KEEP_STORE } from "../failures.js";
import type { Position } from "../view.js";

/** The leader's record of a member. It is sent to the others, so that the next leader has it, too. */
export interface Person {
  readonly id: number;
  readonly label?: string | undefined;
  readonly isPresent: boolean;
  /** The date at which it has come or gone. */
  readonly since: number;
  /** It was once there for long enough to get a vote. */
  readonly stays: boolean;
}

/** The cluster that another one continues, and the end of the log that it has begun with. */
export interface Origin extends Position {
  readonly cluster: number;
}

/** The cluster of a node. */
export interface Belonging {
  /** Its identity, or 0 while there is no cluster. */
  readonly cluster: number;
  /** This node begins it, and its log may not say so yet. */
  readonly isFounding: boolean;
  readonly origin?: Origin | undefined;
  readonly people: readonly Person[];
}

/** The row of a store with this, as JSON. It lies before those of `wasm/src/service/disk.rs`. */
export const BELONGING = -4;
const FORMAT = 1;

/** Returns a number from 1 that nobody else draws. */
export function draw(): number {
  const [bits] = crypto.getRandomValues(new BigUint64Array(1));
  return Number(bits! >> 11n) || 1;
}

export function memberOf(cluster: number, people: readonly Person[] = []): Belonging {
  return { cluster, isFounding: false, people };
}

/** A cluster that one node begins always gets a new identity. So the members of its origin can never mix with it. */
export function founderOf(origin?: Origin): Belonging {
  return { cluster: draw(), isFounding: true, origin, people: [] };
}

export function encodeBelonging(belonging: Belonging): Uint8Array {
  return new TextEncoder().encode(JSON.stringify([FORMAT, belonging]));
}

export function decodeBelonging(row: Uint8Array): Belonging {
  let format: number, belonging: Belonging;
  try {
    [format, belonging] = JSON.parse(new TextDecoder().decode(row)) as [number, Belonging];
  } catch (error) {
    throw new ServiceError(
      "stopped",
      `the store cannot be used: the row with its cluster cannot be read. ${KEEP_STORE}`,
      error,
    );
  }
  if (format === FORMAT) return belonging;
  throw new ServiceError(
    "stopped",
    "the store cannot be used: a newer version of raftbare has written it",
    undefined,
    "outdated",
  );
}
