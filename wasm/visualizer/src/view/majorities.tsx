import { counted } from "../model/counts.js";
import { type Majority, type Question, questions } from "../model/majorities.js";
import { counts, isSimplified } from "./lesson-state.js";
import { steady } from "./steady.js";
import { servers, view } from "./store.js";

const asked = steady(() => {
  const { moment } = view.peek();
  if (counts.value !== undefined) return counted(counts.value, servers.value, moment, isSimplified.value);
  return questions(servers.value, moment.ballots, isSimplified.value ? moment.commands : undefined);
});

function MajorityRow({ majority, question }: { majority: Majority; question: Question }) {
  const { name, voters, have, needed } = majority;
  const isReached = have.length >= needed;
  const look = question.isNotEnough ? "count not-enough" : isReached ? "count reached" : "count";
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
      <span class={look}>
        {have.length} of {voters.length}
        <span class="verdict">
          {isReached ? ", a majority" : question.who === undefined ? "" : `, ${needed} needed`}
        </span>
        {question.isNotEnough && ", not committed"}
      </span>
    </div>
  );
}

/** The current questions, and the nodes that have agreed. In joint consensus both majorities count. */
export function Majorities() {
  return (
    <div class="majorities">
      {asked.value.map((question) => (
        <div key={question.text} class="question">
          <span>{question.text}</span>
          {question.majorities.map((majority) => (
            <MajorityRow key={majority.name} majority={majority} question={question} />
          ))}
        </div>
      ))}
    </div>
  );
}
