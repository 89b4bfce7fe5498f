/** Tests which follow-up messages for a partitioned queue are stored with the acknowledgement, without the courier. */
import { must } from "@kqueuey/base";
import { COMMAND } from "@kqueuey/queue";
import { expect, test } from "vitest";
import { JobBench } from "../../../test/job-bench.ts";
import { context, FIFO, intercept, message } from "../../../test/partition-bench.ts";
import type { NewMessage } from "../broker.ts";

type Fields = Partial<NewMessage>;

/** Acknowledges the queue's first message with a follow-up message. Returns how many calls have delivered that one. */
async function countDeliveries(bench: JobBench, queue: string, fields: Fields): Promise<number> {
  const { receiptHandle } = await bench.receiveOne(queue);
  let deliveries = 0;
  const spies = bench.cluster.nodes.map((node) =>
    intercept(node, (_, request) => {
      if (request.kind === "command" && request.command[0] === COMMAND.deliver) deliveries += 1;
      return undefined;
    }),
  );
  const messages = [{ queue, message: message("next", fields) }];
  const complete = (): Promise<readonly string[]> =>
    bench
      .run((broker) => broker.complete(context("once"), queue, { receiptHandle, messages }))
      .then(({ messageIds }) => messageIds);
  const ids = await complete();
  expect(await complete()).toEqual(ids);
  expect(await bench.result(queue, must(ids[0], "an id"))).toMatchObject({ status: "waiting" });
  const stored = await bench.drain(queue);
  expect(stored.map(({ messageId }) => messageId)).toEqual(ids);
  for (const spy of spies) spy.end();
  return deliveries;
}

const slot = (name: string): Fields => ({ job: { slot: name } });
const GROUP: Fields = { groupId: "a" };

test.each<[string, number, Fields, Fields]>([
  ["no routing key", 0, { ...GROUP, ...slot("a") }, {}],
  ["the same group", 0, GROUP, GROUP],
  ["the same slot", 0, slot("a"), slot("a")],
  ["the same group and slot", 0, { ...GROUP, ...slot("a") }, { ...GROUP, ...slot("a") }],
  ["a new group", 1, {}, GROUP],
  ["another group", 1, GROUP, { groupId: "b" }],
  ["another slot", 1, slot("a"), slot("b")],
  ["the same slot outside its group", 1, { ...GROUP, ...slot("a") }, slot("a")],
])("a follow-up message with %s takes %i deliveries", async (_, deliveries, first, next) => {
  const bench = new JobBench({ nodes: 1 });
  await bench.create("q", { partitions: 3 });
  await bench.sendOne("q", "first", first);
  expect(await countDeliveries(bench, "q", next)).toBe(deliveries);
});

test("at level 10, every follow-up message goes through the courier, as it does on a node of 2.0.0", async () => {
  const bench = new JobBench({ nodes: 1, pinnedLevel: 10 });
  await bench.create("q", { partitions: 3 });
  await bench.sendOne("q", "first");
  expect(await countDeliveries(bench, "q", {})).toBe(1);
});

test("a follow-up message that stays in its partition wakes a long poll at any node", async () => {
  const bench = new JobBench();
  await bench.create("q", { partitions: 3 });
  await bench.sendOne("q", "first");
  let { receiptHandle } = await bench.receiveOne("q");
  for (const node of bench.cluster.nodes) {
    const poll = node.broker.receive(context(), "q", { maxMessages: 1, waitMs: 5_000 });
    await bench.describe("q");
    bench.cluster.advance(300);
    const completion = { receiptHandle, messages: [{ queue: "q", message: message("next") }] };
    await bench.run((broker) => broker.complete(context(), "q", completion));
    const delivery = await bench.finish(poll);
    ({ receiptHandle } = must(delivery.messages[0], "the follow-up message"));
    delivery.written();
  }
});

test("a moved queue stores its follow-up messages at once, except in its sealed partition", async () => {
  const bench = new JobBench();
  await bench.create("q");
  await bench.sendOne("q", "before");
  for (const partitions of [2, 1]) await bench.set("q", { partitions });
  expect(await countDeliveries(bench, "q", {})).toBe(1);
  await bench.sendOne("q", "after");
  expect(await countDeliveries(bench, "q", {})).toBe(0);
});

test("a FIFO follow-up message goes through the courier, because an older generation may know its id", async () => {
  const bench = new JobBench({ nodes: 1 });
  await bench.create("q.fifo", { ...FIFO, partitions: 2 });
  await bench.sendOne("q.fifo", "first", { ...GROUP, deduplicationId: "first" });
  expect(await countDeliveries(bench, "q.fifo", { ...GROUP, deduplicationId: "next" })).toBe(1);
});

test("a FIFO follow-up message is dropped if an older generation knows its deduplication id", async () => {
  const bench = new JobBench({ nodes: 1 });
  const next = { ...GROUP, deduplicationId: "next" };
  await bench.create("q.fifo", FIFO);
  await bench.sendOne("q.fifo", "next", next);
  await bench.drain("q.fifo");
  await bench.set("q.fifo", { partitions: 2 });
  await bench.sendOne("q.fifo", "first", { ...GROUP, deduplicationId: "first" });
  const { receiptHandle } = await bench.receiveOne("q.fifo");
  const messages = [{ queue: "q.fifo", message: message("next", next) }];
  await bench.run((broker) => broker.complete(context(), "q.fifo", { receiptHandle, messages }));
  expect(await bench.drain("q.fifo")).toEqual([]);
});
