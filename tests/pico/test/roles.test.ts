// A member whose node ID has no role in the application.
import { test } from "node:test";
import { imageFile } from "./image.js";
import { play } from "./play.js";

/** These applications have no console, so the lights add node 4 first. They write no command. */
function withNodeFour(application: string, script: string): void {
  const start = `wait 1 s
    type 1 add 4
    expect 1 "ok node 4"
    install all "${imageFile(application)}"`;
  play("RAFTBARE_LIGHTS_UF2", 4, `${start}\n${script}`);
}

test("a junction's board without a road blinks", () => {
  const script = `expect 1 GP15 high
    expect 4 GP15 low for 1 s
    expect 4 GP14 high within 1 s`;
  withNodeFour("RAFTBARE_JUNCTION_UF2", script);
});

test("a board without a tank keeps all alarms on", () => {
  const script = `set all GP26 3 V
    expect all GP15 high
    expect all GP15 high for 3 s`;
  withNodeFour("RAFTBARE_TANK_UF2", script);
});
