// The types of a service follow from its machine.
import type { Client } from "raftbare/client";
import {
  type Pending,
  Rejection,
  Service,
  ServiceError,
  type Signal,
  type Status,
  type Store,
  type Transport,
  broadcastChannel,
  memory,
  messagePort,
  webSocket,
} from "raftbare/service";
import { folder, relay } from "raftbare/service/node";

interface Item {
  readonly text: string;
  readonly isDone: boolean;
}
type Command = { readonly add: string } | { readonly toggle: number };

export { Service };
export const common = { id: 1, firstNodes: [1, 2, 3], store: memory(), transport: broadcastChannel("list") };

export async function list(): Promise<string> {
  const service = await Service.start({
    ...common,
    machine: {
      initial: [],
      apply(items: readonly Item[], command: Command) {
        if ("add" in command) return [...items, { text: command.add, isDone: false }];
        return items.map((item, at) => (at === command.toggle ? { ...item, isDone: !item.isDone } : item));
      },
    },
  });
  const state: readonly Item[] = await service.write({ add: "milk" });
  const end: () => void = service.subscribe((items) => items.map(({ text }) => text.length));
  end();
  return state[0]?.text ?? service.state.length.toFixed();
}

export const machine = { initial: 0, apply: (sum: number, add: number) => sum + add };

export async function sum(): Promise<number> {
  const service = await Service.start({ ...common, machine });
  const status: Status = service.status;
  return (await service.read()) + (await service.write(1)) + status.members.length;
}

export async function names(): Promise<Map<string, number>> {
  const service = await Service.start({
    ...common,
    machine: {
      initial: new Map<string, number>(),
      apply: (names, [name, age]: readonly [string, number], { timeMs }) => new Map(names).set(name, age + timeMs),
      save: (names) => [...names],
      load: (entries) => new Map(entries),
    },
  });
  return service.state;
}

export async function mustReload(): Promise<boolean> {
  const { status } = await Service.start({
    ...common,
    machine: { ...machine, version: 3, oldestVersion: 2, needsVersion: (add) => (add < 0 ? 3 : 1) },
  });
  return status.isOutdated || status.error?.detail === "outdated" || status.version === undefined;
}

// Programs make a status of their own, and list all codes.
export const blank: Status = {
  role: "stopped",
  leader: undefined,
  term: 0,
  members: [],
  problems: [],
  error: undefined,
};
export const retries: Record<ServiceError["code"], boolean> = {
  invalid: false,
  busy: true,
  "timed-out": false,
  stopped: false,
};

export const stores: readonly Store[] = [memory(), folder("node-1")];
export const transports: readonly Transport[] = [messagePort({}), relay(), webSocket("wss://example.org")];
export const isBusy = (error: unknown): boolean => error instanceof ServiceError && error.code === "busy";

export async function named(signal: Signal): Promise<string> {
  const service = await Service.start({
    name: "list",
    machine: { initial: [] as string[], apply: (items, text: string) => [...items, text] },
  });
  const items: string[] = await service.write("milk", { signal });
  const pending: readonly Pending<string>[] = service.pending;
  const general: Service<string[], string> = service;
  const released: Service<string[], string, Status> = general;
  if ([general].concat(released).some(({ status }) => status.condition === "offline")) throw new Rejection("offline");
  await Promise.all(items.map(general.write, general));
  if (service.status.condition === "ready") return items.join();
  return pending.map(({ command, ageMs }) => command + ageMs.toFixed()).join();
}

// Programs derive types from `start`.
export const firstNodes: Parameters<typeof Service.start>[0]["firstNodes"] = [1, 2, 3];

export async function scoped(client: Client<number, number>): Promise<number> {
  await using service = await Service.start({
    name: "sum",
    machine: { initial: 0, apply: (sum, add: number) => sum + add },
  });
  await using remote = client;
  return service.state + remote.state;
}
