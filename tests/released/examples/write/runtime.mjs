// Writes the files that `xtask/src/compat/released/runtime.rs` reads, with the binary of the runtime tutorial:
// `node runtime.mjs bin/counter tests/released/VERSION/runtime`, with absolute paths.
import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";

const [counter, target] = process.argv.slice(2);
const cwd = mkdtempSync(join(tmpdir(), "runtime-"));
const [LEADER_PORT, FOLLOWER_PORT] = [7101, 7103];
/** At this count, the store has a snapshot and entries after it. */
const COUNT = 14;

const start = (...args) => spawn(counter, args, { cwd, stdio: ["ignore", "pipe", "inherit"] });
const kill = (node) => node.kill("SIGKILL") && once(node, "exit");

async function outputUpToCount(node) {
  let output = "";
  for await (const line of createInterface(node.stdout)) {
    output += `${line}\n`;
    if (line.endsWith(`: ${COUNT}`)) return output;
  }
  throw new Error(`the node has exited after printing:\n${output}`);
}

// Node 3 is killed, and misses the leader's next datagram.
const nodes = ["1", "2", "3"].map((id) => start(id, "--new"));
await outputUpToCount(nodes[2]);
await kill(nodes[2]);
const follower = createSocket("udp4").bind(FOLLOWER_PORT, "127.0.0.1");
const [request, sender] = await once(follower, "message");
follower.close();
await Promise.all(nodes.slice(0, 2).map(kill));
assert.equal(sender.port, LEADER_PORT, "node 1 is not the leader: run this script again");
execFileSync("tar", ["-czf", join(target, "follower.tar.gz"), "node-3.redb"], { cwd });

// It restarts alone, and gets that datagram.
const leader = createSocket("udp4").bind(LEADER_PORT, "127.0.0.1");
const restarted = start("3");
const resend = setInterval(() => leader.send(request, FOLLOWER_PORT, "127.0.0.1"), 10);
const [[response], output] = await Promise.all([once(leader, "message"), outputUpToCount(restarted)]);
clearInterval(resend);
leader.close();
await kill(restarted);
rmSync(cwd, { recursive: true });

writeFileSync(join(target, "follower.request.bin"), request);
writeFileSync(join(target, "follower.response.bin"), response);
writeFileSync(join(target, "follower.txt"), output);
