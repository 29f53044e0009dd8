import type { Event, NodeText } from "./recording.js";

interface Position {
  readonly term: number;
  readonly index: number;
}

/** An entry that a board has printed. */
interface Entry {
  readonly term: number;
  /** In the notation: `cmd` or `config({1,2})`. */
  readonly text: string;
}

const START: Position = { term: 0, index: 0 };

function position(text: string): Position {
  const [term = 0, index = 0] = text.split("/").map(Number);
  return { term, index };
}

/**
 * Turns the serial console of a board into events. The table of settings prints what happens, and a service tells its
 * role, term and leader in response to `status`. The messages to other boards are not visible.
 */
export class BoardConsole {
  /** The term and the leader in the status that a service is printing. */
  #service: { readonly term: number; readonly leader: number | undefined } | undefined;
  #rest = "";
  #id: number | undefined;
  #isService = false;
  #isUp = false;
  #role = "follower";
  #term = 0;
  #commit = 0;
  #last = START;
  #snapshot = START;
  #config = "{}";
  #entries = new Map<number, Entry>();
  #shown = "";

  /** Handles text that arrived at a time in microseconds. Returns the resulting events. */
  push(text: string, at: number): readonly Event[] {
    const lines = (this.#rest + text).split(/\r?\n/);
    this.#rest = lines.pop()!;
    return lines.flatMap((line) => this.#read(line, at));
  }

  /** Whether the board has said which node it is. */
  get isKnown(): boolean {
    return this.#id !== undefined;
  }

  /** Reports that the board has stopped responding. */
  end(at: number): readonly Event[] {
    this.#rest = "";
    if (this.#id === undefined || !this.#isUp) return [];
    this.#isUp = false;
    return [{ at, node: this.#id, did: "crash", to: undefined, text: "", now: undefined }];
  }

  #read(line: string, at: number): readonly Event[] {
    const [, serviceId] = /^\* this is node (\d+)$/.exec(line) ?? [];
    if (serviceId !== undefined) [this.#id, this.#isService, this.#service] = [Number(serviceId), true, undefined];
    if (this.#isService) return this.#readService(this.#id!, line, at);
    // A service also prints "* node 2 is absent", about another board.
    const [, id] = /^(?:ok node|\* node(?= \d+ starts in term)) (\d+) /.exec(line) ?? [];
    if (id !== undefined) this.#id = Number(id);
    if (this.#id === undefined) return [];
    const isNew = !this.#isUp;
    const text = this.#handleLine(line);
    if (text === undefined) return [];
    this.#isUp = true;
    const now = this.#state(this.#id);
    const isChanged = now !== this.#shown;
    this.#shown = now;
    const did = isNew || / starts in term /.test(line) ? "start" : "note";
    return [
      { at, node: this.#id, did, to: undefined, text, now: isChanged || isNew ? now : undefined, hidesVote: true },
    ];
  }

  #readService(node: number, line: string, at: number): readonly Event[] {
    const [, term, leader] = /^\* term (\d+)(?: follows (\d+))?$/.exec(line) ?? [];
    if (term !== undefined)
      this.#service = { term: Number(term), leader: leader === undefined ? undefined : Number(leader) };
    const [, role] = /^ok (leader|candidate|follower) applied /.exec(line) ?? [];
    const [, reason] = /^ok (waiting for its cluster.*|opening its store|stopped|removed)$/.exec(line) ?? [];
    const event = { at, node, to: undefined, now: undefined };
    if (role === undefined && reason === undefined) return [];
    const shown = reason ?? "running";
    const wasRunning = this.#isUp && this.#shown === "running";
    const isChanged = !this.#isUp || shown !== this.#shown;
    [this.#isUp, this.#shown] = [true, shown];
    if (role !== undefined && this.#service !== undefined) {
      const status = { ...this.#service, role: role as NodeText["role"] };
      return [{ ...event, did: wasRunning ? "note" : "start", text: "", status }];
    }
    if (!isChanged) return [{ ...event, did: "note", text: "" }];
    // A start makes the earlier role unknown.
    const isDown = reason === "stopped" || reason === "removed";
    return [
      { ...event, did: isDown ? "crash" : "start", text: "" },
      { ...event, did: "note", text: reason ?? "runs" },
    ];
  }

  /** Handles a line. Returns the text of its event, or `undefined` if the line says nothing new. */
  #handleLine(line: string): string | undefined {
    const status = /^ok node \d+ (\w+) term (\d+) commit (\d+) applied \d+ last (\S+) snapshot (\S+) settings/.exec(
      line,
    );
    if (status !== null) {
      const [, role = "", term, commit, last = "", snapshot = ""] = status;
      this.#role = role === "stopped" ? "follower" : role;
      this.#term = Number(term);
      this.#commit = Number(commit);
      this.#last = position(last);
      this.#snapshot = position(snapshot);
      return "";
    }
    const start = /^\* node \d+ starts in term (\d+) at (\S+)$/.exec(line);
    if (start !== null) {
      this.#role = "follower";
      this.#term = Number(start[1]);
      this.#last = position(start[2]!);
      return "";
    }
    const role = /^\* (leader|candidate|follower) .*term (\d+)$/.exec(line);
    if (role !== null) {
      this.#role = role[1]!;
      this.#term = Number(role[2]);
      return "";
    }
    const applied = /^\* (\d+\/\d+) (.*)$/.exec(line);
    if (applied === null)
      return /^ok node .*: there is no store/.test(line) ? "has no store: type `format`" : undefined;
    const { term, index } = position(applied[1]!);
    const isConfig = applied[2]!.startsWith("{");
    if (isConfig) this.#config = applied[2]!;
    this.#entries.set(index, { term, text: isConfig ? `config(${applied[2]})` : "cmd" });
    this.#commit = Math.max(this.#commit, index);
    if (index > this.#last.index) this.#last = { term, index };
    return isConfig ? "" : applied[2]!;
  }

  /** The board in the notation. */
  #state(id: number): string {
    const { term, index } = this.#snapshot;
    const snapshot = index === 0 ? "{}" : this.#config;
    const log = `snapshot ${snapshot} log ${term}/${index}[${this.#log().join(" ")}]`;
    return `${id} ${this.#role} t${this.#term} vote - commit ${this.#commit} ${log}`;
  }

  /** The entries of the log. Boards print neither the first entry of a term nor uncommitted entries. */
  #log(): string[] {
    let { term } = this.#snapshot;
    const texts: string[] = [];
    for (let index = this.#snapshot.index + 1; index <= this.#last.index; index += 1) {
      const entry = this.#entries.get(index);
      const next = entry?.term ?? this.#termAfter(index);
      texts.push(next > term ? `term(${next})` : (entry?.text ?? "cmd"));
      term = Math.max(term, next);
    }
    return texts;
  }

  /** The term of the next entry that is known. */
  #termAfter(index: number): number {
    for (let next = index + 1; next < this.#last.index; next += 1) {
      const entry = this.#entries.get(next);
      if (entry !== undefined) return entry.term;
    }
    return this.#last.term;
  }
}
