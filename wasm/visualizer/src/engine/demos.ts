import type { Run } from "./run.js";

/** Exceeds the spread of the default latencies, so that a delayed request always arrives second. */
const DELAY_US = 12_000;

/**
 * Splits the vote: the leader stops, two followers time out at the same moment, and each reaches a different voter
 * first. No candidate gets a majority, and the timers decide who retries first.
 */
export function splitVote(run: Run): void {
  const running = [...run.moment.outline].filter(([, node]) => node !== undefined);
  const stopped = running.find(([, node]) => node?.role === "leader") ?? running.at(-1);
  if (stopped !== undefined && running.length > 2) run.cluster.crash(stopped[0]);
  run.act(["lose"]);
  const up = [...run.moment.outline].filter(([, node]) => node !== undefined).map(([id]) => id);
  const [first, second, ...others] = up;
  if (first === undefined || second === undefined) return;
  for (const id of up) run.drainActions(id);
  run.act([`timeout ${first}`, `timeout ${second}`]);
  for (const id of [first, second]) run.drainActions(id);
  const favourite = new Map(others.map((id, at) => [id, at % 2 === 0 ? first : second]));
  for (const flight of [...run.moment.flights.values()]) {
    const isFirst = favourite.get(flight.to) === flight.from;
    if (favourite.has(flight.to) && !isFirst) run.cluster.delay(flight.number, DELAY_US);
  }
}

/**
 * Produces two leaders in one term: the only voter that hears both candidates votes for the first, loses that vote in a
 * crash, and votes for the second. Needs a cluster of three with a leader.
 */
export function forgetVote(run: Run): void {
  const all = [...run.moment.outline];
  const leader = all.find(([, node]) => node?.role === "leader")?.[0];
  const [rival, voter] = all.map(([id]) => id).filter((id) => id !== leader);
  if (leader === undefined || rival === undefined || voter === undefined) return;
  const timeout = (id: number): void => {
    run.act([`timeout ${id}`]);
    run.drainActions(id);
  };
  run.act(["flaw * VoteNotStored", `cut ${rival}<->${leader}`, `crash ${leader}`, `restart ${leader}`, "lose"]);
  run.drainActions(leader);
  timeout(rival);
  timeout(leader);
  // The voter restarts with its vote of the old term, which was for the old leader. So that node's request comes last.
  for (const id of [rival, leader]) {
    run.act([`deliver ${id}->${voter} next`]);
    run.drainActions(voter);
    run.act([`crash ${voter}`, `restart ${voter}`, `deliver ${voter}->${id} next`]);
    run.drainActions(voter);
  }
}
