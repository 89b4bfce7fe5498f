/** Tests the validation of FIFO receive attempt records that are loaded from a checkpoint. */
import { ByteReader, ByteWriter } from "@kqueuey/base";
import { describe, expect, it } from "vitest";
import { queueId } from "../ids.ts";
import { QueueState } from "../queue.ts";
import { checkAttempt } from "./receive-fifo.ts";

describe("a receive attempt that comes from a disk", () => {
  const queue = new QueueState(queueId(1));
  queue.nextSequence = 2_001;
  queue.nextToken = 1_501;

  it.each<[string, { first: number; count: number; runs: [number, number][] }, string | undefined]>(
    [
      ["neighbours", { first: 1_499, count: 2, runs: [[1_999, 2]] }, undefined],
      [
        "a thousand",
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
      ["none", { first: 1, count: 0, runs: [] }, "remembers a malformed grant"],
      ["too many", { first: 1, count: 1_001, runs: [[1, 1_001]] }, "remembers a malformed grant"],
      ["fewer than it says", { first: 1, count: 3, runs: [[1, 2]] }, "remembers a malformed grant"],
      [
        "one of no number",
        { first: 1, count: 2, runs: [[0, 2]] },
        "remembers a grant of the future",
      ],
      [
        "one of later",
        { first: 1, count: 2, runs: [[2_000, 2]] },
        "remembers a grant of the future",
      ],
      [
        "tokens of later",
        { first: 1_500, count: 2, runs: [[1, 2]] },
        "remembers tokens of the future",
      ],
    ],
  )("of %s is told from what none can be", (_, { first, count, runs }, wrong) => {
    const writer = new ByteWriter();
    writer.u48(5_000);
    writer.u48(first);
    writer.u16(count);
    writer.u32(1_000);
    for (const [sequence, length] of runs) {
      writer.u48(sequence);
      writer.u16(length);
    }
    expect(checkAttempt(queue, new ByteReader(writer.view()))).toBe(wrong);
    const cut = checkAttempt(queue, new ByteReader(writer.view().subarray(0, writer.length - 1)));
    expect(cut).toBeDefined();
  });
});
