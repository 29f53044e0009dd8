// The command that runs a user's firmware with a script.
import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, sep } from "node:path";
import { after, test } from "node:test";
import { emulate } from "../src/emulate/command.js";
import { imageFile } from "./image.js";
import { DELAY, elf, load, RESET, show, write } from "./programs.js";

const directory = mkdtempSync(join(tmpdir(), "raftbare-emulate-"));
after(() => rmSync(directory, { recursive: true }));

function file(name: string, content: string | Buffer): string {
  writeFileSync(join(directory, name), content);
  return join(directory, name);
}

/** Checks the exit code of a run; returns its output. */
function run(code: number, program: Buffer, script: string | Buffer, boards = 1): string {
  const lines: string[] = [];
  const log = (line: string): void => void lines.push(line.replaceAll(directory + sep, ""));
  const options = { program: file("program", program), script: file("script", script), boards, seed: 1 };
  assert.equal(emulate(options, { log, error: log, warn() {} }), code, lines.join("\n"));
  return lines.join("\n");
}

/** Sets GP11 if GP26 has at least half of the supply at the start. */
const SENSOR = elf(write(0x4004c000, 0b101), DELAY, show(0x4004c004, 11));

test("a script uses the console, and the store survives other firmware", () => {
  file("a sensor", SENSOR);
  const script = `expect 1 "no store"
    type 1 format 1
    expect 1 "leader of"
    type 1 "put colour #0f0"
    expect 1 "ok added"
    set 1 GP26 high
    install 1 a sensor
    expect 1 GP11 high
    install 1 program
    expect 1 "put colour #0f0"
    expect 1 "put colour #0f0" within 10 ms`;
  assert.match(run(1, readFileSync(imageFile()), script), /error: script:11: .* board 1 has no new line with/);
});

test("a script that ends with `type` waits until the board has the line, but needs no console", () => {
  const line = `put key ${"v".repeat(80)}`;
  const output = run(0, readFileSync(imageFile()), `type 1 status\ntype 1 ${line}\ntype 1 ${line}\ntype 1 ${line}`);
  assert.match(output, /1> ok .*\n *\S+ ok$/s);
  assert.match(run(0, SENSOR, "type 1 status"), /has not read its console\n *\S+ ok$/);
});

test("the consoles of a service name wrong straps and wrong wires", () => {
  const script = `set 3 GP3 open
    cut 1 to 2
    loop 2 3
    expect 1 "another board is also node 1"
    expect 1 "link 1: node 2 does not hear this board"
    expect 2 "link 1: only its own frames arrive"
    expect 2 "link 0: nothing arrives"
    expect 3 "node 1 waits for nodes 2 3"
    mend all
    noise 1 2
    set 3 GP3 low
    cycle 3
    expect 2 "link 0: damaged frames arrive"
    type 3 status
    expect 3 "this is node 3"
    expect 3 "link 0: ok, hears node 2"`;
  run(0, readFileSync(imageFile("RAFTBARE_PUMP_UF2")), script, 3);
});

test("expectations tell boards apart by their analog inputs", () => {
  const check = (code: number, script: string): string =>
    run(code, SENSOR, `set 1 GP26 1.6 V\nset 2 GP26 1700mV\n${script}`, 2);
  const search =
    "expect one GP11 high within 1 ms for 1 s\nexpect others GP11 low for 1 s\nkill found\nexpect all GP11 low";
  assert.match(check(0, search), /1\.000 2 {2}is found/);
  assert.match(check(1, "expect all GP11 high"), /script:3: .* 20\.000 s: board 1 has GP11 low, board 2 has GP11 high/);
  assert.match(check(1, "expect 2 GP11 low for 1 s"), /fails after 0\.000 s/);
  assert.match(check(1, "set 1 GP26 high\nexpect any GP11 high\nexpect one GP11 high"), /error: script:5:/);
});

test("`never two` fails at an overlap of any length, also during a wait", () => {
  const check = (code: number, script: string): string =>
    run(code, SENSOR, `set 1 GP26 high\nset 2 GP26 low\n${script}`, 2);
  check(0, "never two GP11 high\nwait 1 s\nkill 1\nset 2 GP26 high\ncycle 2\nexpect 2 GP11 high");
  const overlap = "never two GP11 high\nwait 1 s\nset 2 GP26 high\ncycle 2\nwait 1 ms\nkill 1\nwait 1 s";
  assert.match(check(1, overlap), /script:7: `never two` fails at 1\.00\d s: boards 1 and 2 have GP11 high/);
});

