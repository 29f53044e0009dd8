import { readFileSync } from "node:fs";
import { Cluster } from "../src/cluster.js";
import { type Page, pages } from "../src/uf2.js";

/** The very file that a user drops on the drive of a board: the firmware with the table of settings, or another one. */
export function image(variable = "RAFTBARE_UF2"): Page[] {
  return pages(readFileSync(imageFile(variable)));
}

export function imageFile(variable = "RAFTBARE_UF2"): string {
  const path = process.env[variable];
  if (path === undefined) throw new Error(`${variable} must name the firmware: \`cargo xtask pico\` sets it`);
  return path;
}

/** A cluster of `count` boards with new firmware and formatted stores. */
export function founded(count: number, seed: number): Cluster {
  const cluster = new Cluster(image(), count, seed);
  cluster.found();
  return cluster;
}
