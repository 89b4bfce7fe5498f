/** Tests continuing a search across all queues. */
import { afterEach, expect, test, vi } from "vitest";
import { continueSearch } from "./search.ts";

afterEach(() => vi.unstubAllGlobals());

test("a search pauses after three calls, keeps its lasting gaps, and lists a dead letter once", async () => {
  const unfinished = { reason: "unfinished", text: "stopped" };
  const record = { state: "finished", message: { messageId: "a", finished: { outcome: "dead" } } };
  const pages = [
    { cursor: "1", matches: [record], gaps: [{ reason: "no_history", text: "off" }, unfinished] },
    { cursor: "2", gaps: [unfinished] },
    { cursor: "3", gaps: [unfinished] },
    { matches: [{ state: "dead", message: { messageId: "a" } }] },
  ];
  vi.stubGlobal("fetch", async () => Response.json(pages.shift()));
  const request = { text: "4711", by: "", sinceMs: 0n };
  const { signal } = new AbortController();
  const paused = await continueSearch(
    request,
    { matches: [], gaps: [], examined: 0, cursor: "" },
    signal,
  );
  expect(paused).toMatchObject({
    cursor: "3",
    matches: [record],
    gaps: [{ text: "off" }, unfinished],
  });
  expect(await continueSearch(request, paused, signal)).toMatchObject({
    cursor: "",
    matches: [{ state: "dead" }],
    gaps: [{ text: "off" }],
  });
});
