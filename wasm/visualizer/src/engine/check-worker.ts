// The worker that checks one recording. Each message has its new lines, and is answered with a report on all lines.

import init from "../wasm/rules.js";
import module from "../wasm/rules_bg.wasm?url";
import { checkRecording } from "./check.js";

const loaded = init({ module_or_path: module });
let lines: readonly string[] = [];

addEventListener("message", ({ data }: MessageEvent<readonly string[]>) => {
  lines = lines.concat(data);
  // An unhandled rejection would not reach the page.
  loaded.then(() => postMessage(checkRecording(lines))).catch(reportError);
});
