/** Tests that the ids of follow-up messages and of their duplicates name the stored messages. */
import { expect, test } from "vitest";
import { JobBench } from "../../../test/job-bench.ts";
import { context, FIFO, message } from "../../../test/partition-bench.ts";

test.each([1, 2])(
  "with %i partitions, sends, follow-up messages and retries return the stored ids",
  async (partitions) => {
    const bench = new JobBench({ nodes: 3 });
    await bench.create("source");
    await bench.create("q.fifo", { ...FIFO, partitions });
    const keyed = (key: string) => message(key, { groupId: "g", deduplicationId: key });
    await bench.send("q.fifo", [keyed("a")]);
    await bench.sendOne("source", "step");
    const { receiptHandle } = await bench.receiveOne("source");
    const messages = ["a", "b", "b"].map((key) => ({ queue: "q.fifo", message: keyed(key) }));
    const complete = () =>
      bench.run((broker) =>
        broker.complete(context("complete"), "source", { receiptHandle, messages }),
      );
    const { messageIds } = await complete();
    const [a, b] = (await bench.peek("q.fifo")).map(({ messageId }) => messageId);
    expect(messageIds).toEqual([a, b, b]);
    expect(await complete()).toMatchObject({ messageIds });
    for (let attempt = 0; attempt < 3; attempt++) {
      const sent = await bench.send("q.fifo", [keyed("a"), keyed("b")], "send");
      expect(sent.map(({ messageId }) => messageId)).toEqual([a, b]);
    }
  },
);

test("a lookup finds a follow-up message that has its id from another partition of its queue", async () => {
  const bench = new JobBench({ nodes: 1 });
  await bench.create("q", { partitions: 3 });
  await bench.sendOne("q", "step");
  const messages = ["a", "b", "c"].map((body) => ({ queue: "q", message: message(body) }));
  await bench.complete("q", await bench.receiveOne("q"), { messages });
  const statuses: string[] = [];
  for (const { messageId } of await bench.peek("q"))
    statuses.push((await bench.result("q", messageId, 100)).status);
  expect(statuses).toEqual(["waiting", "waiting", "waiting"]);
});

test.each([1, 2])(
  "with %i partitions, a retry at a new leader returns the stored ids of keyed follow-up messages",
  async (partitions) => {
    const bench = new JobBench({ nodes: 3 });
    await bench.create("source");
    await bench.create("q", { partitions });
    const job = { uniqueSlot: "s" };
    await bench.sendOne("q", "original", { deduplicationId: "known" });
    await bench.sendOne("q", "occupant", { job });
    await bench.sendOne("source", "step");
    const { receiptHandle } = await bench.receiveOne("source");
    const messages = [
      { queue: "q", message: message("plain") },
      { queue: "q", message: message("new", { deduplicationId: "new" }) },
      { queue: "q", message: message("duplicate", { deduplicationId: "known" }) },
      { queue: "q", message: message("unique", { deduplicationId: "unique", job }) },
      { queue: "source", message: message("next", { deduplicationId: "next" }) },
    ];
    const complete = () =>
      bench.run((broker) =>
        broker.complete(context("complete"), "source", { receiptHandle, messages }),
      );
    const first = await complete();
    const stored = [...(await bench.peek("q")), ...(await bench.peek("source"))];
    expect(first.messageIds.toSorted()).toEqual(
      stored.map(({ messageId }) => messageId).toSorted(),
    );
    expect(await complete()).toEqual(first);
    bench.failOver("source");
    expect(await complete()).toEqual(first);
  },
);
