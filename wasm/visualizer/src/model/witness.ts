import { LogPosition, type ServerState } from "raftbare/simulator";
import { positionFor } from "../engine/witness.js";
import { currentConfig } from "./membership.js";

/** What a witness currently does for the cluster. */
export interface WitnessStatus {
  readonly kind: "idle" | "ready" | "stands-in" | "waits" | "unreachable";
  readonly text: string;
}

/** Returns whether messages over a link are lost. */
type IsCut = (from: number, to: number) => boolean;

/** The status of each witness that is a voter. */
export function witnessStatuses(all: readonly ServerState[], isCut: IsCut): WitnessStatus[] {
  const config = currentConfig(all);
  const ids = [...(config?.voters ?? []), ...(config?.newVoters ?? [])];
  const voters = all.filter(({ id }) => ids.includes(id));
  return voters.filter(({ isWitness }) => isWitness).map((witness) => statusOf(witness, voters, isCut));
}

function statusOf(witness: ServerState, voters: readonly ServerState[], isCut: IsCut): WitnessStatus {
  const name = `Witness ${witness.id}`;
  const servers = voters.filter(({ isWitness }) => !isWitness);
  const isReachable = ({ id, node }: ServerState): boolean =>
    node !== undefined && !isCut(Number(id), Number(witness.id)) && !isCut(Number(witness.id), Number(id));
  const reachable = servers.filter(isReachable);
  const unreachable = servers.filter((server) => !isReachable(server));
  const { alone } = witness;
  const position = (witness.node ?? witness.disk).log.lastPosition;
  const isItsLeader = ({ node }: ServerState): boolean => node?.role === "leader" && node.currentTerm === position.term;
  if (witness.node === undefined || (reachable.length === 0 && servers.some(({ node }) => node !== undefined))) {
    const how = witness.node === undefined ? "down" : "cut off";
    const result =
      alone !== undefined && servers.some(isItsLeader)
        ? `it has let ${alone} commit alone, but the next election needs a majority without it`
        : "the servers need a majority without it";
    return { kind: "unreachable", text: `${name} is ${how}: ${result}.` };
  }
  const lacks = (server: ServerState): boolean => {
    const needed = positionFor({ lastPosition: position, alone }, server.id);
    // The events of a running witness can overtake those of its leader.
    return !isItsLeader(server) && LogPosition.compare((server.node ?? server.disk).log.lastPosition, needed) < 0;
  };
  const behind = servers.filter(lacks);
  const ahead = servers.filter((server) => !lacks(server));
  const isMajority = (some: readonly ServerState[]): boolean => 2 * some.length > voters.length;
  if (reachable.length > 0 && reachable.every(lacks) && !isMajority(reachable)) {
    // The recording of a killed server can lack its last entries.
    const awaited = names(ahead.length > 0 ? ahead : unreachable, "or") || "another server";
    const why =
      alone === undefined || reachable.some(({ id }) => id === alone)
        ? `witness ${witness.id} votes only for a server that has entry ${position.index} of term ${position.term}`
        : `witness ${witness.id} has let ${alone} commit alone, and does not know where the log of ${alone} ends`;
    return { kind: "waits", text: `Server ${names(reachable, "and")} must wait for ${awaited}: ${why}.` };
  }
  if (behind.length > 0 && ahead.length > 0 && !isMajority(ahead)) {
    const risk =
      alone === undefined
        ? `the newest entries are only on the disk of ${names(ahead, "and")}`
        : `it has let ${alone} commit alone, and would not vote for ${names(behind, "or")}`;
    return { kind: "stands-in", text: `${name} stands in for ${names(behind, "and")}: ${risk}.` };
  }
  return isMajority(reachable)
    ? { kind: "idle", text: `${name} is idle: it stores no new position while the servers keep up.` }
    : { kind: "ready", text: `${name} can stand in for ${names(unreachable, "or") || "a server"}.` };
}

function names(servers: readonly ServerState[], word: "and" | "or"): string {
  return servers.map(({ id }) => id).join(` ${word} `);
}
