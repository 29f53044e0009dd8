// A store belongs to the service of one name.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdtempSync } from "node:fs";
import { join } from "node:path";
import test from "node:test";
import { Service } from "raftbare/service";
import { folder } from "raftbare/service/node";
import { releasedRows } from "./released.mjs";
import { list } from "./sockets.mjs";
import { here, installed } from "./tools.mjs";

const OTHER_NAME = /belongs to the service "list": give "shopping" a store of its own. To rename.*"Data directories"/;
const newPath = () => mkdtempSync(join(here, "folder-"));

async function write(name, store, item) {
  const service = await Service.start({ name, store, machine: list });
  return service.write(item).finally(() => service.stop());
}

test("a service of another name is refused, until the store is renamed as the guide says", async () => {
  const path = newPath();
  const store = folder(path);
  await write("list", store, "milk");
  await assert.rejects(write("shopping", store, "eggs"), OTHER_NAME);
  execFileSync(process.execPath, [join(installed, "examples/rename.mjs"), path, "shopping"]);
  assert.deepEqual(await write("shopping", store, "eggs"), ["milk", "eggs"]);
  await assert.rejects(write("list", store, "tea"), /belongs to the service "shopping"/);
});

test("the store of an earlier release gets the name of its next start", async () => {
  const store = folder(newPath());
  await store.open();
  await store.write(releasedRows("0.1.6", "replay"));
  await store.close();
  assert.deepEqual(await write("list", store, "tea"), ["milk", "eggs", "tea"]);
  await assert.rejects(write("shopping", store, "eggs"), OTHER_NAME);
});
