// What an engine or its driver cannot do. A test that needs such a feature is skipped there, with the reason.

const ENGINES = ["chromium", "firefox", "webkit"];

/** @type {(engine: string, reason: string) => Record<string, string>} */
const onlyIn = (engine, reason) => Object.fromEntries(ENGINES.filter((it) => it !== engine).map((it) => [it, reason]));

/** @type {Record<string, Record<string, string>>} */
const LIMITS = {
  crash: { firefox: "the driver cannot kill the process of a tab" },
  devtools: onlyIn("chromium", "the test uses Chromium's DevTools protocol"),
  dialog: onlyIn("chromium", "the driver cannot keep a dialog open"),
  freeze: onlyIn("chromium", "the driver cannot suspend a tab"),
  "native-keys": { webkit: "synthetic keys have no default action, such as moving the focus" },
  popup: { webkit: "the driver cannot attach to a window that a page opens" },
  preferences: onlyIn("firefox", "the test sets a preference of Firefox"),
  quota: onlyIn("chromium", "the driver cannot change the storage quota"),
  "storage-process": onlyIn("webkit", "the driver cannot kill the storage process"),
  touch: onlyIn("chromium", "the driver cannot tap"),
  "web-rtc": {
    firefox: "the browser offers no WebRTC address on a loopback interface",
    webkit: "Debian builds WebKitGTK without WebRTC",
  },
};

/**
 * Returns why an engine cannot run a test that needs these features, or `undefined` if it can.
 * @param {string} engine
 * @param {string[]} features
 */
export function skipReason(engine, features) {
  for (const feature of features) {
    if (!(feature in LIMITS)) throw new Error(`unknown feature "${feature}": use one of ${Object.keys(LIMITS)}`);
    if (engine in LIMITS[feature]) return `${engine}: ${LIMITS[feature][engine]}`;
  }
  return undefined;
}
