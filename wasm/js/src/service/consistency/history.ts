import { hashSaved } from "../machine/checksum.js";

/** How many commands a node remembers. */
export const MAX_COMMANDS = 4_096;

/** What has led to a state, whatever `apply` does: a hash of the writers' serials, and the index and hash of each recent command. */
export type Origin = readonly [serials: number, commands: readonly (readonly [index: number, hash: number])[]];

/** Returns whether two nodes have applied the same commands, as far as both remember. */
export function isSameOrigin([serials, commands]: Origin, [otherSerials, others]: Origin): boolean {
  const first = Math.max(commands[0]?.[0] ?? Infinity, others[0]?.[0] ?? Infinity);
  const [own, theirs] = [commands, others].map((list) => list.filter(([index]) => index >= first).join());
  return serials === otherSerials && own === theirs;
}

/** The commands that a node has applied since its last snapshot load. They tell other code from another log. */
export class History {
  readonly #commands = new Map<number, number>();
  /** The state is the same from this index to {@link last}. */
  #changed = 0;
  /** The applied index, or 0 while it is unknown. */
  last = 0;

  onLoad(): void {
    this.#commands.clear();
    this.#changed = this.last = 0;
  }

  /** Called before a command is applied. */
  onCommand(index: number, command: Uint8Array): void {
    this.#changed = index;
    this.#commands.set(index, hashSaved(command));
    if (this.#commands.size > MAX_COMMANDS) this.#commands.delete(this.#commands.keys().next().value!);
  }

  onApplied(index: number): void {
    this.#changed ||= index;
    this.last = index;
  }

  /** Returns whether the current state is the state after this index. */
  isCurrent(index: number): boolean {
    return this.#changed <= index && index <= this.last;
  }

  /** `serials` is the hash of the serials after this index. */
  originAt(index: number, serials: number): Origin {
    return [serials, [...this.#commands].filter(([at]) => at <= index)];
  }
}
