// A service in the server of a framework. It is not a part of the booking page.
import { isAbsolute } from "node:path";
import { Service } from "raftbare/service";
import { folder } from "raftbare/service/node";

const machine = { initial: 0, apply: (sum: number, add: number) => sum + add };

declare global {
  var counter: Promise<Service<number, number>> | undefined;
}

export function getCounter() {
  const directory = process.env.COUNTER_DIR ?? "";
  if (!isAbsolute(directory)) throw new Error("set COUNTER_DIR to an absolute path outside the project");
  globalThis.counter ??= Service.start({ name: "counter", machine, store: folder(directory) }).catch((error) => {
    globalThis.counter = undefined; // The next request tries again.
    throw error;
  });
  return globalThis.counter;
}
