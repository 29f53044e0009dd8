<script>
import { onMount } from "svelte";
import { Cluster } from "raftbare/simulator";
import { placeOf, placeOnTheWay } from "./places.js";
import "./ring.css";

const cluster = new Cluster({ nodes: 5 }).runUntil(150_000); // shortly before the first election
onMount(() => cluster.play());

/** @param {{ x: number, y: number }} place */
const translate = ({ x, y }) => `translate(${x} ${y})`;
/** @param {import("raftbare/simulator").SimulatedNode} node */
const toggle = ({ id, role }) => (role === "down" ? cluster.restart(id) : cluster.crash(id));
</script>

<div class="raft-ring">
  <svg viewBox="-100 -100 200 200" role="img" aria-label="The cluster">
    <!-- A message moves away before a click ends, so it reacts to the press. -->
    {#each $cluster.messages as message (message.id)}
      <circle class="message" role="presentation" r="6" {...placeOnTheWay(message, $cluster)} onpointerdown={() => cluster.lose(message.id)} />
    {/each}
    {#each $cluster.nodes as node (node.id)}
      <g class={node.role} role="presentation" transform={translate(placeOf(node.id, $cluster))} onclick={() => toggle(node)}>
        <title>node {node.id}: {node.role} in term {node.term}</title>
        <circle r="16" />
        <text>{node.id}</text>
      </g>
    {/each}
  </svg>
  <input type="range" aria-label="Time" max={cluster.history.end} value={$cluster.time} oninput={(event) => cluster.seek(Number(event.currentTarget.value))}>
  <button type="button" onclick={() => cluster.propose()}>Propose a command</button>
  <p>Click a node to crash or restart it, and a message to lose it.</p>
  <p>Commit index: {Math.max(...$cluster.nodes.map((node) => node.commitIndex))}</p>
</div>
