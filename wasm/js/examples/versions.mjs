import { Service, broadcastChannel, memory } from "raftbare/service";

/** @type {import("raftbare/service").Machine<string[], { add: string } | { clear: true }>} */
const machine = {
  version: 2,
  needsVersion: (command) => ("clear" in command ? 2 : 1),
  initial: [],
  apply(items, command, { version }) {
    if ("clear" in command) return []; // new in version 2
    return [...items, version >= 2 ? command.add.trim() : command.add]; // a fix in version 2
  },
};

const list = await Service.start({
  id: 1,
  firstNodes: [1],
  store: memory(),
  transport: broadcastChannel("list"),
  machine,
});
const items = await list.write({ add: " milk " });
console.log(`version ${list.status.version}: ${JSON.stringify(items)}`);
await list.stop();
