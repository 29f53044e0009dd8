import { Cluster } from "raftbare/simulator";

/** @type {import("raftbare/simulator").Observer<{ time: number, node: number, role: string }[]>} */
const roleChanges = {
  initial: [],
  // Return a new value, and leave the old one as it is: a rewind goes back to it.
  next: (changes, { events }) => changes.concat(events.filter((event) => event.type === "changedRole")),
};
const cluster = new Cluster({ nodes: 5, seed: 7 }, roleChanges).runUntil(1_000_000);
for (const { time, node, role } of cluster.observed) console.log(`${time}: node ${node} becomes ${role}`);
