import { Service, memory } from "raftbare/service";

const store = memory();
const old = await Service.start({
  name: "list",
  store,
  /** @type {import("raftbare/service").Machine<string[], string>} */
  machine: { initial: [], apply: (items, text) => [...items, text] },
});
await old.write("milk");
await old.stop();

/** @type {import("raftbare/service").Machine<{ text: string, done: boolean }[], string, any[]>} */
const machine = {
  version: 2, // Version 1 had a list of strings.
  initial: [],
  load: (items, version) => (version < 2 ? items.map((text) => ({ text, done: false })) : items),
  apply: (items, text) => [...items, { text, done: false }],
};

const list = await Service.start({ name: "list", store, machine });
console.log(JSON.stringify(await list.write("eggs")));
await list.stop();
