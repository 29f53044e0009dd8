// Playwright for a distribution's WebKitGTK. Playwright launches only its own build of WebKit, but attaches to any page
// through WebKit's inspector. This module adds contexts and windows. Mouse and keyboard events are synthetic.
import { spawn } from "node:child_process";
import { EventEmitter, once } from "node:events";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { webkit } from "playwright-core";
import { WebSocket } from "ws";
import { addPointerEvents, bypassValueSetter, focusOnMouseDown } from "./input.mjs";

/** @import { Browser, BrowserContextOptions, ConnectOverCDPTransport } from "playwright-core" */

const SHELL = fileURLToPath(new URL("webkit-shell.js", import.meta.url));
const TIMEOUT = 120_000;
/** The inspector closes its WebSocket at a frame of 128 KiB. */
const FRAME_BYTES = 100_000;

/** Starts an X server, which exits with its last client. Returns the name of its display. */
async function startDisplay() {
  // What remains is an abstract socket, which belongs to the network namespace.
  const options = "-nolisten tcp -nolisten unix -displayfd 1 -terminate -extension GLX -screen 0 1920x1200x24";
  const server = spawn("Xvfb", options.split(" "), { stdio: ["ignore", "pipe", "ignore"] });
  await once(server, "spawn");
  for await (const number of createInterface(server.stdout)) return `:${number}`;
  throw new Error(`\`Xvfb ${options}\` has failed: run that command to see why`);
}

/** A process of `webkit-shell.js` with a temporary profile. */
class Shell extends EventEmitter {
  #profile = mkdtempSync(join(tmpdir(), "raftbare-webkit-"));
  #process;
  /** Resolves to the shell's error output when all its processes have exited. */
  #exit;
  #requests = 0;

  /** @param {string} display */
  constructor(display) {
    super();
    const env = {
      PATH: process.env.PATH,
      HOME: this.#profile,
      LANG: "C.UTF-8",
      DISPLAY: display,
      DBUS_SESSION_BUS_ADDRESS: "disabled:",
      NO_AT_BRIDGE: "1",
      WEBKIT_DISABLE_COMPOSITING_MODE: "1",
      GIO_USE_NETWORK_MONITOR: "base", // Always online.
      GIO_USE_PROXY_RESOLVER: "dummy",
    };
    this.#process = spawn("gjs", ["-m", SHELL, this.#profile], { env, detached: true });
    let output = "";
    this.#process.stderr.on("data", (text) => {
      output += text;
    });
    this.#process.stdin.on("error", () => {}); // `call` reports the exit.
    this.#exit = once(this.#process, "close").then(() => output);
    createInterface(this.#process.stdout).on("line", (line) => {
      const { event, value } = JSON.parse(line);
      this.emit(event, value);
    });
  }

  /**
   * @param {string} command
   * @param {unknown[]} args
   */
  async call(command, ...args) {
    const request = `request ${this.#requests++}`;
    this.#process.stdin.write(`${JSON.stringify({ request, command, args })}\n`);
    const exit = this.#exit.then((output) => [{ error: `WebKit has exited: ${output}` }]);
    const [{ result, error }] = await Promise.race([once(this, request), exit]);
    if (error !== undefined) throw new Error(error);
    return result;
  }

  /** @param {string} name The beginning of the name of a child process. */
  killChild(name) {
    const { pid } = this.#process;
    const children = readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8").trim().split(" ");
    const child = children.find((id) => readFileSync(`/proc/${id}/comm`, "utf8").startsWith(name));
    if (child === undefined) throw new Error(`WebKit has no process ${name}`);
    process.kill(Number(child), "SIGKILL");
  }

  async stop() {
    const { pid, exitCode, signalCode } = this.#process;
    if (pid !== undefined && exitCode === null && signalCode === null) process.kill(-pid, "SIGKILL");
    await this.#exit;
    rmSync(this.#profile, { recursive: true, force: true, maxRetries: 5 });
  }
}

/**
 * Returns the address of the inspector's WebSocket for the page with this URL.
 * @param {string} inspector
 * @param {string} url
 */
async function findTarget(inspector, url) {
  for (const end = Date.now() + TIMEOUT; Date.now() < end; await sleep(20)) {
    const rows = (await (await fetch(`http://${inspector}`)).text()).split("<tr>");
    const path = rows.find((row) => row.includes(`>${url}<`))?.match(/\/socket\/\d+\/\d+\/WebPage/);
    if (path) return `ws://${inspector}${path[0]}`;
  }
  throw new Error(`WebKit's inspector does not list ${url}`);
}

