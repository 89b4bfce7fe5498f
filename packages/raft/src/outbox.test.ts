/** Tests that the outbox holds messages until their write is durable. */
import { nodeId, term } from "@kqueuey/base";
import { expect, test } from "vitest";
import type { RaftMessage } from "./message.ts";
import { Outbox } from "./outbox.ts";

test("a held message is released when its write is durable, and messages beyond 1,024 are dropped", () => {
  const outbox = new Outbox();
  const message = (inTerm: number): RaftMessage => {
    return { kind: "timeout-now", from: nodeId(1), to: nodeId(2), term: term(inTerm) };
  };
  for (let write = 1; write <= 1_030; write++) outbox.sendAfter(write, message(write));
  expect(outbox.isEmpty).toBe(true);
  outbox.release(3);
  expect(outbox.messages.map((each) => each.term)).toEqual([1, 2, 3]);
  outbox.release(2_000);
  expect(outbox.messages.map((each) => each.term).slice(-2)).toEqual([1_023, 1_024]);
});
