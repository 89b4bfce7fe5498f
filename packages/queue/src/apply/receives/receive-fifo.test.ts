/** Tests the validation of FIFO receive attempt records that are loaded from a checkpoint. */
import { ByteReader, ByteWriter } from "@kqueuey/base";
import { describe, expect, it } from "vitest";
import { queueId } from "../../format/ids.ts";
import { QueueState } from "../../state/queue.ts";
import { checkAttempt } from "./receive-fifo.ts";

describe("checkAttempt", () => {
  const queue = new QueueState(queueId(1));
  queue.nextSequence = 2_001;
  queue.nextToken = 1_501;

  it.each<[string, { first: number; count: number; runs: [number, number][] }, string | undefined]>(
    [
      ["consecutive messages", { first: 1_499, count: 2, runs: [[1_999, 2]] }, undefined],
      [
        "1,000 messages",
        {
          first: 1,
          count: 1_000,
          runs: [
            [1, 600],
            [700, 400],
          ],
        },
        undefined,
      ],
      ["no messages", { first: 1, count: 0, runs: [] }, "a receive attempt record is malformed"],
      [
        "too many messages",
        { first: 1, count: 1_001, runs: [[1, 1_001]] },
        "a receive attempt record is malformed",
      ],
      [
        "fewer messages than its count",
        { first: 1, count: 3, runs: [[1, 2]] },
        "a receive attempt record is malformed",
      ],
      [
        "sequence number 0",
        { first: 1, count: 2, runs: [[0, 2]] },
        "a receive attempt record has an invalid sequence number",
      ],
      [
        "an unassigned sequence number",
        { first: 1, count: 2, runs: [[2_000, 2]] },
        "a receive attempt record has an invalid sequence number",
      ],
      [
        "unissued tokens",
        { first: 1_500, count: 2, runs: [[1, 2]] },
        "a receive attempt record has tokens that have not been issued",
      ],
    ],
  )(
    "an attempt record with %s is accepted only if it is consistent with the queue, and never when truncated",
    (_, { first, count, runs }, problem) => {
      const writer = new ByteWriter();
      writer.u48(5_000);
      writer.u48(first);
      writer.u16(count);
      writer.u32(1_000);
      for (const [sequence, length] of runs) {
        writer.u48(sequence);
        writer.u16(length);
      }
      expect(checkAttempt(queue, new ByteReader(writer.view()))).toBe(problem);
      const truncated = checkAttempt(
        queue,
        new ByteReader(writer.view().subarray(0, writer.length - 1)),
      );
      expect(truncated).toBeDefined();
    },
  );
});
