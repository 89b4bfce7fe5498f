/** Conformance rows for the attribute `Partitions`, which Amazon SQS does not have. */
import assert from "node:assert/strict";
import { assertRejected, attributes, type Behaviour, ok, set } from "./behaviour.ts";

const INVALID = "InvalidAttributeValue";
const FIFO = { FifoQueue: "true", ContentBasedDeduplication: "true" };

export const PARTITIONS: readonly Behaviour[] = [
  {
    action: "CreateQueue",
    behaviour: "the attribute `Partitions`",
    service: "`InvalidAttributeName`",
    ours: "1 to 64 [partitions](../guides/partitions.md), which `SetQueueAttributes` can change; `All` includes the attribute only for a partitioned queue",
    test: async (sqs) => {
      const url = await sqs.createQueue("q");
      assert.equal(Object(await attributes(sqs, url, "All"))["Partitions"], undefined);
      assert.deepEqual(await attributes(sqs, url, "Partitions"), { Partitions: "1" });
      assert.equal((await set(sqs, url, { Partitions: "3" })).status, 200);
      assert.equal(Object(await attributes(sqs, url, "All"))["Partitions"], "3");
      for (const Partitions of ["0", "65", "two", ""])
        await assertRejected(set(sqs, url, { Partitions }), INVALID, "from 1 to 64");
      const create = (Partitions: string) => ({ QueueName: "r", Attributes: { Partitions } });
      await ok(sqs, "CreateQueue", create("2"));
      await ok(sqs, "CreateQueue", create("02"));
      await assertRejected(
        sqs.call("CreateQueue", create("4")),
        "QueueAlreadyExists",
        "Partitions",
      );
    },
  },
  {
    action: "SetQueueAttributes",
    behaviour: "`Partitions` of a FIFO queue",
    service: "`InvalidAttributeName`",
    ours: "needs `DeduplicationScope=messageGroup`, which takes effect if the same request sets it",
    test: async (sqs) => {
      const advice = "set the attribute DeduplicationScope to messageGroup";
      const created = { QueueName: "q.fifo", Attributes: { ...FIFO, Partitions: "2" } };
      await assertRejected(sqs.call("CreateQueue", created), INVALID, advice);
      const url = await sqs.createQueue("q.fifo", FIFO);
      await assertRejected(set(sqs, url, { Partitions: "2" }), INVALID, advice);
      const changes = { Partitions: "2", DeduplicationScope: "messageGroup" };
      assert.equal((await set(sqs, url, changes)).status, 200);
      const names = [...Object.keys(changes), ...Object.keys(FIFO)];
      assert.deepEqual(await attributes(sqs, url, ...names), { ...changes, ...FIFO });
      const ids = new Set<unknown>();
      for (const MessageGroupId of ["a", "b", "c", "a"]) {
        const input = { QueueUrl: url, MessageBody: "same", MessageGroupId };
        ids.add((await ok(sqs, "SendMessage", input))["MessageId"]);
      }
      assert.equal(ids.size, 3);
      await assertRejected(set(sqs, url, { DeduplicationScope: "queue" }), INVALID, "messageGroup");
    },
  },
];
