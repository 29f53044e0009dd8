import { type Flight, messageKind } from "raftbare/simulator";
import { progress } from "../../engine/flight.js";
import { along, termColour } from "../../model/geometry.js";
import { flightKind, flightLabel, payloadText } from "../../model/words.js";
import { openDrawer } from "../drawer-state.js";
import { inspect, selectedFlight, view } from "../store.js";
import { between } from "./links.js";
import { rowOf } from "./scene.js";
import { Token } from "./token.js";

const HEART = "M 0 8 C -13 -1 -8 -11 0 -4 C 8 -11 13 -1 0 8 Z";
/** A held message waits no farther than this share of its way. */
const HELD_AT = 0.7;
/** More messages would only cover each other. */
const MAX_SHOWN = 60;

/** A message: a heart, a dot for a reply, or its gist in a word. Its colour is that of its term. */
function FlightMark({ flight }: { flight: Flight }) {
  const { moment, now } = view.value;
  const { number, payload, from, to, isHeld } = flight;
  const place = along(between(from, to), Math.min(isHeld ? HELD_AT : 1, progress(flight, now)));
  const term = payload.type === "message" ? payload.message.term : payload.position.term;
  const kind = flightKind(payload);
  const classes = ["flight", kind, `term-${termColour(term)}`];
  if (payload.type === "message" && messageKind(payload.message).startsWith("preVote")) classes.push("pre-vote");
  if (selectedFlight.value === number) classes.push("selected");
  const label = flightLabel(payload, moment.commands);
  const show = (): void => {
    inspect(number);
    openDrawer("Messages");
  };
  return (
    // biome-ignore lint/a11y/noStaticElementInteractions: a shortcut for pointers; the drawer "Messages" has the same list.
    <g class={classes.join(" ")} data-flight={number} onClick={show}>
      <title>{`${from} to ${to}: ${payloadText(payload, moment.witnesses.has(from) || moment.witnesses.has(to))}`}</title>
      {label === undefined ? (
        <g transform={`translate(${place.x} ${place.y})`}>
          <circle class="catch" r={16} />
          {kind === "reply" ? <circle r={5} /> : <path d={HEART} />}
        </g>
      ) : (
        <Token text={isHeld ? `‖ ${label}` : label} place={place} />
      )}
    </g>
  );
}

export function FlightMarks() {
  const flights = [...view.value.moment.flights.values()].filter(({ from, to }) => rowOf(from) >= 0 && rowOf(to) >= 0);
  // Words lie on top of hearts and dots.
  const layer = ({ payload }: Flight): number => Number(!["heartbeat", "reply"].includes(flightKind(payload)));
  const shown = flights.slice(-MAX_SHOWN).sort((one, other) => layer(one) - layer(other));
  return (
    <g aria-hidden="true">
      {shown.map((flight) => (
        <FlightMark key={flight.number} flight={flight} />
      ))}
    </g>
  );
}
