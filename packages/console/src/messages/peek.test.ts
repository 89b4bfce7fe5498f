/** Tests loading, retrying and paging the message list. */
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { type PeekLoader, type PeekResult, startPeekLoader } from "./peek.ts";

let loader: PeekLoader | undefined;
let result: PeekResult | undefined;

beforeEach(() => {
  vi.useFakeTimers();
  vi.stubGlobal("document", Object.assign(new EventTarget(), { hidden: false }));
});
afterEach(() => {
  loader?.stop();
  vi.useRealTimers();
  vi.unstubAllGlobals();
});

function respondWith(json: object, status = 200): void {
  vi.stubGlobal("fetch", async () => Response.json(json, { status }));
}

function noLeader(): void {
  respondWith({ code: "unavailable", message: "no node leads" }, 503);
}

/** Advances time, then returns the ids shown and the kind of the current error. */
async function shownAfter(ms: number): Promise<readonly unknown[]> {
  await vi.advanceTimersByTimeAsync(ms);
  const { messages } = result?.peek ?? {};
  return [messages?.map(({ messageId }) => messageId), result?.problem?.kind];
}

test("loading is retried until the cluster responds, and loaded messages are kept", async () => {
  noLeader();
  loader = startPeekLoader({ queue: "orders", state: "dead_letters" }, (now) => {
    result = now;
  });
  expect(await shownAfter(0)).toEqual([undefined, "unreachable"]);
  respondWith({ messages: [{ messageId: "a" }], nextAfter: "1" });
  expect(await shownAfter(2_000)).toEqual([["a"], undefined]);

  noLeader();
  loader.again();
  expect(await shownAfter(0), "loaded messages stay after an error").toEqual([
    ["a"],
    "unreachable",
  ]);
  loader.more();
  respondWith({ messages: [{ messageId: "b" }] });
  expect(await shownAfter(2_000)).toEqual([["a", "b"], undefined]);
  respondWith({ messages: [] });
  expect(await shownAfter(60_000), "the list does not refresh by itself").toEqual([
    ["a", "b"],
    undefined,
  ]);
});
