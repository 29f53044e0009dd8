import { useRef } from "preact/hooks";
import { recordingOf, shivizLog } from "../engine/export.js";
import { Playback } from "../engine/playback.js";
import { isRecording, MAX_BYTES, parseRecording } from "../engine/recording.js";
import { decode } from "../engine/text.js";
import { spaceTimeSvg } from "../model/drawing.js";
import { notesBefore, describeRow } from "../model/describe.js";
import { seconds } from "../model/words.js";
import { canConnect, connectBoard } from "./boards.js";
import { download, svgFile } from "./files.js";
import { LiveBar } from "./live-bar.js";
import { openScenario } from "./scenario.js";
import { Situation } from "./situation.js";
import { scene } from "./space-time.js";
import { colours } from "./space-time-plot.js";
import { branch, message, readOnly, recording, servers, view, watchRecording } from "./store.js";

/** Says that this is a recording, and leads back. */
export function RecordingBar() {
  if (recording.value === undefined) return null;
  if (recording.value.live) return <LiveBar />;
  const { name, playback } = recording.value;
  return (
    <section class="prompter" aria-label="Recording">
      <div class="words">
        <Situation />
        <p class="more">
          <b>{name}</b>: {playback.length} events of {servers.value.length} nodes in {seconds(playback.end)}.{" "}
          {readOnly.value}
        </p>
      </div>
      <div class="row">
        <button type="button" class="main" onClick={() => watchRecording(undefined)}>
          Back to the simulation
        </button>
      </div>
    </section>
  );
}

/** Opens a saved scenario, or merges recordings, such as those of a cluster's nodes. Shows an error if that fails. */
export async function open(files: readonly File[]): Promise<void> {
  const texts: string[] = [];
  let name = "";
  try {
    for (const file of files) {
      name = file.name;
      if (file.size > MAX_BYTES)
        throw new SyntaxError(`it is larger than ${MAX_BYTES / 1e6} MB: cut a piece out of it`);
      const text = decode(new Uint8Array(await file.arrayBuffer()));
      if (files.length === 1 && /\.txt$/i.test(name) && !isRecording(text)) return openScenario(text);
      // An error names the line in its own file.
      if (files.length > 1) parseRecording(text);
      texts.push(text);
    }
    name = files.map((file) => file.name).join(", ");
    const playback = new Playback(parseRecording(texts.join("\n")), notesBefore);
    watchRecording({ name, playback });
    message.value = "This is the end of the recording; go back in time to see what led to it.";
  } catch (error) {
    message.value = `${name} cannot be shown: ${error instanceof Error ? error.message : error}`;
  }
}

/** Files that are dropped anywhere on the page are opened. */
export function startDropping(): void {
  const hasFile = (event: DragEvent): boolean => event.dataTransfer?.types.includes("Files") ?? false;
  addEventListener("dragover", (event) => hasFile(event) && event.preventDefault());
  addEventListener("drop", (event) => {
    if (!hasFile(event)) return;
    event.preventDefault();
    void open([...event.dataTransfer!.files]);
  });
}

/** Lets the browser render and handle input between two chunks of work. */
function yieldToBrowser(): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve));
}

async function saveLines(): Promise<void> {
  const { run } = branch.value;
  const { lines } = run.moment;
  const pieces: string[] = [];
  for (const piece of recordingOf(run, lines)) {
    pieces.push(piece);
    message.value = `Recording: ${Math.min(100, Math.round((pieces.length * 100_000) / Math.max(1, lines)))} %`;
    await yieldToBrowser();
  }
  message.value = "The recording is in your downloads.";
  download("recording.jsonl", pieces.join(""), "application/jsonl");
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
            title="Choose the console of a board with the table of settings"
          >
            Connect a board
          </button>
        )}
        <input
          ref={input}
          type="file"
          multiple
          hidden
          accept=".jsonl,.ndjson,.json,.log,.txt"
          aria-label="Recording as a file"
          onChange={(event) => {
            const files = [...(event.currentTarget.files ?? [])];
            event.currentTarget.value = "";
            if (files.length > 0) void open(files);
          }}
        />
      </div>
    </section>
  );
}
