// Gives the store of a stopped service another name: node rename.mjs DIRECTORY NAME
import { folder } from "raftbare/service/node";

const [path, name] = process.argv.slice(2);
if (!path || !name) throw new Error("usage: node rename.mjs DIRECTORY NAME");

/** The row with the cluster and the name. */
const KEY = -4;
const store = folder(path);
try {
  const row = (await store.open()).get(KEY);
  if (row === undefined) throw new Error(`${path} is not the store of a service with a name`);
  const [format, cluster] = JSON.parse(new TextDecoder().decode(row));
  await store.write(new Map([[KEY, new TextEncoder().encode(JSON.stringify([format, { ...cluster, name }]))]]));
} finally {
  await store.close();
}
