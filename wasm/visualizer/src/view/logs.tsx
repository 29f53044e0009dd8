import { signal } from "@preact/signals";
import { type Cell, cellText, logTable, type Row, type Witnessed } from "../model/log.js";
import { termColour } from "../model/geometry.js";
import { positionText } from "../model/words.js";
import { proposeToLeader } from "./acts.js";
import { Acts } from "./read-only.js";
import { view } from "./store.js";

/** How many entries are side by side, and the last of them; undefined follows the end. */
const WIDTH = 24;
const lastShown = signal<number | undefined>(undefined);

const LETTER = { command: "", term: "T", clusterConfig: "C" } as const;

function EntryCell({ cell, row, index }: { cell: Cell | undefined; row: Row; index: number }) {
  const edges = `${row.match === index ? " match" : ""}${row.next === index ? " next" : ""}`;
  if (index <= row.snapshot)
    return <td class={`snapshot${index === row.snapshot ? " edge" : ""}${edges}`} title="in the snapshot" />;
  if (cell === undefined) return <td class={`empty${edges}`} />;
  const classes = ["entry", `term-${termColour(cell.term)}`];
  if (cell.isCommitted) classes.push("committed");
  if (cell.isUnstored) classes.push("unstored");
  if (cell.isDivergent) classes.push("divergent");
  if (cell.isDropped) classes.push("dropped");
  return (
    <td
      class={classes.join(" ") + edges}
      title={cellText(cell, view.value.moment.commands.get(`${cell.term}/${cell.index}`))}
    >
      <span>
        {cell.term}
        <sup>{LETTER[cell.kind]}</sup>
        {cell.isDivergent && (
          <i role="img" aria-label="diverges">
            ≠
          </i>
        )}
      </span>
    </td>
  );
}

/** The row of a server, after its name. */
function ServerCells({ row, indexes }: { row: Row; indexes: readonly number[] }) {
  return (
    <>
      <td class="number">{row.isUp ? row.commit : "–"}</td>
      <td class="number">{row.match ?? "–"}</td>
      <td class="number">{row.next ?? "–"}</td>
      <td class="number">{row.snapshot || "–"}</td>
      {indexes.map((index) => (
        <EntryCell key={index} cell={row.cells.get(index)} row={row} index={index} />
      ))}
    </>
  );
}

/** The row of a witness: a mark at its one position, dashed marks while a leader goes on alone, and no entries. */
function WitnessCells({ position, indexes }: { position: Witnessed; indexes: readonly number[] }) {
  const text = positionText(position);
  return (
    <>
      <td class="number witness" colSpan={4}>
        witness: {position.label}
      </td>
      {indexes.map((index) =>
        index === Number(position.index) ? (
          <td key={index} class={`position term-${termColour(position.term)}`} title={`${text}, without the entry`}>
            <span />
          </td>
        ) : position.counted.includes(index) ? (
          <td key={index} class="position counted" title="counted, but not stored: the leader goes on alone">
            <span />
          </td>
        ) : (
          <td key={index} class="empty" />
        ),
      )}
    </>
  );
}

/** The logs below each other, index by index. */
export function Logs() {
  const { servers, moment } = view.value;
  const table = logTable(servers, moment.next, WIDTH, lastShown.value);
  const indexes = Array.from({ length: Math.max(0, table.to - table.from + 1) }, (_, at) => table.from + at);
  const isFollowing = table.to === table.last;
  return (
    <section class="card logs" aria-label="Logs">
      <div class="head">
        <h2>
          Logs{" "}
          <small>
            {table.last} {table.last === 1 ? "entry" : "entries"}
          </small>
        </h2>
        <Acts>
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
        </Acts>
        {table.last > WIDTH && (
          <label class="scroll">
            Entries {table.from}–{table.to}
            <input
              type="range"
              min={WIDTH}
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
              <th scope="col">commit</th>
              <th scope="col">match</th>
              <th scope="col">next</th>
              <th scope="col">snapshot</th>
              {indexes.map((index) => (
                <th scope="col" key={index} class="index">
                  {index}
                </th>
              ))}
            </tr>
          </thead>
          <tbody>
            {table.rows.map((row) => (
              <tr key={row.id} class={row.isUp ? "" : "down"}>
                <th scope="row">
                  {row.id}
                  {row.isLeader && " ★"}
                </th>
                {row.witnessed ? (
                  <WitnessCells position={row.witnessed} indexes={indexes} />
                ) : (
                  <ServerCells row={row} indexes={indexes} />
                )}
              </tr>
            ))}
          </tbody>
        </table>
      </div>
      <p class="legend">
        Number: the term; <b>T</b> start of a term, <b>C</b> configuration. <span class="swatch committed" /> committed{" "}
        <span class="swatch" /> not yet <span class="swatch unstored" /> not on disk yet{" "}
        <span class="swatch divergent">≠</span> differs from the leader <span class="swatch dropped" /> dropped{" "}
        <span class="swatch snap" /> in the snapshot
        <span class="swatch match" /> match <span class="swatch next" /> next
        {moment.witnesses.size > 0 && (
          <>
            <span class="swatch position" /> the position of a witness <span class="swatch position counted" /> counted
            while a leader goes on alone
          </>
        )}
      </p>
    </section>
  );
}
