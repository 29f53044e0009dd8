import { type Flight, type Payload, messageKind } from "raftbare/simulator";
import { READ_LABEL } from "../../engine/client.js";
import { progress } from "../../engine/flight.js";
import { payloadOf } from "../../engine/recording.js";
import type { ClientMessage } from "../../model/client.js";
import { arrowPath, termColour } from "../../model/geometry.js";
import { rowY } from "../../model/layout.js";
import { type BlockedMessage, blockedMessages, blockedRoute } from "../../model/partition.js";
import { isRejection } from "../../model/refusal.js";
import { type Exchange, type Token, type Trip, placeTokens, route } from "../../model/traffic.js";
import { flightKind, flightLabel, isResponse, payloadText } from "../../model/words.js";
import { openDrawer } from "../drawer-state.js";
import { isSimplified } from "../lesson-state.js";
import { pointedEnds } from "../pointing.js";
import { capturePointer } from "../press.js";
import { inspect, recording, selectedFlight, timeline, view } from "../store.js";
import { clientState } from "./client.js";
import { ids, layout, rowOf, showsProgress } from "./scene.js";

const HEART = "M 0 8 C -13 -1 -8 -11 0 -4 C 8 -11 13 -1 0 8 Z";
/** More messages would only cover each other. */
const MAX_SHOWN = 60;

function exchangeOf(from: number, to: number, isResponse: boolean): Exchange {
  return { caller: rowOf(isResponse ? to : from), callee: rowOf(isResponse ? from : to), isResponse };
}

function pathOf(exchange: Exchange): string {
  return arrowPath(route(layout.value, exchange, ids.value.length));
}

/** A label that points in the message's direction. The badge of a request names its sender. */
function Tag({ token: { text, width, height, badge }, trip }: { token: Token; trip: Trip }) {
  const x = width / 2;
  const y = height / 2;
  const ahead = trip.isResponse ? -1 : 1;
  const outline = `M ${ahead * x} 0 l ${-ahead * 7} ${y} H ${-ahead * x} V ${-y} H ${ahead * (x - 7)} Z`;
  const badgeX = text === undefined ? 0 : y - x + 1;
  return (
    <g class="token">
      <path class="tag" d={outline} />
      {badge !== undefined && (
        <g class="badge" transform={`translate(${badgeX} 0)`}>
          <circle r={y - 2.5} />
          <text>{badge}</text>
        </g>
      )}
      <text x={(badge === undefined ? 0 : y - 1) - ahead * 2}>{text}</text>
    </g>
  );
}

function termClass(payload: Payload): string {
  return `term-${termColour(payload.type === "message" ? payload.message.term : payload.position.term)}`;
}

function HeartOrDot({ payload }: { payload: Payload }) {
  return isResponse(payload) ? <circle class="tag" r={5.5} /> : <path class="tag" d={HEART} />;
}

/** A message in flight: a heart for a heartbeat, a dot for a response, or else a label. Its colour shows its term. */
function FlightMark({ flight, trip, token }: { flight: Flight; trip: Trip; token: Token }) {
  const { witnesses, commands } = view.value.moment;
  const { number, payload, from, to } = flight;
  const classes = ["flight", flightKind(payload), termClass(payload)];
  if (payload.type === "message" && messageKind(payload.message).startsWith("preVote")) classes.push("pre-vote");
  if (selectedFlight.value === number) classes.push("selected");
  const show = (): void => {
    inspect(number);
    openDrawer("Messages");
  };
  return (
    // biome-ignore lint/a11y/noStaticElementInteractions: a shortcut for pointers; the drawer "Messages" has the same list.
    <g
      class={classes.join(" ")}
      transform={`translate(${token.x} ${token.y})`}
      data-flight={number}
      onPointerDown={capturePointer}
      onClick={show}
    >
      <title>{`${from} to ${to}: ${payloadText(payload, witnesses.has(from) || witnesses.has(to), commands)}`}</title>
      {trip.word === undefined ? (
        <>
          <circle class="hit-area" r={token.height / 2} />
          <HeartOrDot payload={payload} />
        </>
      ) : (
        <Tag token={token} trip={trip} />
      )}
    </g>
  );
}

/** A message that runs into a partition. A tag disappears there, because it would cover the messages in other lanes. */
function Blocked({ message: { from, to, text, progress } }: { message: BlockedMessage }) {
  const payload = payloadOf(text);
  const word = flightLabel(payload, view.value.moment.commands, isSimplified.value);
  // Like a response, the tag points away from the node in whose row it starts.
  const trip = { caller: undefined, callerId: undefined, callee: rowOf(from), isResponse: true, share: progress, word };
  const token = placeTokens(layout.value, [trip])[0]!;
  const { start, end, position } = blockedRoute(layout.value, rowOf(from), rowOf(to), progress, token.width);
  return (
    <g class={`blocked ${termClass(payload)}`}>
      <path class="blocked-route" d={`M ${start.x} ${start.y} H ${end.x} V ${end.y}`} />
      <path class="cross" d={`M ${end.x - 6} ${end.y - 6} l 12 12 m 0 -12 l -12 12`} />
      <g transform={`translate(${position.x} ${position.y})`}>
        {word === undefined && <HeartOrDot payload={payload} />}
        {word !== undefined && progress < 1 && <Tag token={token} trip={trip} />}
      </g>
    </g>
  );
}

