import { ScriptWorld } from "raftbare/simulator";
import { describe, expect, test } from "vitest";
import { fromHash } from "../src/engine/link.js";
import { isRecording, parseRecording } from "../src/engine/recording.js";
import { playScenario, scenarioText } from "../src/engine/scenario.js";
import { decode } from "../src/engine/text.js";
import { fileText } from "./tools.js";

function utf16(text: string, isLittle: boolean): Uint8Array {
  const view = new DataView(new ArrayBuffer(text.length * 2));
  for (let at = 0; at < text.length; at += 1) view.setUint16(at * 2, text.charCodeAt(at), isLittle);
  return new Uint8Array(view.buffer);
}

/** A scenario as the page saves it again. */
const replayed = (text: string): string => scenarioText(playScenario(text));

const utf8 = (text: string): Uint8Array => new TextEncoder().encode(text);

/** How other programs save a text. */
const SAVED: [string, (text: string) => Uint8Array][] = [
  ["with a byte-order mark", (text) => utf8(`\uFEFF${text}`)],
  ["with Windows line ends", (text) => utf8(text.replaceAll("\n", "\r\n"))],
  ["with old Mac line ends", (text) => utf8(text.replaceAll("\n", "\r"))],
  ["without the last line end", (text) => utf8(text.trimEnd())],
  ["with blank lines at the end", (text) => utf8(`${text}\n \n`)],
  ["with spaces and tabs at the ends", (text) => utf8(text.replaceAll("\n", " \t\n"))],
  ["with no-break spaces at the ends", (text) => utf8(text.replaceAll("\n", "\u00A0\n"))],
  ["in UTF-16", (text) => utf16(`\uFEFF${text.replaceAll("\n", "\r\n")}`, true)],
  ["in UTF-16, big end first", (text) => utf16(`\uFEFF${text}`, false)],
  ["in UTF-16 without a mark", (text) => utf16(text, true)],
  ["in UTF-16, big end first, without a mark", (text) => utf16(text, false)],
];

describe.each(SAVED)("a file %s", (_, save) => {
  test("is the same scenario", () => {
    const text = fileText("recordings/by-hand.txt");
    const saved = decode(save(text));
    expect(replayed(saved)).toEqual(replayed(text));
    expect(isRecording(saved)).toBe(false);
  });

  test("is played by the npm package, as bytes and as text", () => {
    const text = fileText("scenarios/a-torn-append.txt");
    const saved = save(text);
    for (const script of [saved, decode(saved)]) expect(ScriptWorld.play(script).text.trimEnd()).toBe(text.trimEnd());
  });

  test("is the same recording", () => {
    const text = fileText("recordings/by-hand.jsonl");
    const saved = decode(save(text));
    expect(parseRecording(saved)).toEqual(parseRecording(text));
    expect(isRecording(saved)).toBe(true);
  });
});

test("no-break spaces are read as spaces, except in the text of a note", () => {
  const withNoBreakSpaces = (text: string): string => text.replaceAll(" ", "\u00A0");
  const scenario = fileText("recordings/by-hand.txt");
  expect(replayed(withNoBreakSpaces(scenario))).toEqual(replayed(scenario));
  const recording = fileText("recordings/figure-7.jsonl");
  expect(parseRecording(withNoBreakSpaces(recording)).map(({ now }) => now)).toEqual(
    parseRecording(recording).map(({ now }) => now),
  );
  const [note] = parseRecording('{"at":1,"node":1,"did":"note","text":"flash\u00A0full"}');
  expect(note!.text).toBe("flash\u00A0full");
});

test("a recording is still read after a spreadsheet has quoted each line", () => {
  const text = fileText("recordings/by-hand.jsonl");
  const cells = text.trimEnd().split("\n");
  const saved = cells.map((cell) => `"${cell.replaceAll('"', '""')}"\r\n`).join("");
  expect(parseRecording(saved)).toEqual(parseRecording(text));
  expect(isRecording(saved)).toBe(true);
});

test("concatenated recordings are read despite byte-order marks or missing line ends", () => {
  const event = (at: number, text = "x"): string => JSON.stringify({ at, node: 1, did: "note", text });
  const expected = parseRecording([event(1, '}{"at":2'), event(2), event(3), event(4)].join("\n"));
  expect(expected[0]!.text).toBe('}{"at":2');
  for (const separator of ["", "\uFEFF", "\n\uFEFF", "\r", " "]) {
    const joined = [event(1, '}{"at":2'), event(2)].join("\n") + separator + [event(3), event(4)].join("\n");
    expect(parseRecording(joined)).toEqual(expected);
  }
});

test("an unsupported encoding is reported with its line and a remedy", () => {
  const latin = Uint8Array.from("start 1\n# Größe\n", (character) => character.charCodeAt(0));
  expect(() => decode(latin)).toThrow(/^line 2: this is not UTF-8: save the file as UTF-8$/);
  const joined = new Uint8Array([...utf8("start 1\n"), ...utf16("\uFEFFshow\n", true)]);
  expect(() => decode(joined)).toThrow(/^line 2: this is not UTF-8/);
  expect(() => ScriptWorld.play(latin)).toThrow(/^line 2: byte 0xF6 is not UTF-8: save the file as UTF-8$/);
  const cut = utf16("\uFEFFstart 1\nshow", true).subarray(0, -1);
  expect(() => decode(cut)).toThrow(/^line 2: this is not UTF-16LE: save the file as UTF-8/);
});

test("a link can have any line ends, and says why it is invalid", async () => {
  const text = "start 1\nfound 1 {1}\nexpect 1 leader";
  const opened = await fromHash(`#text=${encodeURIComponent(`\uFEFF${text.replaceAll("\n", "\r\n")}`)}`);
  expect(replayed(opened!)).toEqual(replayed(text));
  await expect(fromHash("#text=%E4")).rejects.toThrow(/write it with encodeURIComponent/);
});

test("errors in a scenario are reported with the line", () => {
  const begin = "# three\nstart 1,2,3\n\n";
  expect(() => playScenario(`${begin}timout 1`)).toThrow(/^line 4: "timout" is not a verb; possible here: timeout/);
  expect(() => playScenario(`${begin}restart 1`)).toThrow(/^line 4: "restart 1" cannot be done: /);
  expect(() => playScenario(`${begin}#: wind 7`)).toThrow(/^line 4: "#: wind 7" says nothing/);
  expect(() => playScenario(`${begin}#: at 5\n#: at 3`)).toThrow(/^line 5: no time from 5 on/);
});
