import { type Board, LAMP } from "../board.js";
import type { Cluster } from "../cluster.js";

/** Nanoseconds over which the lamp and fast pins are summed up. */
const WINDOW = 2e9;
/** Number of changes of a pin that are printed in a window. */
const CHANGES = 10;

export function pinState(pin: number, isHigh: boolean): string {
  return pin === LAMP ? `lamp ${isHigh ? "on" : "off"}` : `GP${pin} ${isHigh ? "high" : "low"}`;
}

/** Prints what the boards do, with the emulated time. */
export class Timeline {
  private start = 0;
  private readonly watched;

  constructor(
    private readonly cluster: Cluster,
    readonly print: (line: string) => void,
  ) {
    this.watched = cluster.boards.map((board) => {
      const changes = new Map<number, number>();
      board.onLine = ({ text }) => this.say(`${board.id}> ${text}`);
      board.onPin = (pin, isHigh) => {
        if (pin === LAMP) return;
        const count = (changes.get(pin) ?? 0) + 1;
        changes.set(pin, count);
        if (count <= CHANGES) this.event(board, pinState(pin, isHigh));
      };
      return { board, changes, lamp: { time: 0, look: "off" } };
    });
  }

  say(text: string): void {
    this.print(`${(this.cluster.now / 1e9).toFixed(3).padStart(8)} ${text}`);
  }

  event(board: Board, text: string): void {
    this.say(`${board.id}  ${text}`);
  }

  /** Call this after each step of time. */
  update(): void {
    const { now } = this.cluster;
    if (now - this.start < WINDOW) return;
    for (const { board, changes, lamp } of this.watched) {
      for (const [pin, count] of changes) {
        if (count > CHANGES)
          this.event(board, `${pinState(pin, board.isHigh(pin))}, after ${count - CHANGES} more changes`);
      }
      changes.clear();
      const time = board.lampTime(now);
      const look = lookOf((time - lamp.time) / (now - this.start));
      if (look !== lamp.look) this.event(board, `lamp was ${look}`);
      [lamp.time, lamp.look] = [time, look];
    }
    this.start = now;
  }
}

/** Describes a lamp that is on for this share of the time. */
function lookOf(share: number): string {
  if (share < 0.3) return share === 0 ? "off" : "mostly off";
  if (share > 0.7) return share > 0.999 ? "on" : "mostly on";
  return "on half of the time";
}
