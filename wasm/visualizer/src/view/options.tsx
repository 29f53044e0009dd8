import { signal } from "@preact/signals";
import type { NodeOptions } from "raftbare/simulator";
import { commonOptions, type Switch } from "../engine/options.js";
import { act, view } from "./store.js";

/** The node whose options are shown and edited; `undefined` for all nodes. */
const editedNode = signal<number | undefined>(undefined);

/** The library's default, which is about one election timeout. */
const DEFAULT_STABLE = { silentTimeouts: 8 };
const CHOICES = [2, 4, 8, 16, 32];
/** With this delay, a node usually leads only if no other node can. */
const DEFAULT_DELAY = 3;

/** The options that are on or off, in words. */
const SWITCHES: readonly { readonly name: Switch; readonly label: string; readonly text: string }[] = [
  {
    name: "neverLeads",
    label: "Never leads",
    text: "The node votes and stores entries, but never starts an election. If it has the longest log, the cluster can stay without a leader.",
  },
  {
    name: "asynchronousStorage",
    label: "Asynchronous storage",
    text: "The node keeps working while its disk writes. Votes and acknowledgements are held back until they are stored. Once on, this stays on until the node restarts.",
  },
  {
    name: "refusesLostTail",
    label: "Reject followers that lost data",
    text: "As leader, the node excludes a follower that has lost acknowledged entries, instead of repairing its log.",
  },
  {
    name: "events",
    label: "Report events",
    text: "Show the node's own event log: elected, stepped down and why, rejected followers.",
  },
];

function optionsText(options: NodeOptions): string {
  const { stableLeadership: stable } = options;
  const names = stable === undefined ? [] : [`stable leadership, ${stable.silentTimeouts} timeouts`];
  if (options.campaignDelay) names.push(`campaign delay ${options.campaignDelay}`);
  names.push(...SWITCHES.filter(({ name }) => options[name]).map(({ label }) => label.toLowerCase()));
  return names.join("; ") || "the basic algorithm";
}

/** Optional extensions to the paper's basic algorithm. */
export function OptionsPanel() {
  const { moment } = view.value;
  const ids = view.value.ids.filter((id) => !moment.witnesses.has(id));
  const optionsOf = (id: number): NodeOptions => moment.options.get(id) ?? {};
  const editedId = editedNode.value !== undefined && ids.includes(editedNode.value) ? editedNode.value : undefined;
  const current = editedId === undefined ? commonOptions(ids.map(optionsOf)) : optionsOf(editedId);
  const silentTimeouts = current.stableLeadership?.silentTimeouts;
  const change = (changed: Partial<NodeOptions>): void => {
    act(({ cluster }) => cluster.setNodeOptions({ ...current, ...changed }, editedId));
  };
  return (
    <section class="card options" aria-label="Options">
      <h2>Options</h2>
      <p>Optional extensions to the basic algorithm. Each node has its own options, and keeps them in a restart.</p>
      <label>
        Options of{" "}
        <select
          value={String(editedId ?? "*")}
          onChange={(event) =>
            (editedNode.value = event.currentTarget.value === "*" ? undefined : Number(event.currentTarget.value))
          }
        >
          <option value="*">all nodes</option>
          {ids.map((id) => (
            <option key={id} value={String(id)}>
              node {id}
            </option>
          ))}
        </select>
      </label>
      <fieldset>
        <legend>{editedId === undefined ? "On all nodes" : `On node ${editedId}`}</legend>
        <label>
          <input
            type="checkbox"
            checked={silentTimeouts !== undefined}
            onChange={() => change({ stableLeadership: silentTimeouts === undefined ? DEFAULT_STABLE : undefined })}
          />
          <span>
            <b>Stable leadership</b> A node asks who would vote for it before it raises the term (pre-vote). A node that
            hears a leader ignores other candidates. A leader that loses contact with the majority steps down.
          </span>
        </label>
        {silentTimeouts !== undefined && (
          <label>
            It steps down after{" "}
            <select
              value={String(silentTimeouts)}
              onChange={(event) => change({ stableLeadership: { silentTimeouts: Number(event.currentTarget.value) } })}
            >
              {[...new Set([...CHOICES, silentTimeouts])].map((count) => (
                <option key={count} value={String(count)}>
                  {count}
                </option>
              ))}
            </select>{" "}
            heartbeat intervals without a majority.
          </label>
        )}
        <label>
          <input
            type="checkbox"
            checked={Boolean(current.campaignDelay)}
            onChange={() => change({ campaignDelay: current.campaignDelay ? 0 : DEFAULT_DELAY })}
          />
          <span>
            <b>Campaign delay</b> The node sits out {current.campaignDelay || DEFAULT_DELAY} of its timeouts before it
            starts an election, so other nodes go first.
          </span>
        </label>
        {SWITCHES.map(({ name, label, text }) => (
          <label key={name}>
            <input type="checkbox" checked={current[name]} onChange={() => change({ [name]: !current[name] })} />
            <span>
              <b>{label}</b> {text}
            </span>
          </label>
        ))}
      </fieldset>
      <ul class="faint" aria-label="Options of each node">
        {ids.map((id) => (
          <li key={id}>
            <b>{id}</b> {optionsText(optionsOf(id))}
          </li>
        ))}
      </ul>
    </section>
  );
}
