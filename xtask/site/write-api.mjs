// Writes the API of the npm package with TypeDoc: node xtask/site/write-api.mjs DIRECTORY, at the top of the repository.
import { fail } from "node:assert";
import { readFileSync } from "node:fs";
import { Application, Converter } from "typedoc";

const directory = process.argv[2] ?? fail("usage: node xtask/site/write-api.mjs DIRECTORY");
/** @type {{ version: string, exports: Record<string, { types?: string }> }} */
const manifest = JSON.parse(readFileSync("package.json", "utf8"));

/**
 * The name under which users import each source file. Entry points with the same types differ only in how they load
 * the WebAssembly module, so the first stands for all.
 * @type {Map<string, string>}
 */
const importNames = new Map();
for (const [path, { types }] of Object.entries(manifest.exports)) {
  const source = types?.slice("./dist/".length, -".d.ts".length);
  if (source !== undefined && !importNames.has(source)) importNames.set(source, `raftbare${path.slice(1)}`);
}

const typedoc = await Application.bootstrap({
  name: `raftbare ${manifest.version} for JavaScript`,
  entryPoints: [...importNames.keys()].map((source) => `wasm/js/src/${source}.ts`),
  tsconfig: "wasm/js/tsconfig.json",
  readme: "none",
  excludeInternal: true,
  excludeExternals: true,
  disableSources: true,
  githubPages: false,
  // Packing has checked the types, with the package's own compiler.
  skipErrorChecking: true,
  // The package deliberately exports only the types that applications name.
  validation: { notExported: false },
});
typedoc.converter.on(Converter.EVENT_RESOLVE_BEGIN, ({ project }) => {
  for (const entry of project.children ?? []) {
    entry.name = importNames.get(entry.name) ?? fail(`package.json does not export ${entry.name}`);
  }
});
const project = (await typedoc.convert()) ?? fail("TypeDoc cannot read the package");
typedoc.validate(project);
await typedoc.generateDocs(project, directory);
if (typedoc.logger.hasErrors() || typedoc.logger.hasWarnings()) {
  console.error("TypeDoc reports the problems above: correct the comments in wasm/js/src");
  process.exitCode = 1;
}
