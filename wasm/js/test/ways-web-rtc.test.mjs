// WebRTC in Chromium. Chromium uses all addresses of its machine, so the tests run in a network that has only `lo`.
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import test from "node:test";
import { needs } from "./browser.mjs";
import { here } from "./tools.mjs";

const inNamespace = (...command) =>
  spawnSync(
    "unshare",
    [
      "--map-root-user",
      "--net",
      "sh",
      "-c",
      'PATH="$PATH:/usr/sbin:/sbin" ip link set lo up && exec "$@"',
      "sh",
      ...command,
    ],
    { cwd: here, encoding: "utf8", env: { ...process.env, NODE_TEST_CONTEXT: undefined } },
  );

test("browsers connect by WebRTC", needs("web-rtc"), (t) => {
  const probe = inNamespace("true");
  assert.equal(
    probe.status,
    0,
    `cannot make a network namespace (${probe.error ?? probe.stderr}): this test needs Linux ` +
      "with `unshare` (util-linux) and `ip` (iproute2), and user namespaces must be allowed",
  );
  const { status, stdout, stderr } = inNamespace(process.execPath, "--test-reporter=spec", "ways-namespace.mjs");
  assert.equal(status, 0, stdout + stderr);
  for (const line of stdout.match(/✔.*/g)) t.diagnostic(line);
});
