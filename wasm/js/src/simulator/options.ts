import { boolean, count, object, text } from "../check.js";
import { type NodeOptions, rawOptions, readOptions } from "../options.js";
import { AsyncStorageFlawCode, FlawCode } from "../wasm/codes.js";

/** The faults of a simulation. Probabilities are per thousand, times in microseconds. */
export interface SimulationOptions {
  /** Number of servers, members or not: 1 to 9. Default 3. */
  readonly servers: number;
  /** Number of servers in the initial cluster. By default all. */
  readonly voters: number;
  /** Probability that a message is lost. */
  readonly loss: number;
  /** Probability that a message is duplicated. */
  readonly duplication: number;
  /** Probability that a call loses some of its entries. */
  readonly truncation: number;
  /** Maximum time that a message usually takes. Default 2,000. */
  readonly delayUs: number;
  /** Probability that a message takes up to a hundred times as long, and is overtaken by others. */
  readonly straggling: number;
  /** Probability that a server handles further inputs before it has taken all actions. */
  readonly partialDrain: number;
  /** Probability that a server crashes before one of the actions that it takes. */
  readonly crashInDrain: number;
  /** Mean time between two faults. By default 0, for no faults. */
  readonly faultEveryUs: number;
  /** Mean time between two requests of clients; 0 for no requests. Default 10,000. */
  readonly clientEveryUs: number;
  /** Maximum number of commands that a client sends at once. Default 3. */
  readonly burst: number;
  /** Probability that a fault starts or aborts a leadership transfer. */
  readonly transfers: number;
  /** Faults may change the membership. */
  readonly membership: boolean;
  /** Faults may take snapshots. */
  readonly snapshots: boolean;
  /**
   * Options of the nodes; by default all are off. With `asynchronousStorage`, each write takes up to 60 ms, at random
   * for each disk, and a crash can lose it.
   */
  readonly nodeOptions: NodeOptions;
}

type World = Omit<SimulationOptions, "nodeOptions">;

const DEFAULTS: World = {
  servers: 3,
  voters: 3,
  loss: 0,
  duplication: 0,
  truncation: 0,
  delayUs: 2_000,
  straggling: 0,
  partialDrain: 0,
  crashInDrain: 0,
  faultEveryUs: 0,
  clientEveryUs: 10_000,
  burst: 3,
  transfers: 0,
  membership: false,
  snapshots: false,
};

const MAX: Partial<Record<keyof World, number>> = {
  servers: 9,
  delayUs: 1_000_000_000,
  faultEveryUs: 1_000_000_000,
  clientEveryUs: 1_000_000_000,
};

/** The option names, in the order that the module expects. */
const NAMES = Object.keys(DEFAULTS) as (keyof World)[];

/** Validates a user's options, and encodes them for the module; see `wasm/src/simulator/options.rs`. */
export function rawSimulationOptions(value: unknown): number[] {
  const given = object(value, "options");
  for (const name of Object.keys(given)) {
    if (!(name in DEFAULTS) && name !== "nodeOptions") throw new TypeError(`there is no option ${name}`);
  }
  const checked = NAMES.map((name) => {
    const option = given[name] ?? (name === "voters" ? (given.servers ?? DEFAULTS.servers) : DEFAULTS[name]);
    const isFlag = typeof DEFAULTS[name] === "boolean";
    return [name, Number(isFlag ? boolean(option, name) : count(option, name, MAX[name] ?? 1_000))];
  });
  const options = Object.fromEntries(checked) as Record<keyof World, number>;
  for (const name of ["servers", "voters", "burst"] as const) {
    if (options[name] < 1) throw new RangeError(`${name} must be at least 1`);
  }
  if (options.voters > options.servers) throw new RangeError("there are more voters than servers");
  return [...NAMES.map((name) => options[name]), ...rawOptions(given.nodeOptions ?? {})];
}

/** Decodes the numbers of {@link rawSimulationOptions}. */
export function readSimulationOptions(next: () => number): SimulationOptions {
  const values = NAMES.map((name) => {
    const value = next();
    return [name, typeof DEFAULTS[name] === "boolean" ? value > 0 : value];
  });
  const world = Object.fromEntries(values) as unknown as World;
  return { ...world, nodeOptions: readOptions([next(), next(), next(), next()]) };
}

/** A deliberate bug in all simulated servers, to test that the checker finds it. */
export type Flaw = (typeof FLAWS)[number];

/** All flaws. */
export const FLAWS: readonly [
  "voteNotStored",
  "termNotStored",
  "sendsBeforeStoring",
  "appendKeepsTail",
  "appendNotSynced",
  "comesBackEmpty",
  "restartForgetsConfig",
  "comparesOnlyIndexes",
  "commitsOldTerms",
  "oneVoteShort",
  "electsByOldVotersOnly",
  "countsStaleReplies",
  "appliesUncommitted",
  "countsUnstored",
  "takesOlderSnapshots",
  "snapshotWithLatestConfig",
  "commandsByIndex",
  "cutsTheWrongCommands",
  "readsAtOnce",
  "readsBeforeOwnTerm",
  "followersSleep",
  "neverSendsSnapshots",
] = FlawCode;

/** Bugs in the reports to nodes with asynchronous storage. */
export type LateFlaw = (typeof LATE_FLAWS)[number];

/** All flaws of asynchronous storage. */
export const LATE_FLAWS: readonly [
  "logReportedEarly",
  "hardStateReportedEarly",
  "writesOutOfOrder",
  "reportedByIndex",
] = AsyncStorageFlawCode;

/** The number of a flaw for the module. Throws if it does not fit the kind of storage. */
export function flawNumber(flaw: unknown, isAsynchronous: boolean): number {
  if (flaw === undefined) return 0xffff_ffff;
  const flaws: readonly string[] = isAsynchronous ? LATE_FLAWS : FLAWS;
  const number = flaws.indexOf(text(flaw, "flaw"));
  if (number < 0) {
    throw new RangeError(`with${isAsynchronous ? "" : "out"} asynchronous storage there is no flaw ${String(flaw)}`);
  }
  return number;
}
