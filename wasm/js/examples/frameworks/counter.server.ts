// A service in the server of a framework. It is not a part of the booking page.
//
// - In Next.js, call `getCounter` in a component below a `Suspense`, and `await connection()` first. Otherwise,
//   `next build` fails or starts the service.
// - A relative directory can lead into the build's output, as with Next.js's `standalone`, and the next build would
//   delete the data. Turbopack also fails if it finds the directory's lock in the project.
// - Each route can have its own copy of the package, so test an error's `code`, not `instanceof`.
// - Restart the server after you edit the state machine.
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
