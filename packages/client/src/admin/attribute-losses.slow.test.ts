/** Tests that the description of a shorter history counts the records that the change then deletes. */
import { KQueueyError } from "@kqueuey/contract";
import { expect, test } from "vitest";
import { startJobCluster } from "../../test/job-cluster.ts";
import { readerOf } from "./admin-reader.ts";
import { describeAttributeLosses } from "./attribute-losses.ts";

const MINUTE_MS = 60_000;

async function start(partitions = 1) {
  const cluster = await startJobCluster({ historyMs: 60 * MINUTE_MS, partitions });
  const { client, queue } = cluster;
  const reader = readerOf(client, new AbortController().signal);
  const finish = async (count: number): Promise<void> => {
    await queue.sendBatch(Array(count).fill("job"));
    for (let left = count; left > 0;) {
      const messages = await queue.receive({ maxMessages: 1_000, waitMs: 1_000 });
      await queue.tombstone(messages);
      left -= messages.length;
    }
  };
  const describe = (minutes: number, through = reader) =>
    describeAttributeLosses(through, "q", { historyMs: minutes * MINUTE_MS });
  return { ...cluster, reader, finish, describe };
}

test.each([1, 3])(
  "a shorter history of %i partitions counts the records that it then deletes",
  async (partitions) => {
    const { kq, client, finish, describe } = await start(partitions);
    expect(await describe(0)).toEqual([]);
    await finish(120);
    await kq.advance("7m");
    await finish(1);
    for (const harmless of [8, 60, 90]) expect(await describe(harmless)).toEqual([]);
    expect(await describe(0)).toEqual([
      "Turning off the history of q deletes 121 records at once.",
    ]);
    expect(await describe(4)).toEqual([
      "Shortening the history of q to 4m deletes 120 records at once.",
    ]);
    await client.setQueueAttributes("q", { historyMs: 4 * MINUTE_MS });
    await kq.advance("3s");
    expect((await client.peekMessages("q", { state: "finished" })).messages).toHaveLength(1);
  },
);

test("a history that is too long or may not be read is still confirmed", async () => {
  const { reader, finish, describe } = await start();
  await finish(5_001);
  expect(await describe(0)).toEqual([expect.stringContaining("more than 5,000 records")]);
  const peekMessages = () => Promise.reject(new KQueueyError("ACCESS_DENIED", "no right"));
  expect(await describe(0, { ...reader, peekMessages })).toEqual([
    expect.stringContaining("an unknown number of records"),
  ]);
});
