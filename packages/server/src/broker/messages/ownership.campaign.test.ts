/** Tests that a result knows the access key that sent its message. */
import { expect, test } from "vitest";
import { JobBench } from "../../../test/job-bench.ts";
import { context } from "../../../test/partition-bench.ts";

const FIFO = { fifo: { deduplicationScope: "queue", contentBasedDeduplication: true } } as const;

test.each([
  ["standard", "", {}],
  ["FIFO", ".fifo", FIFO],
  ["partitioned", "", { partitions: 2 }],
] as const)(
  "a message of a %s queue keeps its owner as a dead letter, after a retry and in its result",
  async (_kind, suffix, attributes) => {
    const bench = new JobBench({ nodes: 3 });
    const [queue, dead] = [`q${suffix}`, `dead${suffix}`];
    await bench.create(dead, attributes);
    await bench.create(queue, { deadLetter: { queue: dead, maximumReceives: 1 }, ...attributes });
    const messageId = await bench.deadLetter(queue, "x", {
      groupId: "g",
      job: { keepResultMs: 600_000 },
    });
    const expectOwned = async (status: string): Promise<void> => {
      const senders: unknown[] = [];
      const query = {
        messageIds: [messageId],
        waitMs: 0,
        checkSender: (sender: unknown) => void senders.push(sender),
      };
      for (const _node of bench.cluster.nodes) {
        expect(
          await bench.run((broker) => broker.getResult(context(), queue, query)),
        ).toMatchObject([{ status }]);
      }
      expect(senders).toEqual(["tester", "tester", "tester"]);
    };
    await expectOwned("dead");
    await bench.retry(queue, messageId);
    bench.settle();
    await expectOwned("waiting");
    await bench.complete(queue, await bench.receiveOne(queue), { result: "ok" });
    await expectOwned("done");
  },
);
