import { useRef } from "preact/hooks";
import { CHUNK_LINES, recordingOf, shivizLog } from "../engine/export.js";
import { spaceTimeSvg } from "../model/drawing.js";
import { describeRow } from "../model/describe.js";
import { canConnect, connectBoard } from "./boards.js";
import { download } from "./download.js";
import { svgFile } from "./svg-export.js";
import { openFiles } from "./open-files.js";
import { scene } from "./space-time.js";
import { colours } from "./space-time-plot.js";
import { branch, message, recording, view } from "./store.js";

/** Lets the browser render and handle input between two chunks of work. */
function yieldToBrowser(): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve));
}

async function saveLines(): Promise<void> {
  const { run } = branch.value;
  const { lines } = run.moment;
  const chunks: string[] = [];
  for (const chunk of recordingOf(run, lines)) {
    chunks.push(chunk);
    const progress = Math.min(1, (chunks.length * CHUNK_LINES) / Math.max(1, lines));
    message.value = `Recording: ${Math.round(100 * progress)} %`;
    await yieldToBrowser();
  }
  message.value = "The recording is in your downloads.";
  download("recording.jsonl", chunks.join(""), "application/jsonl");
}

function saveStage(): void {
  const stage = document.querySelector<SVGSVGElement>("svg.stage");
  if (stage !== null) download("stage.svg", svgFile(stage, colours()("card")), "image/svg+xml");
}

/** Exports of the run for other programs and for print, and recordings of other programs. */
export function RecordingPanel() {
  const input = useRef<HTMLInputElement>(null);
  const { trace, lines } = view.value;
  return (
    <section class="card exports" aria-label="Recordings">
      <h2>Recordings and pictures</h2>
      <p>Save the events up to now as a file: one JSON object per line, or a log with vector clocks for ShiViz.</p>
      <div class="row">
        <button
          type="button"
          disabled={recording.value !== undefined}
          title={recording.value && "You are already viewing a recording."}
          onClick={() => void saveLines()}
        >
          JSON lines
        </button>
        <button
          type="button"
          onClick={() => download("shiviz.log", shivizLog(trace, lines, describeRow), "text/plain")}
        >
          ShiViz log
        </button>
        <button type="button" onClick={saveStage}>
          SVG of the stage
        </button>
        <button
          type="button"
          onClick={() => download("space-time.svg", spaceTimeSvg(scene.value, colours()), "image/svg+xml")}
        >
          SVG of space-time
        </button>
      </div>
      <p>
        The simulator, the server and firmware record in the same JSON lines. Open such a file, or drop it anywhere on
        the page, and watch it here. Files of several nodes are opened together.
      </p>
      <div class="row">
        <button type="button" class="main" onClick={() => input.current?.click()}>
          Open a recording
        </button>
        {canConnect && (
          <button
            type="button"
            onClick={() => void connectBoard()}
            title="Choose the serial port with the console of a board"
          >
            Connect a board
          </button>
        )}
        <input
          ref={input}
          type="file"
          multiple
          hidden
          aria-label="Recording as a file"
          onChange={(event) => {
            const files = [...(event.currentTarget.files ?? [])];
            event.currentTarget.value = "";
            if (files.length > 0) void openFiles(files);
          }}
        />
      </div>
    </section>
  );
}
