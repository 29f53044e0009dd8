import { test } from "node:test";
import { assertDeclaresItsEnd } from "./binary-info.js";
import { image } from "./image.js";

test("picotool can tell the program from the store", () => {
  assertDeclaresItsEnd(image());
  assertDeclaresItsEnd(image("RAFTBARE_LIGHTS_UF2"));
});
