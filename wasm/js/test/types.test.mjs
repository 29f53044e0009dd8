// The types, as a strict compiler sees them: with nodenext and with a bundler's resolution.
import assert from "node:assert/strict";
import { readFileSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "node:test";
import { here, installed, linkTool, run, typeRoots } from "./tools.mjs";

async function compile(resolution, files, options = {}, compiler = "typescript") {
  const project = join(here, `types/tsconfig.${resolution}.json`);
  const compilerOptions = {
    strict: true,
    noEmit: true,
    exactOptionalPropertyTypes: true,
    noUncheckedIndexedAccess: true,
    skipLibCheck: false,
    target: "es2022",
    lib: ["es2022"],
    types: [],
    moduleDetection: "force",
    module: resolution === "nodenext" ? "nodenext" : "esnext",
    moduleResolution: resolution,
    ...options,
  };
  writeFileSync(project, JSON.stringify({ compilerOptions, files }));
  return run(compiler, "tsc", "--project", project, "--pretty", "false");
}

for (const resolution of ["nodenext", "bundler"]) {
  test(`${resolution}: a program compiles in strict mode, with no library but the language's`, async () => {
    const { code, output } = await compile(resolution, ["use.ts", "service.ts"]);
    assert.equal(code, 0, output);
  });

  test(`${resolution}: a missing case does not compile`, async () => {
    const { code, output } = await compile(resolution, ["missing-case.ts"]);
    assert.notEqual(code, 0);
    assert.match(output, /'InstallSnapshot' is not assignable to parameter of type 'never'/);
  });

  test(`${resolution}: every mistake is seen`, async () => {
    const files = ["wrong.ts", "wrong-service.ts"];
    const { output } = await compile(resolution, files);
    for (const file of files) {
      const errors = output.split("\n").filter((line) => line.startsWith(`types/${file}(`));
      const lines = errors.map((line) => Number(/\d+/.exec(line)[0]));
      const source = readFileSync(join(here, "types", file), "utf8")
        .trimEnd()
        .split("\n");
      assert.deepEqual([...new Set(lines)], source.map((_, at) => at + 1).slice(2), output);
    }
  });
}

const WEB = { lib: ["es2022", "dom"] };

test("bytes and sockets fit the web's APIs", async () => {
  const { code, output } = await compile("bundler", ["bytes.ts", "sockets.ts"], { ...WEB, declaration: true });
  assert.equal(code, 0, output);
});

test("all entry points compile with the oldest TypeScript that the README names", async () => {
  const read = (...path) => readFileSync(join(...path), "utf8");
  const { version } = JSON.parse(read(process.env.RAFTBARE_JS, "node_modules/typescript-oldest/package.json"));
  assert.ok(read(installed, "README.md").includes(`TypeScript ${version.replace(/\.\d+$/, "")} or newer`));
  const { exports } = JSON.parse(read(installed, "package.json"));
  const entries = Object.values(exports).flatMap(({ types }) => (types === undefined ? [] : join(installed, types)));
  const options = { ...WEB, skipDefaultLibCheck: true, declaration: true };
  const files = ["bytes.ts", "sockets.ts", "use.ts", ...entries];
  const { code, output } = await compile("bundler", files, options, "typescript-oldest");
  assert.equal(code, 0, output);
});

test("the scripts that pack the package compile in strict mode", async () => {
  const options = { allowJs: true, checkJs: true, types: ["node"], typeRoots: [typeRoots] };
  const scripts = ["pack.mjs", "prepare.mjs"].map((name) => join(process.env.RAFTBARE_JS, "scripts", name));
  const { code, output } = await compile("nodenext", scripts, options);
  assert.equal(code, 0, output);
});

test("the examples, and the scripts of their pages, compile in strict mode", async () => {
  const dom = { lib: ["es2023", "dom", "esnext.disposable"], types: ["node"], typeRoots: [typeRoots] };
  const examples = join(installed, "examples");
  const names = readdirSync(examples).filter((name) => /\.(m?js|html)$/.test(name));
  const files = names.map((name) => {
    const text = readFileSync(join(examples, name), "utf8");
    const scripts = [...text.matchAll(/<script type="module">(.*?)<\/script>/gs)].map(([, script]) => script);
    const [file, code] = name.endsWith(".html") ? [`${name}.js`, scripts.join("")] : [name, text];
    writeFileSync(join(here, "types", file), code);
    return file;
  });
  assert.ok(files.length >= 20);
  writeFileSync(join(here, "types/script-file.d.ts"), 'declare const raftbare: typeof import("raftbare/simulator");');
  files.push("script-file.d.ts");
  ["ws", "@types"].forEach(linkTool);
  const options = { ...dom, allowJs: true, checkJs: true, noUncheckedIndexedAccess: false };
  const { code, output } = await compile("nodenext", files, options);
  assert.equal(code, 0, output);
});

test("the script of the Svelte ring compiles in strict mode, as SvelteKit checks it", async () => {
  const read = (name) => readFileSync(join(installed, "examples/ring", name), "utf8");
  writeFileSync(join(here, "types/places.js"), read("places.js"));
  writeFileSync(join(here, "types/ring.js"), /<script>(.*?)<\/script>/s.exec(read("Ring.svelte"))[1]);
  linkTool("svelte");
  const options = { ...WEB, allowJs: true, checkJs: true, skipLibCheck: true, noUncheckedSideEffectImports: false };
  const { code, output } = await compile("bundler", ["ring.js"], options);
  assert.equal(code, 0, output);
});

test("the browser drivers compile", async () => {
  const { code, output } = await run("typescript", "tsc", "--project", join(process.env.RAFTBARE_JS, "browsers"));
  assert.equal(code, 0, output);
});
