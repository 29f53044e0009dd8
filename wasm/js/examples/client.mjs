// A client of the three servers of `servers.mjs`. In a page, leave out `WebSocket`.
import { Client } from "raftbare/client";
import { WebSocket } from "ws";

const urls = [8081, 8082, 8083].map((port) => `ws://127.0.0.1:${port}`);
const list = await Client.connect(urls, { WebSocket });
list.watchStatus(({ offline }) => console.log(offline?.message ?? "online"));
await list.write("milk");
console.log(await list.read()); // [ 'milk' ]
list.close();
