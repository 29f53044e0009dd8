// A follower catches up within the default limits of the decoders, with the code that the documentation shows.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import test from "node:test";
import { Node, decodeEntries, decodeEnvelope, encodeEntries, encodeEnvelope } from "raftbare";
import { cluster, installed, snippets, tool } from "./tools.mjs";

const declarations = readFileSync(join(installed, "dist/codec.d.ts"), "utf8").replace(/^ \* ?/gm, "");
const SHOWN = { guide: snippets("js"), TSDoc: declarations.split(/```(?:ts)?/) };

/** Returns the function `encode` of these code blocks. */
async function encoderIn(blocks) {
  const block = blocks.find((code) => code.includes("function encode("));
  const { code } = await (await tool("esbuild")).transform(block.replace("export ", ""), { loader: "ts" });
  return new Function("encodeEnvelope", `${code}; return encode`)(encodeEnvelope);
}

for (const [place, blocks] of Object.entries(SHOWN)) {
  for (const { count, size, limits } of [
    { count: 400, size: 200 },
    { count: 20, size: 30_000 },
    { count: 3, size: 100_000, limits: { bytes: 101_000 } },
  ]) {
    test(`${place}: a follower that has missed ${count} commands of ${size} bytes catches up`, async () => {
      const encode = await encoderIn(blocks);
      const { nodes, leader, run } = cluster(Node);
      const follower = nodes.get(3n);
      nodes.delete(3n);
      const positions = Array.from({ length: count }, () => leader.proposeCommand());
      run();

      const payloadAt = ({ index }) => new Uint8Array(size).fill(Number(index));
      const received = [];
      const deliver = (from, to) => {
        for (const action of from.drainActions()) {
          if (action.message === undefined) continue;
          const { message, payloads } = decodeEnvelope(encode(action.message, payloadAt), limits);
          received.push(...payloads);
          to.handleMessage(message);
        }
      };
      leader.heartbeat();
      for (let round = 0; round < 20; round += 1) {
        deliver(leader, follower);
        deliver(follower, leader);
      }
      assert.equal(follower.commitIndex, positions.at(-1).index);
      assert.deepEqual(received, positions.map(payloadAt));
    });
  }
}

test("an error about a limit names the limit and the remedy", () => {
  const bytes = encodeEntries(cluster(Node).leader.log.entries);
  for (const name of ["bytes", "entries", "termsAndConfigs", "members"]) {
    const remedy = name === "members" ? "second argument$" : "second argument.*entries.truncate";
    const message = new RegExp(`limits.${name} is 1. Raise it .*${remedy}`);
    assert.throws(() => decodeEntries(bytes, { [name]: 1 }), { name: "DecodeError", message });
  }
});