/** @param {string} target */
async function attach(target) {
  /** @type {WebSocket} */
  let socket;
  let targetId = "";
  /** @type {ConnectOverCDPTransport} */
  const transport = {
    open() {
      socket = new WebSocket(target, { allowSynchronousEvents: false, perMessageDeflate: false });
      socket.on("message", (text) => transport.onmessage?.(JSON.parse(`${text}`)));
      socket.on("close", () => transport.onclose?.());
      socket.on("error", () => {}); // `close` follows.
    },
    send(/** @type {any} */ message) {
      targetId = message.params?.targetId ?? targetId;
      const bytes = Buffer.from(JSON.stringify(message));
      for (let at = 0; at < bytes.length; at += FRAME_BYTES) {
        socket.send(bytes.subarray(at, at + FRAME_BYTES), { binary: false, fin: at + FRAME_BYTES >= bytes.length });
      }
    },
    close: () => socket.terminate(),
  };
  /** Sends a command to the page. Playwright ignores the response, because its ID is 0. */
  const send = (/** @type {string} */ method) => {
    const params = { targetId, message: JSON.stringify({ id: 0, method }) };
    transport.send({ id: 0, method: "Target.sendMessageToTarget", params });
  };
  return { connection: await webkit.connectOverCDP(transport, { timeout: TIMEOUT }), send };
}

/** The part of Playwright's `BrowserContext` that the tests use, and the faults that only WebKit offers this way. */
class Context extends EventEmitter {
  #shell;
  #options;
  #timeout = TIMEOUT;
  #opened = 0;
  /** @type {Browser[]} */
  #connections = [];

  /**
   * @param {Shell} shell
   * @param {BrowserContextOptions} options
   */
  constructor(shell, options) {
    super();
    this.#shell = shell;
    this.#options = options;
  }

  /** @param {number} timeout */
  setDefaultTimeout(timeout) {
    this.#timeout = timeout;
  }

  async newPage() {
    const shell = this.#shell;
    const { viewport = { width: 1280, height: 720 }, colorScheme, reducedMotion } = this.#options;
    const id = `about:blank#${this.#opened++}`;
    await shell.call("open", id, viewport);
    const { connection, send } = await attach(await findTarget(await shell.call("inspector"), id));
    const [context] = connection.contexts();
    const [page] = context.pages();
    this.#connections.push(connection);
    context.on("weberror", (error) => this.emit("weberror", error));
    page.setDefaultTimeout(this.#timeout);
    await page.addInitScript(addPointerEvents);
    await page.addInitScript(focusOnMouseDown);
    await page.addInitScript(bypassValueSetter);
    await page.emulateMedia({ colorScheme, reducedMotion });
    shell.on(`download ${id}`, ({ name, path }) => {
      // @ts-expect-error: Playwright's types hide `emit`.
      page.emit("download", { suggestedFilename: () => name, path: async () => path });
    });
    // Playwright navigates by a script, which cannot open a file.
    page.goto = async (url) => (await Promise.all([page.waitForNavigation(), shell.call("load", id, url)]))[0];
    page.goBack = async () => {
      await shell.call("back", id);
      // WebKit does not announce the JavaScript context of a page from the back/forward cache by itself.
      send("Runtime.disable");
      send("Runtime.enable");
      return null;
    };
    page.setViewportSize = async (size) => {
      await shell.call("resize", id, size);
      await page.waitForFunction(({ width, height }) => innerWidth === width && innerHeight === height, size);
    };
    page.close = () => shell.call("close", id);
    // Playwright gives each attached page a context of its own.
    Object.assign(context, { newPage: () => this.newPage(), close: () => this.close() });
    return Object.assign(page, { crash: () => shell.call("crash", id) });
  }

  clearData() {
    return this.#shell.call("clearData");
  }

  /** Kills the process that runs IndexedDB, as iOS does under memory pressure. */
  killStorageProcess() {
    this.#shell.killChild("WebKitNetwork");
  }

  async close() {
    await Promise.all(this.#connections.map((connection) => connection.close()));
    await this.#shell.stop();
  }
}

/** The part of Playwright's `Browser` that the tests use. Each context is a process. */
export class WebKit {
  /** @type {Context[]} */
  #contexts = [];

  /** @param {BrowserContextOptions} options */
  async newContext(options = {}) {
    const context = new Context(new Shell(await startDisplay()), options);
    this.#contexts.push(context);
    return context;
  }

  async close() {
    await Promise.all(this.#contexts.map((context) => context.close()));
  }
}
