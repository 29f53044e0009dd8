import { availableParallelism } from "node:os";
import { defineConfig } from "vitest/config";
import { coreSource } from "./core-source.js";

export default defineConfig({
  plugins: [coreSource()],
  test: {
    // The command line chooses among these.
    include: ["e2e/*.test.ts", "scripts/*.ts"],
    testTimeout: 600_000,
    hookTimeout: 180_000,
    expect: { poll: { timeout: 60_000 } },
    // A page keeps one core busy, except while it waits for a frame or a server.
    maxWorkers: Math.min(availableParallelism() + 1, 4),
    // The files share their modules, so Playwright is loaded once.
    isolate: false,
  },
});
