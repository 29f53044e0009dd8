// npm runs this in its own clone when it installs the repository's git URL, and then packs the top of that clone.
import { spawnSync } from "node:child_process";
import { cpSync, readdirSync } from "node:fs";
import { join, resolve } from "node:path";
import { fileURLToPath } from "node:url";

const root = fileURLToPath(new URL("../../..", import.meta.url));
// Cargo's configuration could name another directory, but the variable wins.
const target = resolve(root, process.env.CARGO_TARGET_DIR ?? "target");
const env = { ...process.env, CARGO_TARGET_DIR: target };

const { error, status } = spawnSync("cargo", ["xtask", "npm", "--pack"], { cwd: root, env, stdio: "inherit" });
if (error !== undefined) {
  console.error(`raftbare is built with Rust, but cargo cannot start (${error.message}): install Rust with rustup`);
}
if (status !== 0) process.exit(1);

const built = join(target, "npm/package");
for (const entry of readdirSync(built, { withFileTypes: true })) {
  if (entry.isDirectory()) cpSync(join(built, entry.name), join(root, entry.name), { recursive: true });
}
