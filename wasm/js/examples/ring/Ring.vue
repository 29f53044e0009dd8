<script setup>
import { onMounted, onUnmounted, shallowRef } from "vue";
import { Cluster } from "raftbare/simulator";
import { placeOf, placeOnTheWay } from "./places.js";
import "./ring.css";

const cluster = new Cluster({ nodes: 5 }).runUntil(150_000); // shortly before the first election
const shown = shallowRef(cluster.snapshot());
cluster.subscribe((snapshot) => {
  shown.value = snapshot;
});
let stop;
onMounted(() => {
  stop = cluster.play();
});
onUnmounted(() => stop());

const translate = ({ x, y }) => `translate(${x} ${y})`;
const toggle = ({ id, role }) => (role === "down" ? cluster.restart(id) : cluster.crash(id));
</script>

<template>
  <div class="raft-ring">
    <svg viewBox="-100 -100 200 200" role="img" aria-label="The cluster">
      <!-- A message moves away before a click ends, so it reacts to the press. -->
      <circle v-for="message in shown.messages" :key="message.id" class="message" r="6" v-bind="placeOnTheWay(message, shown)" @pointerdown="cluster.lose(message.id)" />
      <g v-for="node in shown.nodes" :key="node.id" :class="node.role" :transform="translate(placeOf(node.id, shown))" @click="toggle(node)">
        <title>node {{ node.id }}: {{ node.role }} in term {{ node.term }}</title>
        <circle r="16" />
        <text>{{ node.id }}</text>
      </g>
    </svg>
    <input type="range" aria-label="Time" :max="cluster.history.end" :value="shown.time" @input="cluster.seek(Number($event.target.value))">
    <button type="button" @click="cluster.propose()">Propose a command</button>
    <p>Click a node to crash or restart it, and a message to lose it.</p>
    <p>Commit index: {{ Math.max(...shown.nodes.map((node) => node.commitIndex)) }}</p>
  </div>
</template>
