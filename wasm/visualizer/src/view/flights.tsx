import { useLayoutEffect, useRef } from "preact/hooks";
import { type Flight, messageKind } from "raftbare/simulator";
import { progress } from "../engine/flight.js";
import { flightSummary, flightText, payloadText } from "../model/words.js";
import { WIDE } from "./lesson-state.js";
import { pointing } from "./pointing.js";
import { SimulationControls } from "./read-only.js";
import { act, inspect, isPlaying, selectedFlight, view } from "./store.js";

const DELAY_US = 50_000;

/** The name of a message's type in the API. */
function typeName({ payload }: Flight): string {
  const name = payload.type === "message" ? messageKind(payload.message) : "installSnapshot";
  return name[0]!.toUpperCase() + name.slice(1);
}

function Buttons({ flight }: { flight: Flight }) {
  const handlerFor = (what: "deliver" | "lose" | "duplicate" | "hold" | "release") => (): void =>
    act(({ cluster }) => cluster[what](flight.number));
  return (
    <span class="row">
      {flight.isHeld ? (
        <button type="button" onClick={handlerFor("release")}>
          Release
        </button>
      ) : (
        <>
          <button type="button" onClick={handlerFor("deliver")}>
            Deliver now
          </button>
          <button type="button" class="bad" onClick={handlerFor("lose")}>
            Drop
          </button>
          <button type="button" onClick={() => act(({ cluster }) => cluster.delay(flight.number, DELAY_US))}>
            Delay 50 ms
          </button>
          <button type="button" onClick={handlerFor("duplicate")}>
            Duplicate
          </button>
          <button type="button" onClick={handlerFor("hold")}>
            Hold
          </button>
        </>
      )}
    </span>
  );
}

/** Messages in flight. Choose one here or in the picture to deliver, drop, delay, duplicate or hold it. */
export function Flights() {
  const { moment: shown, now } = view.value;
  const flights = [...shown.flights.values()];
  const selected = shown.flights.get(selectedFlight.value ?? -1);
  const chosen = useRef<HTMLDivElement>(null);
  // In a low drawer, the list and the buttons of the chosen message are not in view together. On a wide
  // screen, scrolling would move the diagram away under the pointer that has chosen the message.
  useLayoutEffect(() => {
    if (!WIDE.matches) chosen.current?.scrollIntoView({ block: "nearest" });
  }, [selected?.number]);
  // A message arrives sooner than keys can reach it. So with the keyboard's focus in the list, a message pauses the page.
  const list = useRef<HTMLUListElement>(null);
  const pauseForKeyboard = (): void => {
    if (flights.length > 0 && list.current!.matches(":focus-visible, :has(:focus-visible)")) isPlaying.value = false;
  };
  useLayoutEffect(pauseForKeyboard, [flights.length > 0]);
  return (
    <section class="card flights" aria-label="Messages in flight" onFocusIn={pauseForKeyboard}>
      <h2>
        Messages in flight <small>{flights.length}</small>
      </h2>
      {selected && (
        <div class="message-details" ref={chosen}>
          <p>
            <b>
              {selected.from} → {selected.to}
            </b>{" "}
            {payloadText(
              selected.payload,
              shown.witnesses.has(selected.from) || shown.witnesses.has(selected.to),
              shown.commands,
            )}
          </p>
          <SimulationControls>
            <Buttons flight={selected} />
          </SimulationControls>
          <details>
            <summary>Wire format</summary>
            <code>{flightText(selected, shown.witnesses)}</code>
          </details>
        </div>
      )}
      <ul ref={list} tabIndex={0} aria-label="List of messages" {...pointing}>
        {flights.length === 0 && <li class="faint">No messages in flight.</li>}
        {flights.map((flight) => (
          <li key={flight.number} data-flight={flight.number}>
            <button
              type="button"
              aria-pressed={selectedFlight.value === flight.number}
              onClick={() => inspect(flight.number)}
            >
              <b>
                {flight.from} → {flight.to}
              </b>{" "}
              {flightSummary(flight.payload, shown.commands)} <small>{typeName(flight)}</small>
            </button>
            <meter aria-label="How far it has come" min={0} max={1} value={progress(flight, now)} />
          </li>
        ))}
      </ul>
    </section>
  );
}
