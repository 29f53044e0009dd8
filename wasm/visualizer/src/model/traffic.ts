// Each node has two lanes in front of it: it receives on the upper lane, and sends on the lower lane. A message is an
// arrow from its sender's lane to its receiver's lane, and its token stays in the row of the node that responds.
// So a broadcast has one token in each row, and no token is ever in the row of a third node.

import type { Coordinates } from "./geometry.js";
import { type Layout, rowY } from "./layout.js";

/** A request or its response, between two rows. */
export interface Exchange {
  /** The row of the node that sends the request; `undefined` for the client. */
  readonly caller: number | undefined;
  /** The row of the node that responds. */
  readonly callee: number;
  readonly isResponse: boolean;
}

/** A message on its way. */
export interface Trip extends Exchange {
  /** The node ID of the caller; `undefined` for the client. */
  readonly callerId: number | undefined;
  /** Its progress, from 0 to 1. */
  readonly share: number;
  /** Its short label. Heartbeats and their responses have none. */
  readonly word: string | undefined;
}

/** The symbol that moves along a message's arrow. The coordinates are those of its centre. */
export interface Token extends Coordinates {
  /** The room that it takes in its lane. */
  readonly width: number;
  readonly height: number;
  /** The word, unless the lane is too crowded for it. */
  readonly text: string | undefined;
  readonly badge: number | undefined;
}

/** The room for the arrowhead at the end of a lane. */
const HEAD = 9;
const GAP = 2;
/** The width of a tag of the client that has no room for its text. */
const BLANK_WIDTH = 12;

function laneOffset({ rowHeight }: Layout): number {
  return Math.min(15, rowHeight / 4);
}

/** Where a lane meets its node. */
export function port(layout: Layout, row: number, isSending: boolean): Coordinates {
  const { x, width } = layout.network;
  return { x: x + width, y: rowY(layout, row) + (isSending ? 1 : -1) * laneOffset(layout) };
}

/** The width of the strip for the trunks, which are the vertical parts of the arrows. */
export function trunksWidth({ isNarrow }: Layout): number {
  return isNarrow ? 22 : 46;
}

/** The corners of a message's arrow, from its sender to its receiver. Each of `count` callers has its own trunks. */
export function route(layout: Layout, { caller, callee, isResponse }: Exchange, count: number): Coordinates[] {
  const { network, client, isNarrow } = layout;
  const end = port(layout, callee, isResponse);
  const clientPort = isNarrow ? { x: network.x + 6, y: client.y + 20 } : { x: client.x + 34, y: client.y };
  const start = caller === undefined ? clientPort : port(layout, caller, !isResponse);
  const share = (0.7 * (caller ?? 0)) / count + (isResponse ? 0.3 : 0);
  const x = caller === undefined ? network.x + (isNarrow ? 6 : -5) : network.x + share * trunksWidth(layout);
  const corners = [start, { x, y: start.y }, { x, y: end.y }, end];
  return isResponse ? corners.reverse() : corners;
}

/** The part of a lane that tokens use. On a narrow stage they may cover the trunks. */
export function laneOf(layout: Layout): { left: number; right: number } {
  const { x, width } = layout.network;
  return { left: x + (layout.isNarrow ? 0 : trunksWidth(layout)), right: x + width - HEAD };
}

/** A request can have a badge with its sender, and a response names its receiver. Crowded tags are shortened. */
function size(layout: Layout, { word, isResponse, callerId }: Trip, isWhole: boolean): Omit<Token, keyof Coordinates> {
  const height = Math.min(layout.isNarrow ? 22 : 26, 2 * laneOffset(layout) - 1);
  const badge = isResponse ? undefined : callerId;
  if (word === undefined || (badge !== undefined && !isWhole)) return { width: height, height, text: undefined, badge };
  if (callerId === undefined && !isWhole) return { width: BLANK_WIDTH, height, text: undefined, badge };
  const whole = isResponse && isWhole && callerId !== undefined ? `${word} to ${callerId}` : word;
  const text = layout.isNarrow ? whole.replace(" = ", "=") : whole;
  const width = text.length * (layout.isNarrow ? 7.3 : 8.4) + 15;
  const { left, right } = laneOf(layout);
  // Beside a number, the badge would read as arithmetic: "4 x = 7". The arrow still shows the sender.
  const hasBadge = badge !== undefined && !/\d/.test(word) && width + height <= right - left;
  return hasBadge ? { width: width + height - 2, height, text, badge } : { width, height, text, badge: undefined };
}

/** Places the tokens of one lane, which are sorted from left to right. */
function placeLane(layout: Layout, trips: readonly Trip[]): Token[] {
  const { callee, isResponse } = trips[0]!;
  const { y } = port(layout, callee, isResponse);
  const { left, right } = laneOf(layout);
  const sizes = trips.map((trip) => size(layout, trip, true));
  const slack = (): number => sizes.reduce((rest, { width }) => rest - width - GAP, right - left + GAP);
  // In a crowded lane, hearts and dots move together first. Then tags shrink, from the left.
  const symbols = [...trips.keys()].filter((at) => trips[at]!.word === undefined);
  const squeeze = Math.min(0, slack()) / symbols.length;
  for (const at of symbols) sizes[at] = { ...sizes[at]!, width: Math.max(-GAP, sizes[at]!.width + squeeze) };
  // The client has no badge, so one of its tags always keeps its text.
  const keptWhole = trips.findLast(({ callerId }) => callerId === undefined);
  for (const [at, trip] of trips.entries()) {
    if (trip.word !== undefined && trip !== keptWhole && slack() < -GAP / 2) sizes[at] = size(layout, trip, false);
  }
  // Each token moves only within the lane's free space, so tokens never collide. In a full lane, they overlap evenly.
  const free = slack();
  let taken = 0;
  return sizes.map((token, at) => {
    const shift = free * (free < 0 ? at / Math.max(1, trips.length - 1) : fromLeft(trips[at]!));
    const x = left + taken + shift + token.width / 2;
    taken += token.width + GAP;
    return { ...token, x, y };
  });
}

function fromLeft({ share, isResponse }: Trip): number {
  return isResponse ? 1 - share : share;
}

/** The token of each trip. */
export function placeTokens(layout: Layout, trips: readonly Trip[]): Token[] {
  const lanes = new Map<string, Trip[]>();
  for (const trip of trips.toSorted((one, other) => fromLeft(one) - fromLeft(other))) {
    const name = `${trip.callee} ${trip.isResponse}`;
    lanes.set(name, [...(lanes.get(name) ?? []), trip]);
  }
  const tokens = new Map<Trip, Token>();
  for (const lane of lanes.values()) {
    for (const [at, token] of placeLane(layout, lane).entries()) tokens.set(lane[at]!, token);
  }
  return trips.map((trip) => tokens.get(trip)!);
}
