/** Tests that a redrive without a destination returns the dead letters of subscriptions to the subscribed queues. */
import { expect, test } from "vitest";
import { bodiesOf, context, message } from "../../../test/partition-bench.ts";
import { envelopeOf, PublishBench } from "../../../test/publish-bench.ts";
import { SqsCaller } from "../../../test/sqs/sqs-caller.ts";

const FIFO = { deduplicationScope: "messageGroup", contentBasedDeduplication: true } as const;

/** Dead-letters two messages for each of two subscribed queues, which are created only afterwards. */
async function open(suffix = "", partitions = 1): Promise<PublishBench> {
  const bench = new PublishBench({ nodes: partitions });
  const attributes = { partitions, ...(suffix !== "" && { fifo: FIFO }) };
  const [topic, deadLetterQueue] = [`t${suffix}`, `dead${suffix}`];
  await bench.createTopic(topic, attributes.fifo);
  await bench.create(deadLetterQueue, attributes);
  await bench.subscribe(topic, `raw${suffix}`, { deadLetterQueue });
  await bench.subscribe(topic, `wrapped${suffix}`, { deadLetterQueue, isRaw: false });
  await bench.publish(
    topic,
    ["a", "b"].map((body) => ({ ...message(body), groupId: "g" })),
  );
  bench.awaitTransfers();
  for (const queue of ["raw", "wrapped"]) await bench.create(queue + suffix, attributes);
  return bench;
}

test.each([
  ["", 1],
  [".fifo", 3],
])(
  "each copy in the shared queue dead%s with %i partitions returns to its own queue",
  async (suffix, partitions) => {
    const bench = await open(suffix, partitions);
    await bench.run((api) => api.startMoveTask(context(), `dead${suffix}`, {}));
    bench.cluster.advance(2_000);
    expect(bodiesOf(await bench.drain(`raw${suffix}`))).toEqual(["a", "b"]);
    expect((await bench.drain(`wrapped${suffix}`)).map(envelopeOf)).toMatchObject([
      { Message: "a" },
      { Message: "b" },
    ]);
  },
);

test("a redrive for one source leaves the dead letters of other subscriptions", async () => {
  const bench = await open();
  await bench.run((api) => api.startMoveTask(context(), "dead", { source: "wrapped" }));
  bench.cluster.advance(2_000);
  expect(await bench.drain("wrapped")).toHaveLength(2);
  expect(bodiesOf(await bench.drain("dead"))).toEqual(["a", "b"]);
});

test("SQS redrives a queue that only subscriptions use as their dead-letter queue", async () => {
  const bench = await open();
  const SourceArn = "arn:aws:sqs:us-east-1:000000000000:dead";
  await new SqsCaller({ cluster: bench.cluster }).call("StartMessageMoveTask", { SourceArn });
  bench.cluster.advance(2_000);
  expect(bodiesOf(await bench.drain("raw"))).toEqual(["a", "b"]);
});
