// Playwright for a distribution's Firefox, through WebDriver BiDi.
//
// package.json pins Playwright: version 1.65 needs `emulation.setMediaFeaturesOverride`, which Firefox 153 lacks.
import { firefox } from "playwright-core";
import { bypassValueSetter } from "./input.mjs";

/** @import { Browser, BrowserContextOptions } from "playwright-core" */

const CONNECTION_ERROR = /^(Firefox can’t establish a connection|The connection to \S+ was interrupted)/;

/**
 * Firefox reports a failed WebSocket like an uncaught exception, although the page handles it. This drops those events.
 * @param {any} source A page or a context.
 */
function ignoreConnectionErrors(source) {
  const emit = source.emit.bind(source);
  /** @type {(event: string, ...values: any[]) => boolean} */
  source.emit = (event, ...values) => {
    const error = event === "pageerror" ? values[0] : event === "weberror" && values[0].error();
    return !(error && CONNECTION_ERROR.test(error.message)) && emit(event, ...values);
  };
}

/** The part of Playwright's `Browser` that the tests use. Contexts with equal preferences share a process. */
export class Firefox {
  /** @type {Map<string, Promise<Browser>>} */
  #processes = new Map();

  /** @param {BrowserContextOptions & { preferences?: Record<string, string | number | boolean> }} options */
  async newContext({ colorScheme, reducedMotion, preferences, ...options } = {}) {
    const firefoxUserPrefs = {
      "layout.css.prefers-color-scheme.content-override": colorScheme === "dark" ? 0 : 1,
      "ui.prefersReducedMotion": reducedMotion === "reduce" ? 1 : 0,
      ...preferences,
    };
    const key = JSON.stringify(firefoxUserPrefs);
    const executablePath = process.env.FIREFOX;
    const browser =
      this.#processes.get(key) ?? firefox.launch({ channel: "moz-firefox", executablePath, firefoxUserPrefs });
    this.#processes.set(key, browser);
    const context = await (await browser).newContext(options);
    context.setDefaultTimeout(120_000);
    await context.addInitScript(bypassValueSetter);
    ignoreConnectionErrors(context);
    return context.on("page", ignoreConnectionErrors);
  }

  async close() {
    await Promise.all([...this.#processes.values()].map(async (browser) => (await browser).close()));
  }
}
