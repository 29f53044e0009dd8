import { signal } from "@preact/signals";

const KEY = "raftbare.lessons";

/** The names of lessons whose exercise was solved, in any tab. */
export const finished = signal<ReadonlySet<string>>(new Set(stored()));

export function finish(name: string): void {
  if (finished.peek().has(name)) return;
  finished.value = new Set([...stored(), ...finished.peek(), name]);
  try {
    localStorage.setItem(KEY, [...finished.peek()].join(" "));
  } catch {
    // A page that was opened from a file may have no storage, so progress is not saved.
  }
}

/** Shows the progress of other tabs. */
export function startProgress(): void {
  addEventListener("storage", () => (finished.value = new Set([...stored(), ...finished.value])));
}

function stored(): string[] {
  try {
    return localStorage.getItem(KEY)?.split(" ") ?? [];
  } catch {
    return [];
  }
}
