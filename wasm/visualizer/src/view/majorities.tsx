import { questions, type Majority } from "../model/majorities.js";
import { isSimplified } from "./lesson-state.js";
import { steady } from "./steady.js";
import { servers, view } from "./store.js";

const asked = steady(() => {
  const { ballots, commands } = view.peek().moment;
  return questions(servers.value, ballots, isSimplified.value ? commands : undefined);
});

function MajorityRow({ majority }: { majority: Majority }) {
  const { name, voters, have, needed } = majority;
  const isReached = have.length >= needed;
  const { witnesses } = view.peek().moment;
  return (
    <div class="majority">
      {name !== "voters" && <span class="name">{name}</span>}
      <span class="pips" aria-hidden="true">
        {voters.map((id) => (
          <span key={id} class={`pip${have.includes(id) ? " full" : ""}${witnesses.has(id) ? " witness" : ""}`}>
            {id}
          </span>
        ))}
      </span>
      <span class={isReached ? "count reached" : "count"}>
        {have.length} of {voters.length}, {isReached ? "a majority" : `${needed} needed`}
      </span>
    </div>
  );
}

/** The current questions, and the nodes that have agreed. In joint consensus both majorities count. */
export function Majorities() {
  return (
    <div class="majorities">
      {asked.value.map(({ who, text, majorities }) => (
        <div key={who} class="question">
          <span>{text}</span>
          {majorities.map((majority) => (
            <MajorityRow key={majority.name} majority={majority} />
          ))}
        </div>
      ))}
    </div>
  );
}
