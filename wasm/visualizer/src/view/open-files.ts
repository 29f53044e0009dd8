import { Playback } from "../engine/playback.js";
import { isRecording, parseRecording } from "../engine/recording.js";
import { MAX_BYTES, decode } from "../engine/text.js";
import { notesBefore } from "../model/describe.js";
import { undoably } from "./history.js";
import { openScenario } from "./scenario.js";
import { message, watchRecording } from "./store.js";

/** Opens a saved scenario, or merges recordings, such as those of a cluster's nodes. Shows an error if that fails. */
export async function openFiles(files: readonly File[]): Promise<void> {
  const texts: string[] = [];
  let name = "";
  try {
    for (const file of files) {
      name = file.name;
      if (file.size > MAX_BYTES)
        throw new SyntaxError(`it is larger than ${MAX_BYTES / 1e6} MB: cut a piece out of it`);
      const text = decode(new Uint8Array(await file.arrayBuffer()));
      if (files.length === 1 && !/json/i.test(name.split(".").at(-1)!) && !isRecording(text))
        return await openScenario(text);
      // An error names the line in its own file.
      if (files.length > 1) parseRecording(text);
      texts.push(text);
    }
    name = files.map((file) => file.name).join(", ");
    const playback = new Playback(parseRecording(texts.join("\n")), notesBefore);
    undoably(() => watchRecording({ name, playback }));
    message.value = "The recording has opened at its end. Go back in time to see what led there.";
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
    void openFiles([...event.dataTransfer!.files]);
  });
}
