// A service in the server of a framework. It is not a part of the booking page.
import { Service } from "raftbare/service";
import { folder } from "raftbare/service/node";

const machine = { initial: 0, apply: (sum: number, add: number) => sum + add };

declare global {
  var counter: Promise<Service<number, number>> | undefined;
}

export function getCounter() {
  globalThis.counter ??= Service.start({ name: "counter", machine, store: folder("../counter") }).catch((error) => {
    globalThis.counter = undefined; // The next request tries again.
    throw error;
  });
  return globalThis.counter;
}