function tripOfFlight(flight: Flight): Trip {
  const { moment, now, servers } = view.value;
  const { from, to, payload, isHeld } = flight;
  const isRejected = showsProgress.value && isRejection(flight, servers, moment);
  const word = isRejected ? "no" : flightLabel(payload, moment.commands, isSimplified.value);
  return {
    ...exchangeOf(from, to, isResponse(payload)),
    callerId: isResponse(payload) ? to : from,
    share: progress(flight, now),
    word: word && isHeld ? `‖ ${word}` : word,
  };
}

function tripOfClientMessage({ node, share, text, kind }: ClientMessage): Trip {
  const isResponse = kind !== "command";
  return {
    caller: undefined,
    callerId: undefined,
    callee: rowOf(node),
    isResponse,
    share: isResponse ? 1 - share : share,
    word: text,
  };
}

/** One arrow for all messages on the same route. The arrows of labelled messages are darker, and drawn on top. */
function Arrows({ trips }: { trips: readonly Trip[] }) {
  const arrows = (hasLabel: boolean) => {
    const paths = new Set(trips.filter(({ word }) => (word !== undefined) === hasLabel).map(pathOf));
    return [...paths].map((path, at) => <path key={at} class={hasLabel ? "route labelled" : "route"} d={path} />);
  };
  return (
    <g>
      {arrows(false)}
      {arrows(true)}
    </g>
  );
}

function ClientArrow({ path }: { path: string }) {
  return (
    <g class="client-message">
      <path class="line" d={path} />
    </g>
  );
}

/**
 * The arrow of a client that waits. In the first lesson, the leader's arrows would otherwise seem to come from the
 * client. A read needs it because no log entry shows which node has the request.
 */
function PendingCall() {
  const { calls, inFlight } = clientState.value;
  const call = calls.at(-1);
  if (call?.outcome !== "waiting" || inFlight.length > 0) return null;
  if (!isSimplified.value && call.command !== READ_LABEL) return null;
  return <ClientArrow path={pathOf({ caller: undefined, callee: rowOf(call.node), isResponse: false })} />;
}

/** The messages in flight, and the client's commands and their answers. */
export function Traffic() {
  const flights = [...view.value.moment.flights.values()]
    .filter(({ from, to }) => rowOf(from) >= 0 && rowOf(to) >= 0)
    .slice(-MAX_SHOWN);
  const clientMessages = recording.value === undefined ? clientState.value.inFlight : [];
  const trips = [...flights.map(tripOfFlight), ...clientMessages.map(tripOfClientMessage)];
  const tokens = placeTokens(layout.value, trips);
  // A response to the client leaves on the same lane as a blocked message, and must not seem to be blocked too.
  const responders = clientMessages.filter(({ kind }) => kind !== "command").map(({ node }) => node);
  const blocked = blockedMessages(timeline.value).filter(
    ({ from, to }) => rowOf(to) >= 0 && !responders.includes(from),
  );
  const hasWord = (at: number): number => Number(trips[at]!.word !== undefined);
  const symbolsFirst = [...flights.keys()].sort((one, other) => hasWord(one) - hasWord(other));
  return (
    <g aria-hidden="true">
      <PendingCall />
      <Arrows trips={trips.slice(0, flights.length)} />
      {blocked.map((message) => (
        <Blocked key={`${message.from} ${message.to}`} message={message} />
      ))}
      {[...new Set(trips.slice(flights.length).map(pathOf))].map((path) => (
        <ClientArrow key={path} path={path} />
      ))}
      {clientMessages.map(({ kind }, at) => {
        const trip = trips[flights.length + at]!;
        const token = tokens[flights.length + at]!;
        return (
          <g key={`client-message ${at}`} class={`client-message ${kind}`}>
            <g transform={`translate(${token.x} ${token.y})`}>
              <Tag token={token} trip={trip} />
            </g>
          </g>
        );
      })}
      {symbolsFirst.map((at) => (
        <FlightMark key={flights[at]!.number} flight={flights[at]!} trip={trips[at]!} token={tokens[at]!} />
      ))}
    </g>
  );
}

/** The highlighted message or node. */
export function PointedAt() {
  const ends = pointedEnds();
  if (ends === undefined || rowOf(ends.to) < 0) return null;
  const { from, to, isResponse } = ends;
  if (from !== undefined) return <path class="highlight" d={pathOf(exchangeOf(from, to, isResponse))} />;
  const { nodeX, radius } = layout.value;
  return <circle class="highlight" cx={nodeX} cy={rowY(layout.value, rowOf(to))} r={radius + 10} />;
}
