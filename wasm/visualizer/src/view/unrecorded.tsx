import { currentConfig, hasMembers } from "../model/membership.js";
import { servers } from "./store.js";

/** Stands in for the controls of the network, which would show the simulation's defaults. */
export function RecordedNetwork() {
  return (
    <section class="card" aria-label="Network">
      <h2>Network</h2>
      <p>
        Unknown: a recording does not tell which links work, nor the settings for latency, loss and timers. “Diagram”
        shows what became of each message.
      </p>
    </section>
  );
}

/** Stands in for the controls of the members and their options. */
export function RecordedSetup() {
  const config = currentConfig(servers.value);
  const isKnown = hasMembers(config);
  return (
    <section class="card" aria-label="Members">
      <h2>
        Members <small>{isKnown ? String(config) : "unknown"}</small>
      </h2>
      <p>
        {isKnown ? "These are the members in the newest log." : "No recorded log names the members."} A recording does
        not tell the options of the nodes.
      </p>
    </section>
  );
}
