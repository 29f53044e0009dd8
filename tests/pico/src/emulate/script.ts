// The language of scripts. A whole script is checked before its first command runs.
import { dirname, isAbsolute, join } from "node:path";
import { messageOf, readProgram } from "./files.js";
import type { Step } from "./runner.js";
import type { Quantifier, Selector } from "./selection.js";
import { Tokens } from "./tokens.js";

// Milliseconds for which `expect` waits, and for which `press` holds a button.
const DEFAULT_TIMEOUT_MS = 20_000;
const DEFAULT_PRESS_MS = 100;

const COMMANDS = [
  ...(["wait", "press", "set", "type", "expect", "never", "forget", "kill", "start", "cycle"] as const),
  ...(["cut", "loop", "noise", "mend", "install", "swap", "measure", "repeat", "end"] as const),
];

type Command = (typeof COMMANDS)[number];
type Action = Step["action"];

/** Returns the steps of a script, or fails with one line for each error. */
export function parse(text: string, file: string, boards: number): Step[] {
  const parser = new Parser(dirname(file), boards);
  const errors: string[] = [];
  text.split(/\r\n|\r|\n/).forEach((line, index) => {
    const location = `${file}:${index + 1}`;
    try {
      parser.add(new Tokens(line), location);
    } catch (error) {
      errors.push(`${location}: ${messageOf(error)}`);
    }
  });
  for (const { location } of parser.loops)
    errors.push(`${location}: \`repeat\` is not closed: add a line with \`end\``);
  if (errors.length > 0) throw new Error(errors.join("\n"));
  if (parser.steps.length === 0) throw new Error(`${file} has no commands: begin with \`wait 10 s\``);
  return parser.steps;
}

class Parser {
  readonly steps: Step[] = [];
  /** The open loops, the innermost last. */
  readonly loops: Array<{ location: string; steps: Step[] }> = [];
  /** Whether an earlier line gives `found` and `others` their meaning. */
  private hasFound = false;

  constructor(
    private readonly directory: string,
    private readonly boards: number,
  ) {}

  add(tokens: Tokens, location: string): void {
    if (tokens.isEmpty) return;
    if (tokens.line.includes("\ufffd")) throw new Error("the line is not valid UTF-8: save the script as UTF-8");
    const steps = this.loops.at(-1)?.steps ?? this.steps;
    const command = tokens.expect(...COMMANDS);
    if (command === "end") {
      if (this.loops.length === 0) throw new Error("`end` has no `repeat`: remove it");
      this.loops.pop();
    } else {
      const action = this.action(command, tokens, location);
      steps.push({ location, line: tokens.line, action });
    }
    if (!tokens.isEmpty) tokens.fail("the end of the line");
  }

  private action(command: Exclude<Command, "end">, tokens: Tokens, location: string): Action {
    switch (command) {
      case "wait": {
        const ms = tokens.milliseconds();
        return (runner) => runner.cluster.run(ms);
      }
      case "press": {
        const selector = this.selector(tokens);
        const pin = tokens.pin();
        const ms = tokens.take("for") ? tokens.milliseconds() : DEFAULT_PRESS_MS;
        return (runner) => runner.press(selector, pin, ms);
      }
      case "set": {
        const selector = this.selector(tokens);
        const pin = tokens.pin();
        const volts = tokens.volts();
        return (runner) => runner.selection.boards(selector).forEach((board) => board.pins.drive(pin, volts));
      }
      case "type": {
        const selector = this.selector(tokens);
        const text = tokens.text("a line for the console");
        return (runner) => runner.type(selector, text);
      }
      case "expect":
        return this.expectation(tokens);
      case "never": {
        tokens.expect("two");
        const pin = tokens.pin();
        tokens.expect("high", "on");
        return (runner) => runner.expectations.neverTwo(pin);
      }
      case "forget":
        return (runner) => runner.expectations.skipLines("all");
      case "kill":
      case "start":
      case "cycle": {
        const selector = this.selector(tokens);
        return (runner) => runner[command](selector);
      }
      case "cut":
      case "loop":
      case "noise":
      case "mend":
        return this.rewiring(command, tokens);
      case "install": {
        const selector = this.selector(tokens);
        const file = tokens.text("a .uf2 or ELF file");
        const image = readProgram(isAbsolute(file) ? file : join(this.directory, file));
        return (runner) => runner.install(selector, image);
      }
      case "swap": {
        const selector = this.selector(tokens);
        const shelf = tokens.text("the name of a shelf, such as `drawer`").toLowerCase();
        return (runner) => runner.swap(selector, shelf);
      }
      case "measure":
        tokens.expect("flash");
        return ({ cluster }) => cluster.boards.forEach((board) => board.wear.reset(cluster.now));
      case "repeat": {
        const steps: Step[] = [];
        this.loops.push({ location, steps });
        const rounds = tokens.number(1, Number.MAX_SAFE_INTEGER) ?? tokens.fail("a number of rounds, 1 or more");
        return (runner) => {
          for (let round = 0; round < rounds; round += 1) runner.play(steps);
        };
      }
    }
  }

