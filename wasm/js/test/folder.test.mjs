// `folder` after power failures and failed syncs, and on machines with other users.
import assert from "node:assert/strict";
import { existsSync, fstatSync, mkdtempSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { open } from "node:fs/promises";
import { join } from "node:path";
import test from "node:test";
import { folder } from "raftbare/service/node";
import { here } from "./tools.mjs";

const newPath = () => join(mkdtempSync(join(here, "folder-")), "node");
const row = (key) => new Map([[key, Uint8Array.of(key)]]);
const errorOf = (code) => Object.assign(new Error(code), { code });
const probe = await open(new URL(import.meta.url));
const fileHandles = Object.getPrototypeOf(probe);
await probe.close();

test("changes whose fsync has failed are written again at the next start", async (t) => {
  const path = newPath();
  const store = folder(path);
  await store.open();
  await store.write(row(1));
  const { size } = statSync(join(path, "rows"));
  t.mock.method(fileHandles, "datasync", () => Promise.reject(errorOf("ENOSPC")), { times: 1 });
  await assert.rejects(store.write(row(2)), { code: "ENOSPC" });
  await store.close();
  const { mock } = t.mock.method(fileHandles, "write");
  assert.deepEqual(await store.open(), new Map([...row(1), ...row(2)]));
  assert.deepEqual(
    mock.calls.map(({ arguments: [, , length, at] }) => ({ length, at })),
    [{ length: size, at: size }],
  );
  await store.close();
});

for (const isCompacted of [false, true]) {
  test(`a smaller write can follow one that has filled the disk${isCompacted ? ", after a compaction" : ""}`, async (t) => {
    const path = newPath();
    const store = folder(path);
    await store.open();
    if (isCompacted) {
      writeFileSync(join(path, "rows.new"), "the rest of an interrupted compaction");
      await store.write(new Map([[1, new Uint8Array(2_000_000)]]));
    }
    await store.write(row(1));
    assert.ok(statSync(join(path, "rows")).size < 1_000);
    const writeHalf = async function (bytes) {
      await this.write(bytes.subarray(0, bytes.length / 2));
      throw errorOf("ENOSPC");
    };
    t.mock.method(fileHandles, "writeFile", writeHalf, { times: 1 });
    await assert.rejects(store.write(new Map([[2, new Uint8Array(1_000).fill(2)]])), { code: "ENOSPC" });
    await store.write(row(3));
    await store.close();
    assert.deepEqual(await store.open(), new Map([...row(1), ...row(3)]));
    await store.close();
  });
}

test("a compaction that fills the disk fails no write, and leaves no file", async (t) => {
  const path = newPath();
  const store = folder(path);
  await store.open();
  await store.write(new Map([[1, new Uint8Array(2_000_000)]]));
  const { mock } = t.mock.method(fileHandles, "writeFile");
  mock.mockImplementationOnce(() => Promise.reject(errorOf("ENOSPC")), 1);
  await store.write(row(1));
  assert.deepEqual([mock.callCount(), existsSync(join(path, "rows.new"))], [2, false]);
  await store.write(new Map([[2, new Uint8Array(1_100_000)]]));
  await store.write(row(2));
  assert.ok(statSync(join(path, "rows")).size < 1_000);
  await store.close();
  writeFileSync(join(path, "rows.new"), "the rest of an interrupted compaction");
  assert.deepEqual(await store.open(), new Map([...row(1), ...row(2)]));
  assert.equal(existsSync(join(path, "rows.new")), false);
  await store.close();
});

if (process.platform !== "win32") {
  test("a new folder is private, and its name is synced if the file system can do that", async (t) => {
    const synced = [];
    t.mock.method(fileHandles, "sync", async function () {
      const stat = fstatSync(this.fd);
      synced.push(stat.ino);
      if (stat.isDirectory()) throw errorOf("EINVAL");
    });
    const path = newPath();
    const store = folder(path);
    await store.open();
    await store.close();
    assert.ok(synced.includes(statSync(join(path, "..")).ino));
    for (const made of [path, join(path, "rows")]) assert.equal(statSync(made).mode & 0o077, 0);
  });
}

if (process.platform === "linux") {
  test("the PID file of an older version does not count once another process has its PID", async () => {
    const path = newPath();
    const [store, lock] = [folder(path), join(path, "lock")];
    await store.open();
    const [, id, boot, start] = readFileSync(lock, "utf8").split(" ");
    await store.close();
    for (const birth of [`${boot} ${start}1`, "earlier-boot "]) {
      writeFileSync(lock, `${process.ppid} ${id} ${birth}`);
      await store.open();
      await store.close();
    }
    // Older versions write only the number, and can still be running.
    writeFileSync(lock, `${process.ppid} ${id}`);
    await assert.rejects(store.open(), /delete the file/);
  });
}
