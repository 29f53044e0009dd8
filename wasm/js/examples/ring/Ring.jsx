"use client";
import { useEffect, useState, useSyncExternalStore } from "react";
import { Cluster } from "raftbare/simulator";
import { placeOf, placeOnTheWay } from "./places.js";
import "./ring.css";

/** A cluster at work. A message moves away before a click ends, so it reacts to the press. */
export function Ring() {
  const [cluster] = useState(() => new Cluster({ nodes: 5 }).runUntil(150_000)); // shortly before the first election
  const shown = useSyncExternalStore(cluster.subscribe, cluster.snapshot, cluster.snapshot);
  useEffect(() => cluster.play(), [cluster]);
  return (
    <div className="raft-ring">
      <svg viewBox="-100 -100 200 200" role="img" aria-label="The cluster">
        {shown.messages.map((message) => (
          <circle
            key={message.id}
            className="message"
            r="6"
            {...placeOnTheWay(message, shown)}
            onPointerDown={() => cluster.lose(message.id)}
          />
        ))}
        {shown.nodes.map(({ id, role, term }) => {
          const { x, y } = placeOf(id, shown);
          const toggle = () => (role === "down" ? cluster.restart(id) : cluster.crash(id));
          return (
            <g key={id} className={role} transform={`translate(${x} ${y})`} onClick={toggle}>
              <title>{`node ${id}: ${role} in term ${term}`}</title>
              <circle r="16" />
              <text>{id}</text>
            </g>
          );
        })}
      </svg>
      <input
        type="range"
        aria-label="Time"
        max={cluster.history.end}
        value={shown.time}
        onChange={(event) => cluster.seek(Number(event.target.value))}
      />
      <button type="button" onClick={() => cluster.propose()}>
        Propose a command
      </button>
      <p>Click a node to crash or restart it, and a message to lose it.</p>
      <p>Commit index: {Math.max(...shown.nodes.map((node) => node.commitIndex))}</p>
    </div>
  );
}
