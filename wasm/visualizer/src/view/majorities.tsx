import { questions, type Majority } from "../model/majorities.js";
import { view } from "./store.js";

function MajorityRow({ majority }: { majority: Majority }) {
  const { name, voters, have, needed } = majority;
  const isReached = have.length >= needed;
  const { witnesses } = view.value.moment;
  return (
    <div class="majority">
      <span class="name">{name}</span>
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
  const { servers, moment } = view.value;
  return (
    <div class="majorities">
      {questions(servers, moment.ballots).map(({ who, text, majorities }) => (
        <div key={who} class="question">
          <h3>{text}</h3>
          {majorities.map((majority) => (
            <MajorityRow key={majority.name} majority={majority} />
          ))}
        </div>
      ))}
    </div>
  );
}
