import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { acceptHash, cancelPendingHash, replaceHash } from "../src/view/address.js";

describe.each(["throws", "ignores changes"])("after a rate limit at which the browser %s, the address", (refusal) => {
  beforeEach(() => {
    vi.useFakeTimers({ now: 0 });
    vi.stubGlobal("location", { hash: "#old" });
    vi.stubGlobal("history", {
      replaceState(_state: null, _title: string, hash: string) {
        if (Date.now() >= 10_000) location.hash = hash;
        else if (refusal === "throws") throw new DOMException("too many calls", "SecurityError");
      },
    });
    acceptHash();
    replaceHash("first");
  });

  afterEach(() => {
    vi.useRealTimers();
    vi.unstubAllGlobals();
  });

  test.each([
    ["has the latest fragment", () => replaceHash("second"), "#second"],
    ["stays if the page has returned to it", () => replaceHash("old"), "#old"],
    ["stays if the change was cancelled", cancelPendingHash, "#old"],
    ["keeps a link that the user has opened", () => Object.assign(location, { hash: "#link" }), "#link"],
  ])("%s", (_, act, hash) => {
    act();
    vi.runAllTimers();
    expect(location.hash).toBe(hash);
  });
});
