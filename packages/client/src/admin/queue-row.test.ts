/** Tests the conversion of a queue's statistics. */
import { create } from "@bufbuild/protobuf";
import { QueueStatsSchema } from "@kqueuey/contract";
import { expect, test } from "vitest";
import { queueRowOf } from "./inspect.ts";

test.for([
  [{ deadLetterQueue: "failed" }, true],
  [{ deadLetterQueue: "failed", hasExactDeadLetters: true }, undefined],
  [{ deadLetterQueue: "failed", deadLetters: 2 }, undefined],
  [{}, undefined],
] as const)("the statistics %j have hasUnknownDeadLetters %s", ([stats, expected]) => {
  expect(queueRowOf(create(QueueStatsSchema, stats)).hasUnknownDeadLetters).toBe(expected);
});
