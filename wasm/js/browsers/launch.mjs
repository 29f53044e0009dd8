// Starts an installed Chromium, Firefox or WebKit behind Playwright's API, for the tests of the package and the visualizer.
import { networkInterfaces } from "node:os";
import { chromium } from "playwright-core";
import { Firefox } from "./firefox.mjs";
import { WebKit } from "./webkit.mjs";

export { skipReason } from "./limits.mjs";

/** Chromium also runs on systems without network namespaces. */
const LOOPBACK_ONLY = "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1, EXCLUDE localhost";

/** The engine under test. */
export const ENGINE = process.env.RAFTBARE_ENGINE ?? "chromium";

/**
 * @param {string} engine
 * @param {string[]} chromiumArgs
 */
export async function launch(engine = ENGINE, chromiumArgs = []) {
  if (engine === "chromium") {
    // A container has little shared memory.
    const args = ["--disable-dev-shm-usage", "--disable-gpu", LOOPBACK_ONLY, ...chromiumArgs];
    return chromium.launch({ executablePath: process.env.CHROMIUM, args });
  }
  if (engine !== "firefox" && engine !== "webkit") {
    throw new Error(`unknown engine "${engine}": use chromium, firefox or webkit`);
  }
  // Firefox contacts its maker's servers, and WebKit's inspector and display have no authentication.
  if (`${Object.keys(networkInterfaces())}` !== "lo") {
    throw new Error(`${engine} needs a network namespace: start this command with wasm/js/browsers/isolated.sh`);
  }
  return engine === "firefox" ? new Firefox() : new WebKit();
}
