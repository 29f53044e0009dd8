import type { ComponentChildren } from "preact";
import type { NodeOptions } from "raftbare/simulator";
import { changeOptions, commonOptions, optionsOf, optionsRefusal, serverIds, type Switch } from "../engine/options.js";
import { Menu } from "./menu.js";
import { act, refuse, selectionSignal, view } from "./store.js";

/** The node whose options are shown and edited; `undefined` for all nodes. */
const editedNode = selectionSignal<number | undefined>(undefined);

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

/** Whether a node's storage is still asynchronous, although the option is off for its next start. */
function staysAsynchronous(id: number): boolean {
  const { moment } = view.value;
  return moment.outline.get(id)?.isAsynchronous === true && !optionsOf(moment, id).asynchronousStorage;
}

function optionsText(id: number): string {
  const options = optionsOf(view.value.moment, id);
  const { stableLeadership: stable } = options;
  const names = stable === undefined ? [] : [`stable leadership, ${stable.silentTimeouts} timeouts`];
  if (options.campaignDelay) names.push(`campaign delay ${options.campaignDelay}`);
  names.push(...SWITCHES.filter(({ name }) => options[name]).map(({ label }) => label.toLowerCase()));
  if (staysAsynchronous(id)) names.push("asynchronous storage until it restarts");
  return names.join("; ") || "the basic algorithm";
}

function change(ids: readonly number[], changed: NodeOptions): void {
  const refusal = optionsRefusal(view.value.moment, ids, changed);
  if (refusal !== undefined) refuse(refusal);
  else act((run) => changeOptions(run, ids, changed));
}

interface OptionBoxProps<Name extends keyof NodeOptions> {
  readonly ids: readonly number[];
  readonly name: Name;
  /** The value that a tick gives the option. */
  readonly whenOn: NodeOptions[Name];
  readonly children: ComponentChildren;
}

/** The checkbox of an option. It is indeterminate if the option is on for only some nodes, or only until a restart. */
function OptionBox<Name extends keyof NodeOptions>({ ids, name, whenOn, children }: OptionBoxProps<Name>) {
  const lacking = ids.filter((id) => !optionsOf(view.value.moment, id)[name]);
  const isInForce = lacking.length < ids.length || (name === "asynchronousStorage" && ids.some(staysAsynchronous));
  const isOn = isInForce && lacking.length === 0;
  const toggle = (): void => (isOn ? change(ids, { [name]: undefined }) : change(lacking, { [name]: whenOn }));
  // A click clears `indeterminate`, and Preact would not restore an unchanged property after a refusal.
  const markIfPartial = (box: HTMLInputElement | null): void => {
    if (box !== null) box.indeterminate = isInForce && !isOn;
  };
  return (
    <label>
      <input type="checkbox" checked={isOn} ref={markIfPartial} onChange={toggle} />
      <span>{children}</span>
    </label>
  );
}

/** Optional extensions to the paper's basic algorithm. */
export function OptionsPanel() {
  const { moment } = view.value;
  const ids = serverIds(moment);
  const editedId = editedNode.value !== undefined && ids.includes(editedNode.value) ? editedNode.value : undefined;
  const edited = editedId === undefined ? ids : [editedId];
  const stable = edited.filter((id) => optionsOf(moment, id).stableLeadership !== undefined);
  const sharedBy = (nodes: readonly number[]): NodeOptions => commonOptions(nodes.map((id) => optionsOf(moment, id)));
  const silentTimeouts = sharedBy(stable).stableLeadership?.silentTimeouts;
  return (
    <section class="card options" aria-label="Options">
      <h2>Options</h2>
      <p>Optional extensions to the basic algorithm. Each node has its own options, and keeps them in a restart.</p>
      <label>
        Options of{" "}
        <Menu
          value={String(editedId ?? "*")}
          onChoose={(value) => (editedNode.value = value === "*" ? undefined : Number(value))}
        >
          <option value="*">all nodes</option>
          {ids.map((id) => (
            <option key={id} value={String(id)}>
              node {id}
            </option>
          ))}
        </Menu>
      </label>
      <fieldset>
        <legend>{editedId === undefined ? "On all nodes" : `On node ${editedId}`}</legend>
        <OptionBox ids={edited} name="stableLeadership" whenOn={DEFAULT_STABLE}>
          <b>Stable leadership</b> A node asks who would vote for it before it raises the term (pre-vote). A node that
          hears a leader ignores other candidates. A leader that loses contact with the majority steps down.
        </OptionBox>
        {stable.length > 0 && (
          <label>
            It steps down after{" "}
            <Menu
              value={String(silentTimeouts ?? "mixed")}
              onChoose={(count) => change(stable, { stableLeadership: { silentTimeouts: Number(count) } })}
            >
              {[...new Set([...CHOICES, silentTimeouts ?? "mixed"])].map((count) => (
                <option key={count} value={String(count)} disabled={count === "mixed"}>
                  {count}
                </option>
              ))}
            </Menu>{" "}
            heartbeat intervals without a majority.
          </label>
        )}
        <OptionBox ids={edited} name="campaignDelay" whenOn={DEFAULT_DELAY}>
          <b>Campaign delay</b> The node sits out {sharedBy(edited).campaignDelay || DEFAULT_DELAY} of its timeouts
          before it starts an election, so other nodes go first.
        </OptionBox>
        {SWITCHES.map(({ name, label, text }) => (
          <OptionBox key={name} ids={edited} name={name} whenOn={true}>
            <b>{label}</b> {text}
          </OptionBox>
        ))}
      </fieldset>
      <ul class="faint" aria-label="Options of each node">
        {ids.map((id) => (
          <li key={id}>
            <b>{id}</b> {optionsText(id)}
          </li>
        ))}
      </ul>
    </section>
  );
}
