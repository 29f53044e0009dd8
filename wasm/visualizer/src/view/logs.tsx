import { type Cell, cellText, logTable, type Row, type WitnessMarks } from "../model/log.js";
import { termColour } from "../model/geometry.js";
import { captionOf } from "../model/stage.js";
import { positionText } from "../model/words.js";
import { proposeToLeader } from "./user-actions.js";
import { SimulationControls } from "./read-only.js";
import { selectionSignal, view } from "./store.js";

/** How many entries are listed, and the last of them; undefined follows the end. */
const LENGTH = 24;
const lastShown = selectionSignal<number | undefined>(undefined);

/** With more nodes than this, commands are written without spaces. */
const MAX_NODES_WITH_SPACES = 5;

/** An entry as on the stage: its command, the purpose of an internal entry, or else its term. */
function Entry({ cell, command }: { cell: Cell; command: string | undefined }) {
  const isTight = view.value.ids.length > MAX_NODES_WITH_SPACES;
  const text = isTight ? command?.replace(" = ", "=") : command;
  return (
    <span class={isTight ? "tight" : ""}>
      {text ?? (captionOf(cell).join(cell.kind === "term" && !isTight ? " " : "\n") || cell.term)}
      {text !== undefined && <sup>{cell.term}</sup>}
      {cell.isDivergent && (
        <i role="img" aria-label="diverges">
          ≠
        </i>
      )}
    </span>
  );
}

function ServerCell({ log, index }: { log: Row; index: number }) {
  if (view.value.moment.unknown?.logs.has(log.id)) return <td title="unknown">?</td>;
  if (index <= log.snapshot) {
    return (
      <td class={index === log.snapshot ? "snapshot edge" : "snapshot"} data-node={log.id} title="in the snapshot" />
    );
  }
  const cell = log.cells.get(index);
  if (cell === undefined) return <td />;
  const classes = ["entry", `term-${termColour(cell.term)}`];
  if (cell.isCommitted) classes.push("committed");
  if (cell.isUnstored) classes.push("unstored");
  if (cell.isDivergent) classes.push("divergent");
  if (cell.isDropped) classes.push("dropped");
  const command = view.value.moment.commands.get(`${cell.term}/${cell.index}`);
  return (
    <td class={classes.join(" ")} data-node={log.id} title={cellText(cell, command)}>
      <Entry cell={cell} command={command} />
    </td>
  );
}

/** A witness has no entries: only a mark at its stored position, and dashed marks for the entries under a grant. */
function WitnessCell({ id, position, index }: { id: number; position: WitnessMarks; index: number }) {
  const isStored = index === Number(position.index);
  if (!isStored && !position.counted.includes(index)) return <td />;
  return (
    <td
      class={isStored ? `position term-${termColour(position.term)}` : "position counted"}
      data-node={id}
      title={
        isStored ? `${positionText(position)}, without the entry` : "counted, but not stored: the leader holds a grant"
      }
    >
      <span />
    </td>
  );
}

/** A table row with the commit, match, next or snapshot index of each server. */
function Indexes({ name, logs }: { name: "commit" | "match" | "next" | "snapshot"; logs: readonly Row[] }) {
  const text = (log: Row): string | number => {
    if (log.witnessed || (name === "commit" && !log.isUp)) return "–";
    const isOwn = name === "commit" || name === "snapshot";
    return isOwn && view.value.moment.unknown?.logs.has(log.id) ? "?" : (log[name] ?? "–");
  };
  return (
    <tr class={name}>
      <th scope="row">{name}</th>
      {logs.map((log) => (
        <td key={log.id} class="number" data-node={log.id}>
          {text(log)}
        </td>
      ))}
    </tr>
  );
}

/** The logs side by side, the newest entry first. */
export function Logs() {
  const { servers, moment } = view.value;
  const table = logTable(servers, moment.next, LENGTH, lastShown.value);
  const logs = table.rows;
  const indexes = Array.from({ length: Math.max(0, table.to - table.from + 1) }, (_, at) => table.to - at);
  const isUnknown = moment.unknown?.logs.size === logs.length;
  const isFollowing = table.to === table.last;
  return (
    <section class="card logs" aria-label="Logs">
      <div class="head">
        <h2>
          Logs <small>{isUnknown ? "unknown" : `${table.last} ${table.last === 1 ? "entry" : "entries"}`}</small>
        </h2>
        <SimulationControls>
          <button
            type="button"
            class="main"
            onClick={() => proposeToLeader()}
            title="Enter a command at the leader (Shift P)"
          >
            Client: propose
          </button>
          <button type="button" onClick={() => proposeToLeader(10)}>
            ×10
          </button>
        </SimulationControls>
        {table.last > LENGTH && (
          <label class="scroll">
            Entries {table.from}–{table.to}
            <input
              type="range"
              min={LENGTH}
              max={table.last}
              value={table.to}
              onInput={(event) => {
                const to = Number(event.currentTarget.value);
                lastShown.value = to >= table.last ? undefined : to;
              }}
            />
            {!isFollowing && (
              <button type="button" onClick={() => (lastShown.value = undefined)}>
                newest
              </button>
            )}
          </label>
        )}
      </div>
      <div class="scroller" tabIndex={0} role="region" aria-label="Log table">
        <table>
          <thead>
            <tr>
              <th scope="col">node</th>
              {logs.map(({ id, isUp, isLeader }) => (
                <th scope="col" key={id} class={isUp ? "name" : "name down"}>
                  {id}
                  {isLeader && " ★"}
                </th>
              ))}
            </tr>
          </thead>
          <tbody>
            <Indexes name="commit" logs={logs} />
            <Indexes name="match" logs={logs} />
            <Indexes name="next" logs={logs} />
            {logs.some(({ snapshot }) => snapshot > 0) && <Indexes name="snapshot" logs={logs} />}
            {indexes.map((index) => (
              <tr key={index}>
                <th scope="row">{index}</th>
                {logs.map((log) =>
                  log.witnessed ? (
                    <WitnessCell key={log.id} id={log.id} position={log.witnessed} index={index} />
                  ) : (
                    <ServerCell key={log.id} log={log} index={index} />
                  ),
                )}
              </tr>
            ))}
          </tbody>
        </table>
      </div>
      <p class="legend">
        Colour and number: the term. <span class="swatch committed" />
        &nbsp;committed <span class="swatch" />
        &nbsp;not yet <span class="swatch unstored" />
        &nbsp;not on disk yet <span class="swatch divergent">≠</span>&nbsp;differs from the leader{" "}
        <span class="swatch dropped" />
        &nbsp;dropped <span class="swatch snap" />
        &nbsp;in the snapshot
        {moment.witnesses.size > 0 && (
          <>
            <span class="swatch position" /> the position of a witness <span class="swatch position counted" /> counted
            while a leader holds a grant
          </>
        )}
      </p>
    </section>
  );
}
