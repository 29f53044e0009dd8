import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { Plugin } from "vite";
import type { Excerpt } from "./src/lessons/lesson.js";

const PREFIX = "core:";

/**
 * Provides functions of the core as modules: `import vote from "core:node/follower.rs/handle_request_vote_call"`. The
 * page shows the compiled source; if a function no longer exists, the build fails.
 */
export function coreSource(): Plugin {
  const directory = join(process.env.RAFTBARE_ROOT ?? "../..", "core/src");
  return {
    name: "core-source",
    resolveId: (id) => (id.startsWith(PREFIX) ? `\0${id}` : undefined),
    load(id) {
      if (!id.startsWith(`\0${PREFIX}`)) return undefined;
      const path = id.slice(PREFIX.length + 1);
      const file = path.slice(0, path.lastIndexOf("/"));
      const name = path.slice(path.lastIndexOf("/") + 1);
      const source = join(directory, file);
      this.addWatchFile(source);
      const excerpt = excerptOf(readFileSync(source, "utf8"), name, `core/src/${file}`);
      return `export default ${JSON.stringify(excerpt)}`;
    },
  };
}

/** The function of this name with its comment, as rustfmt has laid it out. Throws unless there is exactly one. */
export function excerptOf(source: string, name: string, file: string): Excerpt {
  const lines = source.split(/\r?\n/);
  const head = new RegExp(`^ *(pub(\\([a-z]+\\))? )?(const )?fn ${name}[(<]`);
  const matches = lines.flatMap((line, at) => (head.test(line) ? [at] : []));
  const [signature] = matches;
  if (signature === undefined || matches.length > 1) throw new Error(`${file} has ${matches.length} functions ${name}`);
  const indent = /^ */.exec(lines[signature]!)![0];
  let start = signature;
  while (start > 0 && lines[start - 1]!.startsWith(indent) && /^ *(\/\/\/|#\[)/.test(lines[start - 1]!)) start -= 1;
  const end = lines.indexOf(`${indent}}`, signature);
  if (end < 0) throw new Error(`${file}: ${name} has no end`);
  const all = lines
    .slice(start, end + 1)
    .map((text, at) => ({ number: start + at + 1, text: text.slice(indent.length) }));
  return { file, name, lines: withoutExamples(all) };
}

/** Removes the code examples from a doc comment, which would distract from the function. */
function withoutExamples(lines: Excerpt["lines"]): Excerpt["lines"] {
  let isExample = false;
  const kept = lines.filter(({ text }) => {
    const isFence = text.startsWith("/// ```");
    const isDropped = isExample || isFence;
    if (isFence) isExample = !isExample;
    return !isDropped;
  });
  return kept.filter(({ text }, at) => text !== "///" || kept[at + 1]?.text.startsWith("///"));
}
