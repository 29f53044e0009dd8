// Writes the stores of members with a record of their state. Run it like `npm.mjs`.
import { Disk, ended, ids, list, start, startMember, stop, until, wait } from "./simulated.mjs";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { Service } from "raftbare/service";

const RECORD_KEY = -1_002;

function saveRows(name, disk) {
  const json = JSON.stringify([...disk.rows].map(([key, row]) => [key, [...row]]));
  writeFileSync(join(process.argv[2], `${name}.json.gz`), gzipSync(json));
}

/** Node 1 of three after two writes, and after its peers have lost a third write and elected a leader. */
async function writeRecordAndSeal() {
  const disks = ids.map(() => new Disk());
  const run = async (nodes, work) => {
    const { services } = await start({ nodes, stores: disks.map((disk) => disk.store()) });
    await work(services[0]);
    await ended(wait(2_000));
    await stop(services);
  };
  for (const text of ["milk", "thé"]) await run(ids, (service) => ended(service.write(text)));
  saveRows("record", disks[0]);

  const older = new Map(disks[1].rows);
  await run([1, 2], (service) => ended(service.write("only here")));
  disks[1].rows = older;
  // The first leader can have the term of the lost write. The second has a later one.
  await run([2, 3], (service) => ended(service.read()));
  await run([2, 3], (service) => ended(service.write("eggs")));
  await run(ids, (service) => until(() => service.status.isLastCopy));
  saveRows("sealed", disks[0]);
}

/** The only member of the service "list" has continued from its record because `apply` has changed, and has no snapshot yet. */
async function writeReplacedLog() {
  const disk = new Disk();
  const first = await startMember({ store: disk.store(), machine: list });
  for (const text of ["milk", "thé"]) await ended(first.write(text));
  await stop([first]);
  const machine = { ...list, apply: (items, text) => [...items, text.toUpperCase()] };
  const transport = { send() {}, listen: () => () => {} };
  const second = Service.start({ name: "list", store: disk.store(), transport, machine });
  await until(() => JSON.parse(new TextDecoder().decode(disk.rows.get(RECORD_KEY))).replacesLog);
  saveRows("replaces-log", disk);
  await stop([await ended(second)]);
}

/** A standalone service is killed after a burst. Its state is large, so only its log has those commands. */
async function writeBurst(name, earlier) {
  const disk = new Disk();
  const machine = { ...list, initial: ["x".repeat(200_000)] };
  const service = await ended(Service.start({ name: "list", store: disk.store(), machine }));
  for (const text of earlier) await ended(service.write(text));
  await ended(Promise.all(["milk", "thé"].map(service.write, service)));
  saveRows(name, disk);
  await stop([service]);
}

await writeBurst("burst", []);
await writeBurst("fingerprint", ["eggs"]);
await writeRecordAndSeal();
await writeReplacedLog();
