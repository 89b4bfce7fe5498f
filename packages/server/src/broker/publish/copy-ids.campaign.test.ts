/** Tests the operations that address a copy by its id, and the redrive of a subscription's dead letters. */
import { must } from "@kqueuey/base";
import { expect, test } from "vitest";
import { bodiesOf, context, message, numbered } from "../../../test/partition-bench.ts";
import { PublishBench } from "../../../test/publish-bench.ts";

async function open(attributes: Parameters<PublishBench["create"]>[1]) {
  const bench = new PublishBench({ nodes: attributes?.partitions ?? 1 });
  await bench.createTopic("t");
  for (const queue of ["q", "other"]) {
    await bench.create(queue, attributes);
    await bench.subscribe("t", queue);
  }
  const published = await bench.publish(
    "t",
    numbered("m", 70).map((body) => message(body)),
  );
  const query = { state: "all", after: 0, limit: 2, bodyBytes: 10 } as const;
  const { messages } = await bench.run((api) => api.peekMessages(context(), "q", query));
  const explain = async (queue: string, id: string): Promise<string> =>
    (await bench.run((api) => api.explainMessage(context(), queue, id))).text;
  return { bench, published, explain, messageId: must(messages[1], "a copy").messageId };
}

test.each([1, 3])(
  "with %i partitions, only its own queue knows an acknowledged copy",
  async (partitions) => {
    const { bench, explain, messageId } = await open({ partitions });
    await bench.drain("q");
    expect(await explain("q", messageId)).toContain("it was acknowledged");
    expect(await explain("other", messageId)).toContain("never in this queue");
  },
);

test("the explanation of a published message's id says that copies have their own ids", async () => {
  const { explain, published } = await open({});
  expect(await explain("q", published[0]?.messageId ?? "")).toContain("has its own id");
});

test("the expiry of many copies stays on record", async () => {
  const { bench, explain, messageId } = await open({ retentionMs: 60_000 });
  bench.cluster.advance(65_000);
  expect(await explain("q", messageId)).toContain("it expired at the end");
});

test("a copy is cancelled in its own queue only, and the history records that", async () => {
  const { bench, explain, messageId } = await open({
    partitions: 3,
    jobs: { historyMs: 3_600_000 },
  });
  const cancel = (queue: string) =>
    bench.run((api) => api.cancelMessage(context(), queue, { messageId }));
  expect([await cancel("other"), await cancel("q")]).toEqual(["gone", "cancelled"]);
  expect(await explain("q", messageId)).toContain("was cancelled");
  const query = { state: "finished", after: 0, limit: 9, bodyBytes: 9, search: messageId } as const;
  const { messages } = await bench.run((api) => api.peekMessages(context(), "q", query));
  expect(messages).toMatchObject([{ messageId }]);
});

test("the dead letters of a subscription are redriven to a named queue", async () => {
  const bench = new PublishBench();
  await bench.createTopic("t");
  await bench.create("dead");
  await bench.subscribe("t", "q", { deadLetterQueue: "dead" });
  await bench.publishEach("t", ["a"]);
  await bench.create("q");
  await bench.run((api) => api.startMoveTask(context(), "dead", { destination: "q" }));
  bench.awaitTransfers();
  expect(bodiesOf(await bench.drain("q"))).toEqual(["a"]);
});
