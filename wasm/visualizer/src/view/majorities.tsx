import { counted } from "../model/counts.js";
import { type Majority, type Tally, tallies } from "../model/majorities.js";
import { counts, isSimplified } from "./lesson-state.js";
import { computedByValue } from "./computed-by-value.js";
import { servers, view } from "./store.js";

const shownTallies = computedByValue(() => {
  const { moment } = view.peek();
  if (counts.value !== undefined) return counted(counts.value, servers.value, moment, isSimplified.value);
  if (moment.unknown?.messages) return [];
  const all = tallies(servers.value, moment.receivedVotes, isSimplified.value ? moment.commands : undefined);
  // Without its log, a recording does not tell a node's voters.
  return all.filter(({ majorities }) => majorities.every(({ voters }) => voters.length > 0));
});

function MajorityRow({ majority, tally }: { majority: Majority; tally: Tally }) {
  const { name, voters, have, needed } = majority;
  const isReached = have.length >= needed;
  const classes = tally.isOldTermMajority ? "count not-enough" : isReached ? "count reached" : "count";
  const { witnesses } = view.peek().moment;
  return (
    <div class="majority">
      {name !== "voters" && <span class="name">{name}</span>}
      <span class="tally-voters" aria-hidden="true">
        {voters.map((id) => (
          <span
            key={id}
            class={`tally-voter${have.includes(id) ? " agreed" : ""}${witnesses.has(id) ? " witness" : ""}`}
          >
            {id}
          </span>
        ))}
      </span>
      <span class={classes}>
        {have.length} of {voters.length}
        <span class="verdict">{isReached ? ", a majority" : tally.who === undefined ? "" : `, ${needed} needed`}</span>
        {tally.isOldTermMajority && ", not committed"}
      </span>
    </div>
  );
}

/** The current tallies, and the nodes that have agreed. In joint consensus both majorities count. */
export function Majorities() {
  return (
    <div class="majorities">
      {shownTallies.value.map((tally) => (
        <div key={tally.text} class="tally">
          <span>{tally.text}</span>
          {tally.majorities.map((majority) => (
            <MajorityRow key={majority.name} majority={majority} tally={tally} />
          ))}
        </div>
      ))}
    </div>
  );
}
