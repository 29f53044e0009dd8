import { readFileSync } from "node:fs";
import { Cluster } from "../src/cluster.js";
import { type Page, pages } from "../src/uf2.js";

/** The options of a test that only `cargo xtask test --long` runs. */
export const LONG = { skip: process.env.RAFTBARE_LONG === undefined && "slow: set RAFTBARE_LONG=1" };

/** The unchanged UF2 file that a user installs: by default, the settings firmware. */
export function image(variable = "RAFTBARE_UF2"): Page[] {
  return pages(readFileSync(imageFile(variable)));
}

export function imageFile(variable = "RAFTBARE_UF2"): string {
  const path = process.env[variable];
  if (path === undefined) throw new Error(`${variable} must name the firmware: \`cargo xtask pico\` sets it`);
  return path;
}

/** A cluster of `count` boards with new firmware and formatted stores. */
export function bootstrapped(count: number, seed: number): Cluster {
  const cluster = new Cluster(image(), count, seed);
  cluster.found();
  return cluster;
}
