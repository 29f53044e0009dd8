// Panics and resets of `firmware/logged.rs` and `firmware/probed.rs`, as a debug probe and the pins show them.
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Board } from "../src/board.js";
import type { Chip, Restart } from "../src/chip.js";
import { Cluster } from "../src/cluster.js";
import { image, imageFile } from "./image.js";
import { Rtt } from "./rtt.js";

const PANIC = 10;
const DEFMT_ASSERT = 11;
const PANIC_IN_LOGGER = 12;
const SYS_RESET = 13;
const OUTPUT = 15;

/** One board, which the UF2 boot loader has just started. */
class Bench {
  readonly cluster: Cluster;
  readonly board: Board;
  readonly rtt: Rtt;
  /** One for each boot. */
  private readonly chips: Chip[] = [];

  constructor(variable: string) {
    this.rtt = new Rtt(imageFile(variable).replace(/\.uf2$/, ""));
    this.cluster = new Cluster(image(variable), 1, 81);
    this.board = this.cluster.board(1);
    this.board.onBoot = (chip) => this.chips.push(chip);
    this.board.onRestart = () => {};
    this.board.install(image(variable));
    this.cluster.powerOn(this.board);
    this.waitForOutput();
  }

  get chip(): Chip {
    const chip = this.chips.at(-1);
    assert.ok(chip);
    return chip;
  }

  /** The log of the current boot, or of the boot of this chip. */
  log(chip = this.chip): string {
    return this.rtt
      .lines(chip)
      .map(({ format, values }) => `${format} ${values}`)
      .join("\n");
  }

  /** Waits until the board has restarted and runs again. */
  restart(cause: () => void): { kind: Restart | undefined; wasOutputOnAtBoot: boolean; lastLog: string } {
    const { board, chip, chips, cluster } = this;
    let wasOutputOnAtBoot = false;
    board.onBoot = (booted) => {
      chips.push(booted);
      wasOutputOnAtBoot = board.isHigh(OUTPUT);
    };
    cause();
    cluster.until("a restart", () => this.chip !== chip);
    for (const pin of [PANIC, DEFMT_ASSERT, PANIC_IN_LOGGER, SYS_RESET]) board.press(false, pin);
    cluster.until("the output to be released", () => !board.isHigh(OUTPUT));
    this.waitForOutput();
    return { kind: board.restarts.at(-1), wasOutputOnAtBoot, lastLog: this.log(chip) };
  }

  press(pin: number): ReturnType<Bench["restart"]> {
    return this.restart(() => this.board.press(true, pin));
  }

  private waitForOutput(): void {
    this.cluster.until("the output", () => this.board.isHigh(OUTPUT));
  }
}

test("a panic logs its message, and resets the whole chip", () => {
  const bench = new Bench("RAFTBARE_LOGGED_UF2");
  const { kind, wasOutputOnAtBoot, lastLog } = bench.press(PANIC);
  assert.deepEqual([kind, wasOutputOnAtBoot], ["request", false]);
  assert.match(lastLog, /main\.rs:\d+.*valve 1 is stuck/s);
  assert.match(bench.log(), /panic:main\.rs:\d+/);
});

test("the reset after a panic waits for the probe to read the message, but not beyond the watchdog period", () => {
  const bench = new Bench("RAFTBARE_LOGGED_UF2");
  const panicUnread = (): void => {
    const restarts = bench.board.restarts.length;
    bench.rtt.acknowledge(bench.chip);
    bench.board.press(true, PANIC);
    bench.cluster.run(30);
    assert.equal(bench.board.restarts.length, restarts);
  };
  panicUnread();
  assert.equal(bench.restart(() => bench.rtt.acknowledge(bench.chip)).kind, "request");
  panicUnread();
  // Polling for the whole period would take long to emulate.
  assert.equal(bench.restart(() => bench.board.hang()).kind, "watchdog");
  assert.match(bench.log(), /panic:main\.rs:\d+/);
});

test("a failed assertion of defmt is not blamed on a line of defmt", () => {
  const bench = new Bench("RAFTBARE_LOGGED_UF2");
  assert.match(bench.press(DEFMT_ASSERT).lastLog, /no valve/);
  assert.match(bench.log(), /panic:defmt/);
});

test("a panic within the logger resets the chip, and keeps its own line", () => {
  const bench = new Bench("RAFTBARE_LOGGED_UF2");
  assert.equal(bench.press(PANIC_IN_LOGGER).kind, "request");
  assert.match(bench.log(), /panic:main\.rs:\d+/);
});

test("an application's own reset is not a hang, after the boot loader or after a hang", () => {
  const bench = new Bench("RAFTBARE_LOGGED_UF2");
  assert.match(bench.log(), /power/);
  for (let round = 0; round < 2; round += 1) {
    const { kind, wasOutputOnAtBoot } = bench.press(SYS_RESET);
    assert.deepEqual([kind, wasOutputOnAtBoot], ["core reset", true]);
    assert.match(bench.log(), /power/);
    bench.restart(() => bench.board.hang());
    assert.match(bench.log(), /watchdog/);
  }
});

test("panic-probe can be the handler, and its HardFault resets the whole chip", () => {
  const bench = new Bench("RAFTBARE_PROBED_UF2");
  const { kind, wasOutputOnAtBoot, lastLog } = bench.press(PANIC);
  assert.deepEqual([kind, wasOutputOnAtBoot], ["request", false]);
  assert.match(lastLog, /valve 1 is stuck/);
  assert.match(bench.log(), /hardfault:0x1000/);
});
