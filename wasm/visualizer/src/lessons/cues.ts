// The scripted actions that lessons are made of. Times are in simulated milliseconds.

import { ClusterConfig, type ClusterOptions, type Flight, type NodeOptions, type Settings } from "raftbare/simulator";
import { newCluster } from "../engine/new-cluster.js";
import { clientLatency, sendingLine } from "../engine/client.js";
import type { Moment } from "../engine/moment.js";
import type { Run } from "../engine/run.js";

/** One scripted action of a lesson. */
export type Cue = (run: Run) => void;

/** The disk of a node. Its log is the term of each entry, as the figures of the paper show it. */
export interface Disk {
  readonly term: number;
  readonly vote?: number;
  readonly log: readonly number[];
}

/** The timeout for a condition that a lesson waits for. */
const MAX_US = 5_000_000;

/** Starts a new cluster. */
export function cluster(size: number, options: Partial<ClusterOptions>): Cue {
  return (run) => run.act(newCluster(size, options));
}

/** Starts the nodes from 1 on with these disks, all as voters. */
export function fromDisks(disks: readonly Disk[]): Cue {
  const ids = disks.map((_, at) => at + 1).join();
  const lines = disks.map(({ term, vote = "-", log }, at) => {
    const entries = log.map((entryTerm, index) => (entryTerm === log[index - 1] ? "cmd" : `term(${entryTerm})`));
    return `restart ${at + 1} t${term} vote ${vote} snapshot {${ids}} log 0/0[${entries.join(" ")}]`;
  });
  return (run) => run.act([`manual ${ids}`, ...lines]);
}

/** Gives a text to the command at a position of {@link fromDisks}. */
export function named(position: `${number}/${number}`, command: string): Cue {
  return (run) => run.act([`#: command ${position} ${encodeURIComponent(command)}`]);
}

/** Plants one of the simulator's bugs in these nodes. */
export function flaw(name: string, ...ids: number[]): Cue {
  return (run) => run.act([`flaw ${ids.join()} ${name}`]);
}

export function settings(changed: Partial<Settings>): Cue {
  return ({ cluster }) => cluster.setSettings(changed);
}

/** Gives these options to all nodes. */
export function options(all: NodeOptions): Cue {
  return ({ cluster }) => cluster.setNodeOptions(all);
}

export function wait(ms: number): Cue {
  return (run) => run.runTo(run.moment.now + ms * 1_000);
}

/** Waits until all conditions have held, one after the other. */
export function until(...conditions: readonly ((moment: Moment) => boolean)[]): Cue {
  return (run) => {
    const end = run.moment.now + MAX_US;
    for (const condition of conditions) {
      while (!condition(run.moment)) {
        if (run.moment.now > end || !run.step()) throw new Error(`a lesson has timed out waiting for: ${condition}`);
      }
      run.runTo(run.moment.now); // the actions that follow at once
    }
  };
}

/** Waits for as long as a message takes between the client and a node. */
export const waitForClient: Cue = (run) => run.runTo(run.moment.now + clientLatency(run.moment));

/** The client sends a command, or this number of its next ones. Waits until they have arrived. */
export function send(to: number, what: `x = ${number}` | number): Cue {
  return (run) => {
    run.send(to, ...(typeof what === "number" ? run.nextCommands(what) : [what]));
    waitForClient(run);
  };
}

/** The client sends a read, for which the node calls `read_index`. Waits until it has arrived. */
export function read(to: number): Cue {
  return (run) => {
    run.act([sendingLine("read", to)]);
    waitForClient(run);
  };
}

/** Like {@link read}, but the node answers at once, from its own state. */
export function readLocally(to: number): Cue {
  return (run) => {
    run.act([sendingLine("show", to)]);
    waitForClient(run);
  };
}

function ofNodes(act: "start" | "crash" | "restart" | "fireTimer" | "compactLog"): (...ids: number[]) => Cue {
  return (...ids) =>
    ({ cluster }) =>
      ids.forEach((id) => cluster[act](id));
}

export const start = ofNodes("start");
export const crash = ofNodes("crash");
export const restart = ofNodes("restart");
export const timeOut = ofNodes("fireTimer");
export const takeSnapshot = ofNodes("compactLog");

export function freezeDisk(id: number, isFrozen = true): Cue {
  return ({ cluster }) => cluster.freezeDisk(id, isFrozen);
}

export function changeVoters(leader: number, from: readonly number[], to: readonly number[]): Cue {
  const joint = { voters: from.map(BigInt), newVoters: to.map(BigInt) };
  return ({ cluster }) => void cluster.proposeConfig(leader, new ClusterConfig(joint));
}

/** Cuts all links between the groups. */
export function split(...groups: readonly (readonly number[])[]): Cue {
  return ({ cluster }) => cluster.partition(...groups);
}

export const mend: Cue = ({ cluster }) => cluster.mend();

/** Loses all messages in flight that are not held. */
export const loseAll: Cue = (run) => run.act(["lose"]);

function between(run: Run, from: number, receivers: readonly number[]): Flight[] {
  return [...run.moment.flights.values()].filter((flight) => flight.from === from && receivers.includes(flight.to));
}

function ofMessages(act: "lose" | "hold" | "release"): (from: number, ...receivers: number[]) => Cue {
  return (from, ...receivers) =>
    (run) =>
      between(run, from, receivers).forEach(({ number }) => run.cluster[act](number));
}

export const lose = ofMessages("lose");
export const hold = ofMessages("hold");
export const release = ofMessages("release");

export function delay(from: number, to: number, ms: number): Cue {
  return (run) => between(run, from, [to]).forEach(({ number }) => run.cluster.delay(number, ms * 1_000));
}

/** Shortens the calls in flight to their first entries. */
export function truncate(from: number, to: number, entries: number): Cue {
  return (run) => run.act([`truncate ${entries} ${from}->${to}`]);
}