  private rewiring(command: "cut" | "loop" | "noise" | "mend", tokens: Tokens): Action {
    const one = this.selector(tokens);
    const isOneWay = command === "cut" && tokens.take("to") !== undefined;
    const other = tokens.isEmpty && !isOneWay ? "all" : this.selector(tokens);
    this.checkNeighbours(one, other);
    return (runner) => {
      const { now } = runner.cluster;
      const boards = runner.selection.boards(one);
      for (const cable of runner.selection.cables(one, other)) {
        if (command === "cut") cable.cut(now, isOneWay ? boards : undefined);
        else if (command === "loop") cable.loop(now, boards);
        else if (command === "noise") cable.addNoise();
        else cable.repair();
      }
    };
  }

  private expectation(tokens: Tokens): Action {
    if (tokens.take("flash")) {
      tokens.expect("lasts");
      const years = tokens.years();
      return (runner) => runner.expectations.flashLifetime(years);
    }
    const quantifier: Quantifier = tokens.take("any", "one") ?? this.selector(tokens, "flash, any, one, ");
    if (quantifier === "any" || quantifier === "one") this.hasFound = true;
    const limit = (): number | undefined => (tokens.take("within") ? tokens.milliseconds() : undefined);
    const text = tokens.quoted();
    if (text !== undefined || tokens.take("restart")) {
      const within = limit() ?? DEFAULT_TIMEOUT_MS;
      return (runner) =>
        text === undefined
          ? runner.expectations.restart(quantifier, within)
          : runner.expectations.text(quantifier, text, within);
    }
    const pin = tokens.pin(', lamp, restart, or a "text" in quotes');
    const isHigh = ["high", "on"].includes(tokens.expect("high", "low", "on", "off"));
    // `within` can stand before or after `for`. With only `for`, the pin must have its level from now on.
    const limitBeforeHold = limit();
    const hold = tokens.take("for") ? tokens.milliseconds() : 0;
    const within = limitBeforeHold ?? limit() ?? (hold > 0 ? 0 : DEFAULT_TIMEOUT_MS);
    return (runner) => runner.expectations.pin(quantifier, pin, isHigh, within, hold);
  }

  private selector(tokens: Tokens, alternatives = ""): Selector {
    const selector = tokens.take("all", "found", "others") ?? tokens.number(1, this.boards);
    if ((selector === "found" || selector === "others") && !this.hasFound) {
      throw new Error(`\`${selector}\` needs \`expect one\` or \`expect any\` in an earlier line`);
    }
    return (
      selector ?? tokens.fail(`${alternatives}all, found, others, or a board from 1 to ${this.boards} (see --boards)`)
    );
  }

  private checkNeighbours(one: Selector, other: Selector): void {
    if (typeof one !== "number" || typeof other !== "number") return;
    // The last board is a neighbour of the first.
    if (one !== other && [1, this.boards - 1].includes(Math.abs(one - other))) return;
    throw new Error(`no cable connects boards ${one} and ${other}: name two neighbours in the ring`);
  }
}
