import type { Board } from "./board.js";
import { MS, Ring } from "./ring.js";

/** A node that has been leader for this many seconds has heard from a majority. */
const SETTLED = 0.15;

/** A ring that tests operate through its consoles. Most of the commands are those of the settings firmware. */
export class Cluster extends Ring {
  /** Sends a console command, and returns its response. */
  ask(board: Board, line: string): string {
    const firstLine = board.lines.length;
    board.type(line);
    const isResponse = (text: string): boolean => /^(ok|error) /.test(text);
    return this.until(`an answer of node ${board.id} to \`${line}\``, () =>
      board.lines.slice(firstLine).find(({ text }) => isResponse(text)),
    ).text;
  }

  /** Waits until each of these boards has printed this text since its last boot. */
  expect(text: string, boards: readonly Board[] = this.boards): void {
    for (const board of boards) {
      const isPrinted = (): boolean =>
        board.lines.slice(board.linesBeforeBoot).some((line) => line.text.includes(text));
      this.until(`node ${board.id} to say \`${text}\``, isPrinted);
    }
  }

  /** Bootstraps the cluster: formats each board, and gives the first board the initial voters. */
  found(): void {
    for (const { id, lines } of this.boards) {
      this.until(`node ${id} to start`, () => lines.some(({ text }) => text.startsWith(noStoreLine(id))));
    }
    const [first, ...others] = this.boards;
    for (const board of others) expectResponse(this.ask(board, "format"), "ok formatting");
    const ids = this.boards.map(({ id }) => id);
    if (first !== undefined) expectResponse(this.ask(first, `format ${ids.join(" ")}`), "ok formatting");
    this.leader();
  }

  /** Waits for a leader that has settled. */
  leader(): Board {
    return this.until("a leader", () => {
      const leader = this.checker.leader;
      return leader !== undefined && this.now / 1e9 - leader.since > SETTLED && leader.board;
    });
  }

  /** The running boards except the leader. */
  followers(): Board[] {
    const leader = this.leader();
    return this.boards.filter((board) => board !== leader && board.hasPower);
  }

  /** Sets a key at the leader, and waits until all running boards have applied the write. */
  put(key: string, value: string): void {
    const index = this.atLeader(`put ${key} ${value}`, /^ok (?:added|changed) at \d+\/(\d+) in \d+ ms$/);
    const boards = this.boards.filter((board) => board.hasPower);
    for (const board of boards) this.catchUp(board, Number(index));
  }

  /** Waits until a board has applied the entry at this index, by default the leader's commit index. */
  catchUp(board: Board, index = this.statusNumber(this.leader(), "commit")): void {
    let polledAt = this.now;
    this.until(`node ${board.id} to apply the entry at ${index}`, () => {
      if (this.checker.appliedBy(board) >= index) return true;
      // The console drops lines in a burst of entries, so poll the status too.
      if (this.now - polledAt < 500 * MS) return false;
      polledAt = this.now;
      return (this.statusField(board, "applied") ?? 0) >= index;
    });
  }

  /** Reads a key at the leader. */
  get(key: string): string {
    return this.atLeader(`get ${key}`, new RegExp(`^ok ${key} = (.*) in \\d+ ms$`));
  }

  /** A number in the `status` of a board. */
  statusNumber(board: Board, name: string): number {
    const found = this.statusField(board, name);
    if (found === undefined) throw new Error(`node ${board.id} has no ${name} in its status\n${this.transcript()}`);
    return found;
  }

  private statusField(board: Board, name: string): number | undefined {
    const found = new RegExp(` ${name} (\\d+)`).exec(this.ask(board, "status"));
    return found === null ? undefined : Number(found[1]);
  }

  private atLeader(line: string, expected: RegExp): string {
    let response = "";
    // A command can fail during a change of leader.
    for (let attempt = 0; attempt < 20; attempt += 1) {
      response = this.ask(this.leader(), line);
      const found = expected.exec(response);
      if (found !== null) return found[1] ?? "";
      this.run(300);
    }
    throw new Error(`the answer to \`${line}\` was \`${response}\`, again and again\n${this.transcript()}`);
  }
}

const noStoreLine = (id: number): string => `* node ${id} has no store: there is no store yet: \`format\``;

function expectResponse(response: string, expected: string): void {
  if (response !== expected) throw new Error(`the answer is \`${response}\`, not \`${expected}\``);
}
