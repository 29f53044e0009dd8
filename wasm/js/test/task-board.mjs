// A team's task board on three servers, and a day of its use, in simulated time.
import { ids, wait } from "./deployments.mjs";
import { Rejection } from "raftbare/service";

export function reject(why) {
  throw new Rejection(why);
}

/** Returns the machine of a board. Each option is an edit of its first code. A change to a deleted card throws a `TypeError`. */
export function board({ maxTitle = 40, limit = () => 3, explainsRace = false, more = {}, card = {}, ...options } = {}) {
  const change = (state, id, make) => {
    const at = state.cards.findIndex((other) => other.id === id);
    if (explainsRace && at < 0) reject("the card was deleted");
    return { cards: state.cards.with(at, { ...state.cards[at], ...make(state.cards[at]) }) };
  };
  const commands = {
    add({ cards }, { id, title }) {
      if (title.length > maxTitle) reject("the title is too long");
      return { cards: [...cards, { id, title, column: "todo", comments: [], ...card }] };
    },
    move(state, { id, column }, context) {
      if (state.cards.filter((other) => other.column === column).length >= limit(context)) reject("the column is full");
      return change(state, id, () => ({ column }));
    },
    comment: (state, { id, text }) => change(state, id, ({ comments }) => ({ comments: [...comments, text] })),
    remove: ({ cards }, { id }) => ({ cards: cards.filter((other) => other.id !== id) }),
    ...more,
  };
  return {
    initial: { cards: [] },
    needsVersion: ({ type }) => (type in more ? 2 : 1),
    apply: (state, command, context) => commands[command.type](state, command, context),
    ...options,
  };
}

export const add = (id, title = `task ${id}`) => ({ type: "add", id, title });
export const LONG_TITLE = "x".repeat(50);

/** One server deletes a card while another comments on it. */
export async function race(three, first, second, id) {
  await three.at(second).read();
  const comment = { type: "comment", id, text: "late" };
  await Promise.all([three.writeOrReject(first, { type: "remove", id }), three.writeOrReject(second, comment)]);
}

/** Starts the servers. Users add six cards, and meet each rule and a race. */
export async function firstDay(site, options) {
  const moves = [1, 2, 3, 4].map((id) => ({ type: "move", id, column: "doing" }));
  const three = await site.three(
    board(),
    [...[1, 2, 3, 4, 5, 6].map((id) => add(id)), add(7, LONG_TITLE), ...moves],
    options,
  );
  await race(three, three.leader, three.followers[0], 6);
  await wait(1_000);
  return three;
}

export const FIRST_DAY = "1 doing, 2 doing, 3 doing, 4 todo, 5 todo";

/** Describes the cards of each server, apart from those with IDs from 100. */
export async function firstCards(three) {
  const describe = ({ id, column }) => (id < 100 ? [`${id} ${column}`] : []);
  return (await three.states()).map(({ cards }) => cards.flatMap(describe).join(", "));
}

/** Restarts the servers one by one, and calls `use` after each restart. */
export async function rollUnderUse(three, machine, options, use) {
  for (const id of ids) {
    await three.restart(id, machine, options);
    await three.at(id).read();
    await use();
  }
}
