// Writes the files that `wasm/js/test/released.test.mjs` reads. Copy this file among the tests of an installed package, as in
// `target/npm/consumer`, and run `node npm.mjs tests/released/VERSION/npm` there, with an absolute path.
import { Disk, Network, ended, start, stop, until, wait } from "./simulated.mjs";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { Service } from "raftbare/service";

const save = (name, content) => writeFileSync(join(process.argv[2], name), content);

/** A log in which an exception has rejected a command. */
async function writeCommands() {
  const machine = { initial: [], apply: (items, text) => [...items, text.trim()], rejectOnError: true };
  const disk = new Disk();
  const service = await ended(Service.start({ name: "list", store: disk.store(), machine }));
  for (const text of ["milk", 7, "eggs", "rice", "tea"]) await ended(Promise.allSettled([service.write(text)]));
  save("reject-on-error.txt", `${JSON.stringify(service.state)}\n`);
  await stop([service]);
  save("reject-on-error.json.gz", gzipSync(JSON.stringify([...disk.rows].map(([key, row]) => [key, [...row]]))));
}

/** The first checksum that one of three nodes sends after a write. */
async function writeChecksum() {
  const [CLUSTER_AT, KIND_AT, CHECKSUM] = [17, 25, 20];
  const [network, packets] = [new Network(), []];
  const transport = (from) => {
    const { send, listen } = network.transport(from);
    const record = (to, bytes) => {
      if (bytes[KIND_AT] === CHECKSUM) packets.push({ from, to, bytes });
      send(to, bytes);
    };
    return { send: record, listen };
  };
  const machine = { initial: {}, apply: (_, items, { index }) => ({ items, index }) };
  const { services } = await start({ machine, network: { transport } });
  // The nodes register first, so that the write is the last entry.
  await ended(wait(2_000));
  const state = await ended(services[0].write([{ name: 'a "{tea}", né', count: 1.5 }, null, [true]]));
  packets.length = 0;
  await until(() => packets.length > 0);
  const [{ from, to, bytes }] = packets;
  const cluster = Number(Buffer.from(bytes).readBigUInt64LE(CLUSTER_AT));
  save("checksum.bin", bytes);
  save("checksum.txt", `${JSON.stringify({ from, to, cluster, state })}\n`);
  await stop(services);
}

await writeCommands();
await writeChecksum();
