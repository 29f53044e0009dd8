// A service leaves its arguments alone, and works among the reactive data of frameworks.
import { Network, ended, list, stop } from "./simulated.mjs";
import assert from "node:assert/strict";
import test from "node:test";
import { Service, memory } from "raftbare/service";
import { tool } from "./tools.mjs";

const { reactive, ref } = await tool("vue");
const { proxy: svelteState } = await tool("svelte/internal/client");

for (const [kind, options] of [
  ["name", { name: "list" }],
  ["firstNodes", { id: 1, firstNodes: [1], transport: new Network().transport(1) }],
]) {
  const open = async (t, initial = []) => {
    const service = await ended(Service.start({ ...options, store: memory(), machine: { ...list, initial } }));
    t.after(() => stop([service]));
    return service;
  };

  for (const wrap of [structuredClone, reactive, svelteState]) {
    test(`${kind}: the caller can change a command and \`initial\` from ${wrap.name}() afterwards`, async (t) => {
      const [initial, form] = [wrap([]), wrap({ text: "milk", tags: ["cold"] })];
      const written = (await open(t, initial)).write(form);
      form.text = "";
      form.tags.push("late");
      initial.push("late");
      assert.deepEqual(await ended(written), [{ text: "milk", tags: ["cold"] }]);
    });
  }

  test(`${kind}: a frozen command is checked to its last part`, async (t) => {
    const service = await open(t);
    for (const value of [new Date(0), new Map(), Number.NaN, undefined, 1n, () => {}]) {
      const command = Object.freeze({ all: Object.freeze([value]) });
      await assert.rejects(ended(service.write(command)), { code: "invalid", message: /the command\.all\[0\] is/ });
    }
    const odd = '{"__proto__":{"a":1}}';
    assert.equal(JSON.stringify(await ended(service.write(JSON.parse(odd)))), `[${odd}]`);
  });

  test(`${kind}: a service works inside Vue's ref, and \`subscribe\` works on its own`, async (t) => {
    const { value: service } = ref(await open(t));
    const { subscribe } = service;
    const seen = [];
    subscribe((items) => seen.push(items));
    await ended(service.write("milk"));
    assert.deepEqual(seen.at(-1), ["milk"]);
  });
}
