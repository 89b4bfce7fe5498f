/** Tests loading, retrying and paging the message list. */
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { beginLooking, type Looking, type Seen } from "./peek.ts";

let looking: Looking | undefined;
let seen: Seen | undefined;

beforeEach(() => {
  vi.useFakeTimers();
  vi.stubGlobal("document", Object.assign(new EventTarget(), { hidden: false }));
});
afterEach(() => {
  looking?.stop();
  vi.useRealTimers();
  vi.unstubAllGlobals();
});

function answer(told: object, status = 200): void {
  vi.stubGlobal("fetch", async () => Response.json(told, { status }));
}

function noLeader(): void {
  answer({ code: "unavailable", message: "no node leads" }, 503);
}

/** Advances time, then returns the ids shown and the kind of the current error. */
async function shownAfter(ms: number): Promise<readonly unknown[]> {
  await vi.advanceTimersByTimeAsync(ms);
  const { messages } = seen?.peek ?? {};
  return [messages?.map(({ messageId }) => messageId), seen?.problem?.kind];
}

test("messages that could not be looked at are there once the cluster answers", async () => {
  noLeader();
  looking = beginLooking({ queue: "orders", state: "dead_letters" }, (now) => {
    seen = now;
  });
  expect(await shownAfter(0)).toEqual([undefined, "unreachable"]);
  answer({ messages: [{ messageId: "a" }], nextAfter: "1" });
  expect(await shownAfter(2_000)).toEqual([["a"], undefined]);

  noLeader();
  looking.again();
  expect(await shownAfter(0), "what was seen stays").toEqual([["a"], "unreachable"]);
  looking.more();
  answer({ messages: [{ messageId: "b" }] });
  expect(await shownAfter(2_000)).toEqual([["a", "b"], undefined]);
  answer({ messages: [] });
  expect(await shownAfter(60_000), "they do not run away").toEqual([["a", "b"], undefined]);
});
