import { spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { expect } from "vitest";
import { variable } from "./tools.js";

/** Starts `raftbare-kv`, with temporary files in a folder. Returns the address of its page, and a function that stops it. */
export async function startServers(folder: string, ...options: string[]): Promise<[string, () => Promise<unknown>]> {
  const env = { ...process.env, TMPDIR: folder };
  const child = spawn(variable("RAFTBARE_KV"), options, { env, stdio: ["ignore", "pipe", "inherit"] });
  const ended = once(child, "exit");
  let found = "";
  for await (const line of createInterface({ input: child.stdout })) {
    found = /http:\S+#watch\S+/.exec(line)?.[0] ?? "";
    if (found !== "") break;
  }
  // It must not stop at a full pipe.
  child.stdout.resume();
  expect(found).toMatch(/^http:\/\/127\.0\.0\.1:\d+\/#watch=\w+$/);
  const stop = (): Promise<unknown> => {
    child.kill("SIGINT");
    return ended;
  };
  return [found, stop];
}
