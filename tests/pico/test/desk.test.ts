// The tutorial's `lights` as it goes on a desk: with buttons, wires and plugs that make poor contact, and a slow user.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Desk, LED, LIGHTS } from "./desk.js";
import { image, LONG } from "./image.js";

test("a press toggles the lights once, however long it is and however it bounces, and a spike does not", () => {
  const desk = new Desk(91);
  desk.waitUntilHealthy();
  let toggles = 0;
  desk.board(1).onPin = (pin) => (toggles += Number(pin === LED));
  desk.button(2).assertOneCommandPerPress(() => toggles);
});

test("an edited apply is refused, and the previous image finds the data", LONG, () => {
  const desk = new Desk(90);
  desk.waitUntilHealthy();
  assert.equal(desk.ask(desk.board(1), "toggle"), "ok toggled");
  desk.run(2000);
  for (const board of desk.boards) {
    board.install(image("RAFTBARE_EDITED_UF2"));
    desk.powerOn(board);
  }
  desk.run(2000);
  for (const board of desk.boards) {
    assert.match(desk.ask(board, "get"), /`apply` is edited/);
    board.install(LIGHTS);
    desk.powerOn(board);
  }
  desk.assertLights("on");
});

test("a button that is held at boot does nothing", () => {
  const desk = new Desk(92);
  desk.board(2).press(true);
  desk.waitUntilHealthy();
  desk.button(2).move(false);
  desk.assertLights("off");
});

test("a press during a pending write is ignored, even if it outlasts the write", () => {
  const desk = new Desk(93);
  desk.waitUntilHealthy();
  const cables = [desk.cable(1, 2), desk.cable(2, 3)];
  for (const cable of cables) cable.cut(desk.now);
  desk.button(2).press();
  desk.button(2).move(true);
  for (const cable of cables) cable.repair();
  desk.assertLights("on");
  desk.button(2).move(false);
  desk.assertLights("on");
});

test("wires chatter while they are plugged in: a press counts once, and the links end up `ok`", () => {
  const desk = new Desk(94);
  const chatter = (): void => {
    for (let contact = 0; contact < 100; contact += 1) {
      for (const cable of desk.cables) {
        cable.repair();
        if (desk.random.chance(0.5)) cable.addNoise();
        for (const board of desk.boards) {
          if (desk.random.chance(0.2)) cable.pullLow(board, desk.now);
          if (desk.random.chance(0.4)) cable.cut(desk.now, [board]);
        }
      }
      desk.run(desk.random.below(30));
    }
    for (const cable of desk.cables) cable.repair();
  };
  // First during the bootstrap, then during a write.
  chatter();
  desk.assertLights("off");
  desk.button(2).move(true);
  chatter();
  desk.button(2).move(false);
  desk.assertLights("on");
  for (const board of desk.boards) {
    desk.until(`two good links at node ${board.id}`, () => {
      desk.run(500);
      const firstLine = board.lines.length;
      desk.ask(board, "status");
      return board.lines.slice(firstLine).filter(({ text }) => /^\* link \d: ok/.test(text)).length === 2;
    });
  }
});

test("power that comes and goes neither stops the bootstrap nor loses a press", () => {
  const desk = new Desk(95);
  desk.flicker(desk.boards);
  desk.assertLights("off");
  desk.button(1).press();
  desk.assertLights("on");
  for (const boards of [[desk.board(1)], desk.boards]) {
    desk.flicker(boards);
    desk.assertLights("on");
  }
  desk.button(3).press();
  desk.assertLights("off");
});

test("the USB port responds again after the host has abandoned a request", () => {
  const desk = new Desk(97);
  const board = desk.board(1);
  desk.waitUntilHealthy();
  for (let terminal = 0; terminal < 2; terminal += 1) {
    board.abandonUsbRequest();
    desk.run(10);
    let serialNumber: string | undefined;
    board.readSerialNumber((text) => (serialNumber = text));
    desk.run(200);
    assert.equal(serialNumber, "node1");
    assert.equal(desk.ask(board, "get"), "ok off");
  }
});

test("the USB port enumerates after an abandoned request and a bus reset", () => {
  const desk = new Desk(98);
  const board = desk.board(1);
  desk.waitUntilHealthy();
  board.abandonUsbRequest();
  desk.run(500);
  board.resetUsbBus();
  desk.run(200);
  assert.equal(desk.ask(board, "get"), "ok off");
});

test("boards that are flashed minutes apart say whom they wait for, and count an early press once", LONG, () => {
  const desk = new Desk(96);
  for (const board of desk.boards) board.install(image("RAFTBARE_ERASE_UF2"));
  const flash = (id: number): void => {
    desk.board(id).install(LIGHTS);
    desk.powerOn(desk.board(id));
  };
  flash(2);
  desk.expect("waits for nodes 1 3:", [desk.board(2)]);
  desk.button(2).press();
  desk.run(120_000);
  flash(1);
  desk.expect("waits for node 3:", [desk.board(1), desk.board(2)]);
  desk.run(120_000);
  flash(3);
  desk.assertLights("on");
  desk.button(2).press();
  desk.assertLights("off");
});
