/** Tests the counts of the dead letters of queues that share a dead-letter queue. */
import { create } from "@bufbuild/protobuf";
import { PeekMessagesResponseSchema, QueueStatsSchema } from "@kqueuey/contract";
import { expect, test, vi } from "vitest";
import { ownDeadLettersOf, refreshTallies } from "./own-dead-letters.ts";
import { readerOf } from "./reader.ts";

/** Returns a function that refreshes the tallies and counts the dead letters of `first` in a store of that size. */
function counterWith(peekMessages: ReturnType<typeof readerOf>["peekMessages"]) {
  const reader = { ...readerOf(), peekMessages, codeOf: () => "ACCESS_DENIED" };
  const tallies: Parameters<typeof refreshTallies>[2] = new Map();
  return async (size: number) => {
    await refreshTallies(reader, new Map([["shared", size]]), tallies);
    const stats = { queue: "first", deadLetterQueue: "shared", deadLetters: size };
    return ownDeadLettersOf(create(QueueStatsSchema, stats), tallies);
  };
}

test("a dead-letter queue is read again only when its size has changed", async () => {
  const messages = [{ deadLetterSource: "first" }, { deadLetterSource: "second" }];
  const peek = vi.fn(() => Promise.resolve(create(PeekMessagesResponseSchema, { messages })));
  const countAt = counterWith(peek);
  expect(await countAt(2)).toEqual({ count: 1, isExact: true });
  await countAt(2);
  expect(peek).toHaveBeenCalledTimes(1);
  messages.push({ deadLetterSource: "first" });
  expect(await countAt(3)).toEqual({ count: 2, isExact: true });
});

test("after a refusal, the count follows the size as an upper bound without further peeks", async () => {
  const peek = vi.fn(() => Promise.reject(new Error("denied")));
  const countAt = counterWith(peek);
  expect(await countAt(2)).toEqual({ count: 2, isExact: false });
  expect(await countAt(7)).toEqual({ count: 7, isExact: false });
  expect(peek).toHaveBeenCalledTimes(1);
});
