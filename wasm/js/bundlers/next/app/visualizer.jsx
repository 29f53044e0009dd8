"use client";
// Next.js evaluates a client component on the server too, so the build fails if an entry cannot be loaded there.
// The test writes both imported files.
import * as entries from "./entries.js";
import { Ring } from "./ring/Ring.jsx";

export default function Visualizer() {
  const loaded = Object.values(entries).filter((entry) => Object.keys(entry).length > 0);
  return (
    <>
      <p id="entries">{loaded.length}</p>
      <Ring />
    </>
  );
}
