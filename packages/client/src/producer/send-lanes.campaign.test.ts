/** Tests the order in which the batches of a FIFO queue start when its number of partitions changes. */
import { expect, test } from "vitest";
import { ManualTime } from "../testing/manual-time.ts";
import { SendLanes } from "./send-lanes.ts";
import { senderConfig } from "./sender.ts";

test("the sends of a message group start one at a time and in order, across changes of the partitions", async () => {
  const timers = new ManualTime();
  let count = 2;
  const started: number[] = [];
  const inFlight: (() => void)[] = [];
  const lanes = new SendLanes<number>({
    timers,
    config: senderConfig({ maxMessages: 1 }),
    isFifo: true,
    partitionCount: () => count,
    start: (entries, done) => {
      started.push(...entries);
      inFlight.push(done);
    },
  });
  for (const [entry, partitions] of [2, 2, 8, 8, 1, 3].entries()) {
    count = partitions;
    lanes.add(entry, 1, "group");
  }
  for (let turn = 0; turn < 6; turn++) {
    await timers.advance(100);
    expect(inFlight).toHaveLength(1);
    inFlight.pop()?.();
  }
  await lanes.idle();
  expect(started).toEqual([0, 1, 2, 3, 4, 5]);
});
