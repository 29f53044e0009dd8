// The README and the guides show the programs of `examples/` unchanged, and these run.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readFileSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "node:test";
import { documentation, here, snippets } from "./tools.mjs";

const folder = join(process.env.RAFTBARE_JS, "examples");
const files = readdirSync(folder, { withFileTypes: true }).filter((entry) => entry.isFile() && entry.name[0] !== ".");
const examples = files.map(({ name }) => ({ name, text: readFileSync(join(folder, name), "utf8") }));

test("every code block of the pages is a file in examples, or a part of one", () => {
  const pages = snippets("html").filter((code) => !code.includes("./main.js")); // That one loads the reader's own program.
  const shown = [...snippets("js"), ...pages];
  assert.ok(shown.length > 10);
  assert.deepEqual(
    shown.filter((code) => !examples.some(({ text }) => text.includes(code))),
    [],
  );
});

test("the pages show or link to every example", () => {
  const [pages, shown] = [documentation(), snippets("js")];
  const isNamed = ({ name, text }) => pages.includes(`examples/${name})`) || shown.some((code) => text.includes(code));
  assert.deepEqual(
    examples.filter((example) => !isNamed(example)).map(({ name }) => name),
    [],
  );
});

/** Runs a program as a user has it, and returns the lines that it prints. */
function run(name) {
  writeFileSync(join(here, name), readFileSync(join(folder, name)));
  return execFileSync(process.execPath, [name], { cwd: here, encoding: "utf8" }).trimEnd().split("\n");
}

test("the first program elects a leader and commits a command", () => {
  assert.deepEqual(run("three-nodes.mjs"), ["leader committed"]);
});

test("the program of the project's README commits a command", () => {
  const [, code] = readFileSync(join(process.env.RAFTBARE_ROOT, "README.md"), "utf8").match(/^```js\n(.*?)^```$/ms);
  const output = execFileSync(process.execPath, ["--input-type=module"], { cwd: here, encoding: "utf8", input: code });
  assert.match(output, /appendLogEntries\n(.*\n)*committed\n$/);
});

test("a new cluster begins in the version of its program", () => {
  assert.deepEqual(run("versions.mjs"), ['version 2: ["milk"]']);
});

test("the guide's `load` converts an old state", () => {
  assert.deepEqual(run("conversion.mjs"), ['[{"text":"milk","done":false},{"text":"eggs","done":false}]']);
});

test("a snapshot shortens the log, and a new node begins with it", () => {
  assert.deepEqual(run("snapshots.mjs"), ["ready 42", "{1,2,4} 42"]);
});

test("the program about the simulator finds the mistake that it makes", () => {
  const lines = run("simulator.mjs");
  assert.equal(lines[0], "no guarantee is broken");
  assert.ok(lines.includes("expect 1 leader"));
  assert.equal(lines.at(-1), "Persist before send");
});

test("the program with a clock has another leader after a crash, and keeps its command", () => {
  const [first, ...nodes] = run("cluster.mjs");
  assert.deepEqual([first, nodes[1]], ["2", "2 down x = 1"]);
  const roles = ["down", "follower", "follower", "follower", "leader"];
  assert.deepEqual(
    nodes.map((line) => line.slice(2)).sort(),
    roles.map((role) => `${role} x = 1`),
  );
});

test("the guide's observer collects the changes of roles", () => {
  assert.match(run("timeline.mjs").join("\n"), /^\d+: node 2 becomes candidate\n.*: node 2 becomes leader$/ms);
});
