import type { Step } from "raftbare/simulator";
import { arrivalLine, clientLatency } from "./client.js";
import type { Moment, Outgoing } from "./moment.js";
import { addNote } from "./notes.js";
import { startRead } from "./reads.js";
import { addRequest } from "./record.js";

/** Far more than a held key sends within one latency. Only a scenario can ask for more. */
const MAX_OUTGOING = 1_000;

const SENDING = /^#: client (?:(propose) (\d{1,9})((?: \S+){1,32})|(read|show) (\d{1,9}))$/;

/** Follows the requests of the client from their sending to their arrival. Throws if a line of the client is invalid. */
export function followClient(moment: Moment, { line }: Step): void {
  const [oldest, ...others] = moment.outgoing;
  const hasArrived = oldest !== undefined && oldest.arrivesAt <= moment.now;
  if (line === "#: client lost" && oldest !== undefined) {
    moment.outgoing = others;
    lose(moment, oldest);
  } else if (hasArrived && line === arrivalLine(oldest)) {
    moment.outgoing = others;
  } else if (line.startsWith("#: client refused ")) {
    nameRefused(moment, readCommands(moment, line.split(" ").slice(3)));
  } else if (line.startsWith("#: command ")) {
    readCommands(moment, [line.split(" ").slice(3).join(" ")]);
  } else if (line.startsWith("#: client")) {
    send(moment, line);
  }
}

function send(moment: Moment, line: string): void {
  const [, propose, proposeTo, texts, verb = propose, to = proposeTo] = SENDING.exec(line) ?? [];
  if (verb === undefined) throw new SyntaxError(`the client cannot do "${line}": write "#: client propose 1 x%3D7"`);
  if (moment.outgoing.length >= MAX_OUTGOING)
    throw new RangeError(`the client has at most ${MAX_OUTGOING} requests on their way: let some time pass`);
  const request: Outgoing = {
    verb: verb as Outgoing["verb"],
    to: Number(to),
    commands: readCommands(moment, texts?.trim().split(" ") ?? []),
    sentAt: moment.now,
    // Requests arrive in order, also after the latency was lowered.
    arrivesAt: Math.max(moment.now + clientLatency(moment), moment.outgoing.at(-1)?.arrivesAt ?? 0),
  };
  moment.outgoing = [...moment.outgoing, request];
}

/** Decodes commands, and keeps the client from using their values again. */
function readCommands(moment: Moment, texts: readonly string[]): string[] {
  const commands = texts.map(decode);
  for (const command of commands) {
    const [, value] = /^x = (\d{1,9})$/.exec(command) ?? [];
    if (value !== undefined) moment.highestValue = Math.max(moment.highestValue ?? 0, Number(value));
  }
  return commands;
}

function decode(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    throw new SyntaxError(`"${text}" is not the text of a command: write it with encodeURIComponent`);
  }
}

function lose(moment: Moment, { verb, to, commands }: Outgoing): void {
  if (verb !== "propose") return startRead(moment, to, undefined);
  for (const command of commands) addRequest(moment, { kind: "command", node: to, status: "lost", command });
  addNote(moment, "client", [to], `${to} is down: ${commands.join(", ")} is lost, and the client gets no answer.`);
}

/** A refused batch is one request without a name. Each of its commands gets its own. */
function nameRefused(moment: Moment, commands: readonly string[]): void {
  const refused = moment.requests.at(-1);
  if (refused?.status !== "refused" || refused.command !== undefined) return;
  moment.requests = moment.requests.slice(0, -1);
  for (const command of commands) addRequest(moment, { ...refused, command });
}
