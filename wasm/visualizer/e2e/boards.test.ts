import { readFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import type { Page } from "playwright-core";
import { expect, test } from "vitest";
import {
  DESKTOP,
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
  leader(): Board;
  powerOff(board: Board): void;
  powerOn(board: Board): void;
}

/** Three Picos with the firmware that users install. */
async function bootstrapBoards(): Promise<Cluster> {
  const load = (name: string) => import(pathToFileURL(join(requiredEnv("RAFTBARE_PICO"), "dist/src", name)).href);
  const [{ Cluster }, { pages }] = await Promise.all([load("cluster.js"), load("uf2.js")]);
  const cluster = new Cluster(pages(readFileSync(requiredEnv("RAFTBARE_UF2"))), 3, 1) as Cluster;
  cluster.found();
  return cluster;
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
    for (let emulated = 0; !isStopped; ) {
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

test("the page shows a failover of boards from their serial consoles", async () => {
  const cluster = await bootstrapBoards();
  await withPage(DESKTOP, async (page) => {
    await page.addInitScript(fakeSerial);
    await page.reload();
    await page.getByRole("navigation", { name: "Drawers" }).waitFor();
    await openDrawers(page, ["Files"]);
    const unplug = await connectConsoles(page, cluster);
    await page.getByRole("button", { name: "Connect a board" }).click();
    const another = page.getByRole("button", { name: "Connect another board" });
    await another.click();
    await another.click();
    const leader = cluster.leader();
    const role = async (id: number) => (await rolesByNode(page))[id];
    await expect.poll(() => role(leader.id), { timeout: 30_000 }).toBe("leader");
    await expect.poll(async () => Object.keys(await rolesByNode(page)), { timeout: 30_000 }).toEqual(["1", "2", "3"]);
    cluster.powerOff(leader);
    await expect.poll(() => role(leader.id), { timeout: 30_000 }).toBe("down");
    await expect.poll(async () => Object.values(await rolesByNode(page)), { timeout: 60_000 }).toContain("leader");
    cluster.powerOn(leader);
    await expect.poll(() => role(leader.id), { timeout: 60_000 }).toBe("follower");
    expect(await accessibilityViolations(page)).toEqual([]);
    await unplug();
  });
});
