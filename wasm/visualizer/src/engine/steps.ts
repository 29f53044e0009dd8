import type { Timeline } from "./timeline.js";

/** Returns whether a line is an input of a node or an intervention, as opposed to the work that follows from either. */
export function isEvent(line: string): boolean {
  return !/^(take |report |#(?!: client (?!refused)))/.test(line);
}

/** Plays up to the next event, and the actions that are due at once. Returns whether anything happened. */
export function stepEvent(run: Timeline): boolean {
  let hasStepped = false;
  for (let { lines } = run.moment; run.step(); { lines } = run.moment) {
    hasStepped = true;
    if (run.isEvent(lines)) break;
  }
  while (hasStepped && run.nextAt === run.moment.now && isActionNext(run)) run.step();
  return hasStepped;
}

function isActionNext(run: Timeline): boolean {
  const { lines, work, disks, now } = run.moment;
  if (!run.isAtEnd) return !run.isEvent(lines);
  return [...work.values()].some((at) => at <= now) || [...disks.values()].some(({ hasNews }) => hasNews);
}

/** Plays one line: an event without what follows from it, or one action. */
export function stepAction(run: Timeline): boolean {
  return run.step();
}

/** Steps back to before the last event. */
export function backEvent(run: Timeline): boolean {
  let { lines } = run.moment;
  const { first } = run;
  do lines -= 1;
  while (lines > first.lines && !run.isEvent(lines));
  return backTo(run, lines);
}

/** Steps back to before the last line. */
export function backAction(run: Timeline): boolean {
  return backTo(run, run.moment.lines - 1);
}

/** Goes back to before a line or, if no moment lies there, further. */
function backTo(run: Timeline, line: number): boolean {
  const { lines } = run.moment;
  for (let wanted = line; wanted >= run.first.lines && run.moment.lines === lines; wanted -= 1) run.seek(wanted);
  return run.moment.lines < lines;
}
