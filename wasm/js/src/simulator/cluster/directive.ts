/**
 * A line that begins with `#:`. It is a comment for a {@link ScriptWorld}, and sets what scripts have no verbs for: the
 * time, the settings, frozen disks, and when a delayed message arrives.
 *
 * Times are in microseconds.
 *
 * | Directive | Meaning |
 * |---|---|
 * | `#: at 152340` | play the following lines at this time. As the last line: the time at which the run was saved |
 * | `#: seed 7` | the seed of all random values |
 * | `#: latency 9000 15000`, `#: loss 50` | the range of message delays; lost messages per thousand |
 * | `#: heartbeat 50000`, `#: election 150000 300000` | the heartbeat interval; the range of election timeouts |
 * | `#: disk 3000` | the duration of a write |
 * | `#: stick 2`, `#: unstick 2` | freeze and release the disk of node 2 |
 * | `#: command 1/4 x%3D1` | the URL-encoded text of the command at this position |
 * | `#: arrive 1->2 next 50000` | the next message from 1 to 2 arrives after this time |
 * | `#: resume 1->2 next` | before `release`: the time for which this message was held does not count as travel |
 * | `#: client propose 2 x%3D1` | what the client of a page does. Only an {@link Observer} reads the words after `client` |
 */
export interface Directive {
  readonly name: string;
  readonly words: readonly string[];
  readonly numbers: readonly number[];
}

export function parseDirective(line: string): Directive | undefined {
  if (!line.startsWith("#:")) return undefined;
  const [name = "", ...words] = line.slice(2).trim().split(/ +/);
  return { name, words, numbers: words.map(Number) };
}

export function isComment(line: string): boolean {
  return line === "" || /^#(?!:)[^\n]*\s*$/.test(line);
}

/** A directive as a line: `#: at 152340`. */
export function directiveLine(name: string, ...words: readonly (string | number)[]): string {
  return `#: ${[name, ...words].join(" ")}`;
}
