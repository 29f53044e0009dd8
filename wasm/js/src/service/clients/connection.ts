import { count, object } from "../../check.js";
import type { Question, Reply, When } from "../../client/connection.js";
import { reason } from "../error.js";

/** The part of a `WebSocket` that a server uses for a client. */
export interface TextSocket {
  readonly readyState: number;
  readonly bufferedAmount: number;
  send(text: string): void;
  close(): void;
  /** Ends the connection without waiting for the other side. The package ws has this. */
  terminate?(): void;
  addEventListener(type: "message", listener: (event: { readonly data: unknown }) => void): void;
  addEventListener(type: "close" | "error", listener: () => void): void;
}

const OPEN = 1;
/** The most questions of a client that are being answered. Others wait. */
const MOST_AT_ONCE = 64;
/** A client that lets more characters of questions wait, or more bytes of answers, loses its connection. */
const MOST_WAITING = 1 << 26;
/** The most characters of an answer in one message. A page sees only whole messages, and needs to see progress. */
const PART = 1 << 14;
/** A connection ends after this time without a question. A client that watches asks more often. */
const IDLE_MS = 120_000;

/** Answers the questions of a client, in the form of `core/server/src/rpc/web.rs`. `answer` must not reject. */
export function answerQuestions(socket: TextSocket, answer: (question: Question) => Promise<Reply>): void {
  const queue: string[] = [];
  let [running, queued] = [0, 0];
  const drop = (): void => (socket.terminate === undefined ? socket.close() : socket.terminate());
  const idle = setTimeout(drop, IDLE_MS).unref();
  const work = async (): Promise<void> => {
    running += 1;
    for (let text = queue.shift(); text !== undefined && socket.readyState === OPEN; text = queue.shift()) {
      queued -= text.length;
      const messages = await reply(text, answer);
      if (socket.bufferedAmount > MOST_WAITING) drop();
      if (socket.readyState === OPEN) for (const message of messages) socket.send(message);
    }
    running -= 1;
  };
  socket.addEventListener("message", ({ data }) => {
    // Bytes come from a node that has taken this address for that of a relay.
    if (typeof data !== "string" || queued > MOST_WAITING) return drop();
    idle.refresh();
    queue.push(data);
    queued += data.length;
    if (running < MOST_AT_ONCE) void work();
  });
  socket.addEventListener("close", () => clearTimeout(idle));
  // The end of the connection follows. Without a listener, some sockets throw.
  socket.addEventListener("error", () => {});
}

/** Returns the messages that answer a question. */
async function reply(text: string, answer: (question: Question) => Promise<Reply>): Promise<string[]> {
  let id = 0;
  try {
    const given = object(JSON.parse(text), "the question");
    id = count(given.id, "id");
    const whole = JSON.stringify({ id, reply: await answer(questionIn(object(given.ask, "ask"))) });
    return given.parts === true ? partsOf(whole) : [whole];
  } catch (error) {
    return [JSON.stringify({ id, reply: { invalid: `this node cannot answer the question: ${reason(error)}` } })];
  }
}

function questionIn(ask: Record<string, unknown>): Question {
  const [kind = ""] = Object.keys(ask);
  const fields = object(ask[kind], `ask.${kind}`);
  const number = (name: string): number => count(fields[name], name);
  switch (kind) {
    case "write":
      return {
        write: {
          session: number("session"),
          number: number("number"),
          openFrom: number("openFrom"),
          command: fields.command,
        },
      };
    case "read":
      return { read: { known: number("known") } };
    case "watch":
      return { watch: { known: number("known") } };
    case "query":
      return { query: { when: whenIn(fields.when), query: fields.query } };
    case "end":
      return { end: { session: number("session"), openFrom: number("openFrom") } };
    default:
      throw new TypeError("ask must be write, read, watch, query or end");
  }
}

function whenIn(when: unknown): When {
  return when === "fresh" || when === "old" ? when : { changed: count(object(when, "when").changed, "when.changed") };
}

/** Cuts a long answer into messages that begin with `+`, and a last one that begins with `=`. */
function partsOf(whole: string): string[] {
  if (whole.length <= PART) return [whole];
  const parts = [];
  for (let at = 0; at < whole.length; ) {
    // A message must not end between the two halves of a character.
    const end = at + PART + Number((whole.codePointAt(at + PART - 1) ?? 0) > 0xffff);
    parts.push((end < whole.length ? "+" : "=") + whole.slice(at, end));
    at = end;
  }
  return parts;
}
