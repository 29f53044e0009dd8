import { readFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import type { Page } from "playwright-core";
import { expect, test } from "vitest";
import {
  DESKTOP,
  leaderId,
  openDrawers,
  rolesByNode,
  accessibilityViolations,
  requiredEnv,
  withPage,
  withBrowser,
} from "./harness.js";

withBrowser();

/** The emulated boards of `tests/pico`, as far as this test needs them. */
interface Board {
  readonly id: number;
  readonly hasPower: boolean;
  readonly lines: readonly { readonly text: string }[];
  type(line: string): void;
}
interface Cluster {
  readonly boards: readonly Board[];
  found(): void;
  run(ms: number): void;
  powerOff(board: Board): void;
  powerOn(board: Board): void;
}

/** Three Picos with a firmware that users install. */
async function startBoards(variable: string): Promise<Cluster> {
  const load = (name: string) => import(pathToFileURL(join(requiredEnv("RAFTBARE_PICO"), "dist/src", name)).href);
  const [{ Cluster }, { pages }] = await Promise.all([load("cluster.js"), load("uf2.js")]);
  return new Cluster(pages(readFileSync(requiredEnv(variable))), 3, 1);
}

/** Replaces Web Serial. Each call of `requestPort` returns the port of the next board. */
function fakeSerial(): void {
  type Controller = ReadableStreamDefaultController<Uint8Array>;
  const page = globalThis as unknown as {
    writeToBoard(port: number, text: string): Promise<boolean>;
    printToPage(port: number, text: string | undefined): void;
  };
  const controllers = new Map<number, Controller>();
  page.printToPage = (port, text) => {
    const controller = controllers.get(port);
    if (text !== undefined) return controller?.enqueue(new TextEncoder().encode(text));
    controllers.delete(port);
    controller?.error(new Error("The device has been lost."));
  };
  class Port {
    readable: ReadableStream | null = null;
    writable: WritableStream | null = null;
    constructor(readonly number: number) {}
    async open(): Promise<void> {
      if (!(await page.writeToBoard(this.number, ""))) throw new Error("Failed to open serial port.");
      this.readable = new ReadableStream({ start: (controller) => void controllers.set(this.number, controller) });
      const write = async (bytes: Uint8Array) =>
        void (await page.writeToBoard(this.number, new TextDecoder().decode(bytes)));
      this.writable = new WritableStream({ write });
    }
    async close(): Promise<void> {}
  }
  let last = 0;
  const serial = { requestPort: async () => new Port(++last) };
  Object.defineProperty(navigator, "serial", { value: serial });
}

/** Runs the boards in real time, with their consoles connected to the page. Returns a function that stops them. */
async function connectConsoles(page: Page, cluster: Cluster): Promise<() => Promise<void>> {
  const board = (port: number): Board => cluster.boards[port - 1]!;
  await page.exposeFunction("writeToBoard", (port: number, text: string) => {
    if (!board(port).hasPower) return false;
    if (text !== "") board(port).type(text.trimEnd());
    return true;
  });
  const sent = new Map(cluster.boards.map(({ id, lines }) => [id, lines.length]));
  const print = (port: number, text: string | undefined): Promise<void> =>
    page.evaluate(
      ([port, text]) =>
        (globalThis as unknown as { printToPage(port: number, text?: string): void }).printToPage(port!, text),
      [port, text] as const,
    );
  let isStopped = false;
  const run = async (): Promise<void> => {
    const startedAt = performance.now();
    for (let emulated = 0; !isStopped;) {
      const elapsed = performance.now() - startedAt;
      cluster.run(Math.min(50, elapsed - emulated));
      emulated = Math.max(elapsed - 1_000, Math.min(elapsed, emulated + 50));
      for (const { id, lines, hasPower } of cluster.boards) {
        const texts = lines.slice(sent.get(id)).map(({ text }) => `${text}\r\n`);
        sent.set(id, lines.length);
        if (!hasPower) await print(id, undefined);
        else if (texts.length > 0) await print(id, texts.join(""));
      }
      await new Promise((resolve) => setTimeout(resolve, 10));
    }
  };
  const running = run();
  return async () => {
    isStopped = true;
    await running;
  };
}

async function openWithSerial(page: Page): Promise<void> {
  await page.addInitScript(fakeSerial);
  await page.reload();
  await page.getByRole("navigation", { name: "Drawers" }).waitFor();
  await openDrawers(page, ["Files"]);
}

test.each([
  ["the table of settings", "RAFTBARE_UF2"],
  ["a service", "RAFTBARE_LIGHTS_UF2"],
])("the page shows a failover of boards with %s from their serial consoles", async (_, variable) => {
  const cluster = await startBoards(variable);
  const isService = variable !== "RAFTBARE_UF2";
  if (isService) cluster.run(2_000);
  else cluster.found();
  await withPage(DESKTOP, async (page) => {
    await openWithSerial(page);
    const unplug = await connectConsoles(page, cluster);
    await page.getByRole("button", { name: "Connect a board" }).click();
    const another = page.getByRole("button", { name: "Connect another board" });
    await another.click();
    await another.click();
    const role = async (id: number) => (await rolesByNode(page))[id];
    const roles = async () => Object.values(await rolesByNode(page)).sort();
    await expect.poll(roles, { timeout: 30_000 }).toEqual(["follower", "follower", "leader"]);
    const leader = cluster.boards[Number(await leaderId(page)) - 1]!;
    if (isService) await expect.poll(() => page.locator(".stage").textContent()).toContain(`follows ${leader.id}`);
    cluster.powerOff(leader);
    await expect.poll(() => role(leader.id), { timeout: 30_000 }).toBe("down");
    await expect.poll(roles, { timeout: 60_000 }).toContain("leader");
    cluster.powerOn(leader);
    await expect.poll(() => role(leader.id), { timeout: 60_000 }).toBe("follower");
    expect(await accessibilityViolations(page)).toEqual([]);
    await unplug();
  });
});

test("the page says why it shows no board that does not answer", () =>
  withPage(DESKTOP, async (page) => {
    await openWithSerial(page);
    await page.exposeFunction("writeToBoard", () => true);
    await page.getByRole("button", { name: "Connect a board" }).click();
    await expect.poll(() => page.getByRole("status").innerText()).toContain("does not answer “status”");
  }));

test("the recording of emulated boards breaks no rule, and gets no label that it does not tell", () =>
  withPage(
    DESKTOP,
    async (page) => {
      await page.getByLabel("Recording as a file").setInputFiles(requiredEnv("RAFTBARE_BOARD_RECORDING"));
      await expect.poll(() => page.locator(".explanation").innerText()).toMatch(/of 3 nodes.*break none/s);
      const slider = page.getByRole("slider", { name: "Time", exact: true });
      const end = Number(await slider.getAttribute("max"));
      const seen = new Set<string>();
      for (let time = 0; time < end; time += 500_000) {
        await slider.fill(String(time));
        const texts = await page
          .locator(".stage .node :is(.role, .detail, .value-box text), .majorities")
          .allTextContents();
        for (const text of texts) seen.add(text.replace(/term \d+/, "term N"));
      }
      const told = ["leader", "follower", "candidate", "pre-candidate", "down", "unknown", "term N, log unknown"];
      expect([...seen].filter((text) => ![...told, "not recorded", "?", "–", ""].includes(text))).toEqual([]);
      expect(seen).toContain("leader");
    },
    { drawers: ["Files"] },
  ));
