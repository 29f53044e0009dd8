// The example `uart`, as a debug probe and the pins show it. Only `cargo xtask test --long` builds its image.
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Chip } from "../src/chip.js";
import { Ring } from "../src/ring.js";
import { assertDeclaresItsEnd } from "./binary-info.js";
import { Button } from "./button.js";
import { image, imageFile, LONG } from "./image.js";
import { Rtt } from "./rtt.js";

const UART = "RAFTBARE_UART_UF2";
const REPLACE = 13;
const LED = 15;

/** Three newly flashed boards with their lights on, and a probe at board 1. */
class Bench extends Ring {
  readonly rtt = new Rtt(imageFile(UART).replace(/\.uf2$/, ""));
  readonly probed = this.board(1);
  /** The chip of the current boot. */
  chip!: Chip;

  constructor() {
    super(image(UART), 3, 45);
    this.probed.onBoot = (chip) => (this.chip = chip);
    this.probed.onRestart = () => {};
    this.probed.install(image(UART));
    this.powerOn(this.probed);
    this.run(1500);
    new Button(this, this.probed).press();
    this.waitForLed();
  }

  /** The log of the current boot, with the legible parts of its values. */
  log(): string {
    const lines = this.rtt.lines(this.chip).map(({ format, values }) => `${format} ${values.replace(/[^ -~]/g, "")}`);
    return lines.join("\n");
  }

  /** Jumps to a function of `alloc` that panics, and takes no arguments. */
  panic(): void {
    const symbol = this.rtt.symbols.find(({ name }) => /raw_vec.*capacity_overflow/.test(name));
    assert.ok(symbol);
    this.chip.rp.core.PC = symbol.value & ~1;
    this.chip.rp.core.waiting = false;
  }

  /** Checks that `cause` restarts the board, which logs this reason, and rejoins. */
  assertRestart(reason: string, cause: () => void): void {
    const { chip } = this;
    cause();
    this.until("a restart", () => this.chip !== chip);
    this.run(100);
    assert.match(this.log(), new RegExp(`starts after .*${reason}`));
    this.waitForLed();
  }

  private waitForLed(): void {
    this.until("the LED, at an idle board", () => this.probed.isHigh(LED) && this.chip.rp.core.waiting);
  }
}

test("uart has binary info, and logs its button, its role, a missing board and a failed write", LONG, () => {
  assertDeclaresItsEnd(image(UART));
  const bench = new Bench();
  for (const id of [2, 3]) bench.powerOff(bench.board(id));
  new Button(bench, bench.probed).press();
  bench.run(11_000);
  for (const line of ["GP13", "leader of term {}", "this node {}", "link {}: {}", "the press may not count: {}"]) {
    assert.ok(bench.log().includes(line), bench.log());
  }
});

test("uart toggles once for each press", LONG, () => {
  const bench = new Bench();
  let toggles = 0;
  bench.probed.onPin = (pin) => (toggles += Number(pin === LED));
  new Button(bench, bench.probed).assertOneCommandPerPress(() => toggles);
});

test("uart tries one replacement for each press", LONG, () => {
  const bench = new Bench();
  const attempts = (): number => bench.log().match(/no blank board/g)?.length ?? 0;
  new Button(bench, bench.probed, REPLACE).assertOneCommandPerPress(attempts);
});

for (const { reason, message, crash } of [
  { reason: "panic", message: /capacity overflow/, crash: (bench: Bench) => bench.panic() },
  { reason: "hardfault", message: /HardFault at /, crash: (bench: Bench) => bench.chip.fault() },
]) {
  test(`at a ${reason}, uart switches its outputs off, then logs, then resets`, LONG, () => {
    const bench = new Bench();
    // The probe is unplugged after this, so the log is never read.
    bench.rtt.acknowledge(bench.chip);
    crash(bench);
    bench.run(0.1);
    assert.ok(!bench.probed.isHigh(LED), "the output is still on");
    bench.run(10);
    assert.match(bench.log(), message);
    // Polling for the whole watchdog period would take long to emulate.
    bench.assertRestart(reason, () => bench.probed.hang());
    // Without a probe, nothing waits for the watchdog.
    bench.assertRestart(reason, () => crash(bench));
    assert.deepEqual(bench.probed.restarts, ["watchdog", "request"]);
  });
}

test("uart tells a hang from flashing, and from a debugger's reset", LONG, () => {
  const bench = new Bench();
  assert.match(bench.log(), /starts after .*power/);
  bench.assertRestart("watchdog", () => bench.probed.hang());
  bench.assertRestart("power", () => (bench.chip.restart = "core reset"));
});
