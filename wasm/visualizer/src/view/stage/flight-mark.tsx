import { type Flight, messageKind } from "raftbare/simulator";
import { progress } from "../../engine/flight.js";
import { type Place, along, curvePath, termColour, trail } from "../../model/geometry.js";
import { type TokenBox, spread, tokenBox } from "../../model/tokens.js";
import { flightKind, flightLabel, payloadText } from "../../model/words.js";
import { openDrawer } from "../drawer-state.js";
import { isSimplified } from "../lesson-state.js";
import { inspect, selectedFlight, view } from "../store.js";
import { between } from "./links.js";
import { layout, rowOf } from "./scene.js";
import { Token } from "./token.js";

const HEART = "M 0 8 C -13 -1 -8 -11 0 -4 C 8 -11 13 -1 0 8 Z";
/** A held message waits no farther than this share of its way. */
const HELD_AT = 0.7;
/** More messages would only cover each other. */
const MAX_SHOWN = 60;

/** A message: a heart, a dot for a reply, or its gist in a word. Its colour is that of its term. */
function FlightMark({ flight, place }: { flight: Flight; place: Place | TokenBox }) {
  const { moment } = view.value;
  const { number, payload, from, to } = flight;
  const term = payload.type === "message" ? payload.message.term : payload.position.term;
  const kind = flightKind(payload);
  const classes = ["flight", kind, `term-${termColour(term)}`];
  if (payload.type === "message" && messageKind(payload.message).startsWith("preVote")) classes.push("pre-vote");
  if (selectedFlight.value === number) classes.push("selected");
  const show = (): void => {
    inspect(number);
    openDrawer("Messages");
  };
  return (
    // biome-ignore lint/a11y/noStaticElementInteractions: a shortcut for pointers; the drawer "Messages" has the same list.
    <g class={classes.join(" ")} data-flight={number} onClick={show}>
      <title>{`${from} to ${to}: ${payloadText(payload, moment.witnesses.has(from) || moment.witnesses.has(to))}`}</title>
      {"text" in place ? (
        <Token {...place} />
      ) : (
        <g transform={`translate(${place.x} ${place.y})`}>
          <circle class="catch" r={16} />
          {kind === "reply" ? <circle r={5} /> : <path d={HEART} />}
        </g>
      )}
    </g>
  );
}

/** The messages in flight. A word has a trail back to its sender, and lies on top of hearts and dots. */
export function FlightMarks() {
  const { moment, now } = view.value;
  const flights = [...moment.flights.values()].filter(({ from, to }) => rowOf(from) >= 0 && rowOf(to) >= 0);
  const shown = flights.slice(-MAX_SHOWN).map((flight) => {
    const curve = between(flight.from, flight.to);
    const share = Math.min(flight.isHeld ? HELD_AT : 1, progress(flight, now));
    const label = flightLabel(flight.payload, moment.commands, isSimplified.value);
    return { flight, curve, share, place: along(curve, share), label: label && flight.isHeld ? `‖ ${label}` : label };
  });
  const symbols = shown.filter(({ label }) => label === undefined);
  const words = shown.filter(({ label }) => label !== undefined);
  const boxes = spread(
    layout.value,
    words.map(({ label, place }) => tokenBox(layout.value, label!, place)),
  );
  return (
    <g aria-hidden="true">
      {words.map(({ flight, curve, share }, at) => (
        <path key={flight.number} class="trail" d={curvePath(trail(curve, share, boxes[at]!))} />
      ))}
      {symbols.map(({ flight, place }) => (
        <FlightMark key={flight.number} flight={flight} place={place} />
      ))}
      {words.map(({ flight }, at) => (
        <FlightMark key={flight.number} flight={flight} place={boxes[at]!} />
      ))}
    </g>
  );
}
