/** Tests that group ids, slots and keys can be any text, with each feature that uses them. */
import { expect, onTestFinished, test } from "vitest";
import { startTestCluster } from "../testing/start-test-cluster.ts";

const NAMES = ["müller", "Acme Inc", "字".repeat(128)];
const fifo = { deduplicationScope: "messageGroup", contentBasedDeduplication: false } as const;

test.each([
  ["q", {}],
  ["q.fifo", { fifo }],
])(
  "the partitioned queue %s limits, holds and schedules groups with any name",
  async (name, kind) => {
    const kq = await startTestCluster({ nodes: 3 });
    onTestFinished(() => kq.stop());
    const client = kq.client();
    const longest = Array.from({ length: 997 }, (_, at) => `${at}`.padEnd(128, "字"));
    const groupOverrides = Object.fromEntries(
      [...NAMES, ...longest].map((group) => [group, { inFlight: 1 }]),
    );
    await client.ensureQueue(name, { attributes: { partitions: 2, groupOverrides, ...kind } });
    expect((await client.describeQueue(name)).attributes).toMatchObject({ groupOverrides });
    const queue = client.queue(name);
    for (const groupId of NAMES) {
      const message = { body: "a", groupId, key: groupId, ...(name === "q" && { slot: groupId }) };
      await queue.send(message);
      expect(await queue.send(message)).toMatchObject({ duplicate: true });
      await queue.putSchedule("yearly", { cron: "0 0 29 2 *", message: { body: "b", groupId } });
      await queue.runSchedule("yearly");
      const received = await queue.receive({ maxMessages: 10 });
      expect(received.map((each) => [each.groupId, each.deduplicationId])).toEqual([
        [groupId, groupId],
      ]);
      await queue.release(received, { holdGroupMs: 60_000 });
    }
    expect(await queue.receive()).toEqual([]);
  },
);