test("the wires of a run have each power cut and each restart", () => {
  const wires = join(directory, "wires");
  const script = file("script", "expect 1 restart\nkill 1\nkill 1\nstart 1");
  const options = { program: file("program", elf(DELAY, RESET)), script, boards: 1, seed: 1, wires };
  assert.equal(emulate(options, { log() {}, warn() {}, error: assert.fail }), 0);
  assert.deepEqual(readFileSync(wires, "utf8").match(/(?<=power 1 )\w+/g), ["on", "off", "on", "off", "on"]);
});

test("memory survives the reset after a panic, but not a power failure", () => {
  const note = 0x20001000;
  const program = elf(show(note, 15), write(note, 1 << 15), DELAY, RESET);
  const script = (power: string): string =>
    `repeat 12\nexpect 1 restart\n${power}\nexpect 1 GP15 high within 0.01 ms\nend`;
  run(0, program, script(""));
  assert.match(run(1, program, script("cycle 1")), /board 1 has GP15 low/);
});

test("a restart fails the run unless the script expects it", () => {
  for (const time of ["0.01 ms", "1 h"]) assert.match(run(1, elf(RESET), `wait ${time}`), /add `expect 1 restart`/);
  assert.match(run(1, elf(), "expect 1 restart"), /board 1 has not restarted/);
});

test("each `expect restart` accounts for one restart", () => {
  // The program restarts every 50 µs or so.
  const program = elf(DELAY, RESET);
  run(0, program, "expect 1 restart\nexpect 1 restart");
  run(0, program, "wait 0.13 ms\nexpect 1 restart within 0 ms\nexpect 1 restart within 0 ms");
  const twice = /board 1 has restarted 2 times, and the script has expected 1: .* add `expect 1 restart` for each/;
  assert.match(run(1, program, "wait 0.13 ms\nexpect 1 restart"), twice);
  assert.match(run(1, program, "expect 1 restart\nwait 1 s"), /restarted 11 times, and the script has expected 1:/);
});

test("a part that the emulator lacks is named", () => {
  for (const [code, part] of [
    [write(0x50200000, 1), "PIO"],
    [load(0xd0000050), "the second core"],
    [load(0x40018004), "register 0x4 of IO_QSPI"],
    [write(0x4004c000, 0x30005), "round-robin mode of the ADC"],
  ] as const) {
    assert.match(run(1, elf(code), "wait 1 s"), new RegExp(`board 1, .* uses ${part}, which the emulator lacks`));
  }
});

test("a file that is not a program for a Pico is rejected", () => {
  assert.match(run(2, Buffer.from("fn main() {}"), ""), /neither a UF2 file nor/);
  assert.match(run(2, elf().subarray(0, 200), ""), /truncated/);
  assert.match(run(2, readFileSync(imageFile()).subarray(0, 1024), ""), /truncated/);
  assert.match(run(2, elf().fill(1, 200), ""), /boot code/);
  assert.match(run(2, elf().fill(0, 64, 68), ""), /at 0x0 are outside of the flash/);
});

test("all errors of a script are reported before it runs", () => {
  const errors = Object.entries({
    "push 1 GP14": "expected wait, press, ",
    "wait 500": "a time such as",
    "wait 1,5 s": "a time such as",
    "press 6 GP14": "a board from 1 to 5",
    "press 1 GP30": "GP0 to GP29",
    "set 1 GP26 5 V": "0 V to 3.3 V",
    "expect 1 ok": "in quotes",
    "kill 1 2": "expected the end of the line",
    "kill found": "needs `expect one`",
    "cut 1 3": "neighbours",
    "cut 1 to": "a board from 1 to 5",
    "install 1 missing": "cannot read missing",
    end: "has no `repeat`",
    "repeat 2": "add a line with `end`",
  });
  const lines = run(2, elf(), ["cut 5 1", ...errors.map(([line]) => line)].join("\n"), 5).split("\n");
  errors.forEach(([, remedy], at) =>
    assert.match(lines[at] ?? "", new RegExp(`^error: script:${at + 2}: .*${remedy}`)),
  );
  assert.match(run(2, elf(), "# nothing"), /has no commands/);
});

test("scripts from Windows work, with loops in loops", () => {
  const script = "\ufeffRepeat 2\r\n\trepeat 3 # it's\r\nWAIT\u00a01.5s \r\nend\r\nend";
  for (const form of ["utf8", "utf16le"] as const)
    assert.match(run(0, elf(), Buffer.from(script, form)), / 9\.000 ok$/);
});

test("a script counts the erases of a firmware", () => {
  const script = `expect 1 "no store"\nmeasure flash\ntype 1 format 1\nexpect 1 "leader of"\nexpect flash lasts 1000 years`;
  assert.match(run(1, readFileSync(imageFile()), script), /a projection from .* #{20} .*error: script:5:/s);
});
