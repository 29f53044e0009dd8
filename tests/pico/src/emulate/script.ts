// The language of scripts. A whole script is checked before its first command runs.
import { dirname, isAbsolute, join } from "node:path";
import type { Desk, Some, Who } from "./desk.js";
import { messageOf, readProgram } from "./files.js";
import { Words } from "./words.js";

/** Milliseconds for which `expect` waits, and for which `press` holds a button. */
const [PATIENCE, PRESS] = [20_000, 100];
const COMMANDS = [
  ...(["wait", "press", "set", "type", "expect", "forget", "kill", "start", "cycle"] as const),
  ...(["cut", "loop", "noise", "mend", "install", "swap", "measure", "repeat", "end"] as const),
];

type Command = (typeof COMMANDS)[number];
type Action = (desk: Desk) => void;

export interface Step {
  /** File and line number. */
  readonly place: string;
  readonly line: string;
  readonly act: Action;
}

/** Returns the steps of a script, or fails with one line for each mistake. */
export function parse(text: string, file: string, boards: number): Step[] {
  const parser = new Parser(dirname(file), boards);
  const mistakes: string[] = [];
  text.split(/\r\n|\r|\n/).forEach((line, index) => {
    const place = `${file}:${index + 1}`;
    try {
      parser.add(new Words(line), place);
    } catch (error) {
      mistakes.push(`${place}: ${messageOf(error)}`);
    }
  });
  for (const { place } of parser.loops) mistakes.push(`${place}: \`repeat\` is not closed: add a line with \`end\``);
  if (mistakes.length > 0) throw new Error(mistakes.join("\n"));
  if (parser.steps.length === 0) throw new Error(`${file} has no commands: begin with \`wait 10 s\``);
  return parser.steps;
}

class Parser {
  readonly steps: Step[] = [];
  /** The open loops, the innermost last. */
  readonly loops: Array<{ place: string; steps: Step[] }> = [];
  private hasFound = false;

  constructor(
    private readonly folder: string,
    private readonly boards: number,
  ) {}

  add(words: Words, place: string): void {
    if (words.isEmpty) return;
    if (words.line.includes("\ufffd")) throw new Error("the line is not valid UTF-8: save the script as UTF-8");
    const { steps } = this.loops.at(-1) ?? this;
    const command = words.need(...COMMANDS);
    if (command !== "end") steps.push({ place, line: words.line, act: this.action(command, words, place) });
    else if (this.loops.pop() === undefined) throw new Error("`end` has no `repeat`: remove it");
    if (!words.isEmpty) words.fail("the end of the line");
  }

  private action(command: Exclude<Command, "end">, words: Words, place: string): Action {
    switch (command) {
      case "wait": {
        const ms = words.milliseconds();
        return (desk) => desk.cluster.run(ms);
      }
      case "press": {
        const [who, pin, ms] = [this.who(words), words.pin(), words.take("for") ? words.milliseconds() : PRESS];
        return (desk) => desk.press(who, pin, ms);
      }
      case "set": {
        const [who, pin, volts] = [this.who(words), words.pin(), words.volts()];
        return (desk) => desk.boards(who).forEach((board) => board.pins.drive(pin, volts));
      }
      case "type": {
        const [who, text] = [this.who(words), words.text("a line for the console")];
        return (desk) => desk.boards(who).forEach((board) => board.type(text));
      }
      case "expect":
        return this.expectation(words);
      case "forget":
        return (desk) => desk.forget();
      case "kill":
      case "start":
      case "cycle": {
        const who = this.who(words);
        return (desk) => desk[command](who);
      }
      case "cut":
      case "loop":
      case "noise":
      case "mend":
        return this.rewiring(command, words);
      case "install": {
        const [who, file] = [this.who(words), words.text("a .uf2 or ELF file")];
        const image = readProgram(isAbsolute(file) ? file : join(this.folder, file));
        return (desk) => desk.install(who, image);
      }
      case "swap": {
        const who = this.who(words);
        const shelf = words.text("the name of a shelf, such as `drawer`").toLowerCase();
        return (desk) => desk.swap(who, shelf);
      }
      case "measure":
        words.need("flash");
        return ({ cluster }) => cluster.boards.forEach((board) => board.wear.restart(cluster.now));
      case "repeat": {
        const steps: Step[] = [];
        this.loops.push({ place, steps });
        const rounds = words.number(1, Number.MAX_SAFE_INTEGER) ?? words.fail("a number of rounds, 1 or more");
        return (desk) => {
          for (let round = 0; round < rounds; round += 1) desk.play(steps);
        };
      }
    }
  }

  private rewiring(command: "cut" | "loop" | "noise" | "mend", words: Words): Action {
    const one = this.who(words);
    const isOneWay = command === "cut" && words.take("to") !== undefined;
    const other = words.isEmpty && !isOneWay ? "all" : this.who(words);
    this.checkNeighbours(one, other);
    return (desk) => {
      const [{ now }, boards] = [desk.cluster, desk.boards(one)];
      for (const cable of desk.cables(one, other)) {
        if (command === "cut") cable.cut(now, isOneWay ? boards : undefined);
        else if (command === "loop") cable.loop(now, boards);
        else if (command === "noise") cable.addNoise();
        else cable.mend();
      }
    };
  }

  private expectation(words: Words): Action {
    if (words.take("flash")) {
      words.need("lasts");
      const years = words.years();
      return (desk) => desk.expectLife(years);
    }
    const some: Some = words.take("any", "one") ?? this.who(words, "flash, any, one, ");
    this.hasFound ||= some === "any" || some === "one";
    const limit = (): number | undefined => (words.take("within") ? words.milliseconds() : undefined);
    const text = words.quoted();
    if (text !== undefined || words.take("restart")) {
      const within = limit() ?? PATIENCE;
      return (desk) => (text === undefined ? desk.expectRestart(some, within) : desk.expectText(some, text, within));
    }
    const pin = words.pin(', lamp, restart, or a "text" in quotes');
    const isHigh = ["high", "on"].includes(words.need("high", "low", "on", "off"));
    const early = limit();
    const hold = words.take("for") ? words.milliseconds() : 0;
    const within = early ?? limit() ?? (hold > 0 ? 0 : PATIENCE);
    return (desk) => desk.expectPin(some, pin, isHigh, within, hold);
  }

  private who(words: Words, more = ""): Who {
    const who = words.take("all", "found", "others") ?? words.number(1, this.boards);
    if ((who === "found" || who === "others") && !this.hasFound) {
      throw new Error(`\`${who}\` needs \`expect one\` or \`expect any\` in an earlier line`);
    }
    return who ?? words.fail(`${more}all, found, others, or a board from 1 to ${this.boards} (see --boards)`);
  }

  private checkNeighbours(one: Who, other: Who): void {
    if (typeof one !== "number" || typeof other !== "number") return;
    if (one !== other && [1, this.boards - 1].includes(Math.abs(one - other))) return;
    throw new Error(`no cable connects boards ${one} and ${other}: name two neighbours in the ring`);
  }
}
