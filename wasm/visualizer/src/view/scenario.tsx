import { signal } from "@preact/signals";
import { undoably } from "./history.js";
import { startScenario, isPlaying, message } from "./store.js";
import { announce, copy, copyLink, currentScenario, saveScenario } from "./sharing.js";

const text = signal("");

/** Plays a text to its end, or says why it cannot. */
export async function openScenario(text: string): Promise<void> {
  try {
    isPlaying.value = false;
    await announce(text);
    undoably(() => startScenario(text));
    message.value = "The scenario has opened at its end. Go back in time to see what led there.";
  } catch (error) {
    message.value = `The scenario cannot be played: ${error instanceof Error ? error.message : error}`;
  }
}

function copyText(): void {
  void copy(currentScenario(), "The scenario is in the clipboard.", "Press “Show”, and copy the text from there.");
}

/** The run as a text, which Rust tests can play, too. */
export function ScenarioPanel() {
  return (
    <section class="card scenario" aria-label="Scenario">
      <h2>Scenario</h2>
      <p>
        This run is also a text, in the format of the Rust crate's tests. The link contains all of it. To open a saved
        scenario, choose its file under "Open a recording" or drop it anywhere on the page.
      </p>
      <div class="row">
        <button type="button" class="main" onClick={() => void copyLink()}>
          Copy link
        </button>
        <button type="button" onClick={copyText}>
          Copy text
        </button>
        <button type="button" onClick={saveScenario}>
          Save
        </button>
        <button type="button" onClick={() => (text.value = currentScenario())}>
          Show
        </button>
      </div>
      <textarea
        aria-label="Scenario as text"
        rows={8}
        spellcheck={false}
        value={text.value}
        placeholder={"start 1,2,3\ncreate 1 {1,2,3}\nsettle"}
        onInput={(event) => (text.value = event.currentTarget.value)}
      />
      <div class="row">
        <button type="button" onClick={() => void openScenario(text.value)} disabled={text.value.trim() === ""}>
          Play this text
        </button>
      </div>
    </section>
  );
}
