import { spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { expect } from "vitest";
import { requiredEnv } from "./harness.js";

/** Starts `raftbare-kv`, in the working directory `directory`. Returns its page's URL, and a function that stops it. */
export async function startServers(directory: string, ...options: string[]): Promise<[string, () => Promise<unknown>]> {
  const child = spawn(requiredEnv("RAFTBARE_KV"), options, { cwd: directory, stdio: ["ignore", "pipe", "inherit"] });
  const ended = once(child, "exit");
  let url = "";
  for await (const line of createInterface({ input: child.stdout })) {
    url = /http:\S+#watch\S+/.exec(line)?.[0] ?? "";
    if (url !== "") break;
  }
  // Discard further output, or the server would block on a full pipe.
  child.stdout.resume();
  expect(url).toMatch(/^http:\/\/127\.0\.0\.1:\d+\/#watch=\w+$/);
  const stop = (): Promise<unknown> => {
    child.kill("SIGINT");
    return ended;
  };
  return [url, stop];
}
