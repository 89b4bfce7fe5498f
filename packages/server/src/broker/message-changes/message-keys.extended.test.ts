/** Tests deduplication keys together with cancellation, purges and follow-up messages. */
import { describe, expect, test } from "vitest";
import { JobBench } from "../../../test/job-bench.ts";
import { context, message } from "../../../test/partition-bench.ts";

const fifo = { deduplicationScope: "messageGroup", contentBasedDeduplication: false } as const;

describe.each([
  ["a standard queue", "q", {}, {}],
  ["a partitioned queue", "q", { partitions: 3 }, {}],
  ["a slot of a partitioned queue", "q", { partitions: 3 }, { job: { slot: "s" } }],
  ["a FIFO queue", "q.fifo", { fifo }, { groupId: "g" }],
])("keys in %s", (_, queue, attributes, fields) => {
  const keyed = { deduplicationId: "booking 7", ...fields };

  test("a cancelled message frees its key for a new call, but not for a retry of its own send", async () => {
    const bench = new JobBench();
    await bench.create(queue, attributes);
    for (const body of ["first", "second"]) {
      const [sent] = await bench.send(queue, [message(body, keyed)], body);
      expect(sent?.duplicate).toBeUndefined();
      expect(await bench.cancel(queue, sent?.messageId ?? "")).toBe("cancelled");
      await bench.send(queue, [message(body, keyed)], body);
      expect(await bench.peek(queue)).toEqual([]);
    }
    bench.failOver(queue);
    const id = await bench.sendOne(queue, "third", keyed);
    expect(await bench.sendOne(queue, "duplicate", keyed)).toBe(id);
    expect(await bench.texts(queue)).toEqual(["third"]);
  });

  test("a key selects its message for a cancellation, and a retry of the call gets the same outcome", async () => {
    const bench = new JobBench();
    await bench.create(queue, attributes);
    const cancel = (call: string) =>
      bench.run((broker) =>
        broker.cancelMessage(context(call), queue, { key: keyed.deduplicationId }),
      );
    expect(await cancel("1")).toBe("gone");
    await bench.sendOne(queue, "first", keyed);
    expect([await cancel("2"), await cancel("2"), await cancel("3")]).toEqual([
      "cancelled",
      "cancelled",
      "gone",
    ]);
    await bench.sendOne(queue, "second", keyed);
    await cancel("2");
    expect(await bench.texts(queue)).toEqual(["second"]);
  });

  test("follow-up messages and sends share their keys, also after a cancellation", async () => {
    const bench = new JobBench();
    await bench.create("source");
    await bench.create(queue, attributes);
    const followUp = async (body: string): Promise<readonly string[]> => {
      await bench.sendOne("source", "step");
      const { receiptHandle } = await bench.receiveOne("source");
      const messages = [body, "repeat"].map((each) => ({ queue, message: message(each, keyed) }));
      const completion = { receiptHandle, messages };
      return (await bench.run((broker) => broker.complete(context(), "source", completion)))
        .messageIds;
    };
    const sent = await bench.sendOne(queue, "sent", keyed);
    expect(await followUp("duplicate")).toEqual([sent, sent]);
    await bench.cancel(queue, sent);
    const [id] = await followUp("next");
    expect(await bench.sendOne(queue, "duplicate", keyed)).toBe(id);
    expect(await bench.texts(queue)).toEqual(["next"]);
  });
});

test("a key that has been archived is freed by a cancellation, and then belongs to the new message", async () => {
  const bench = new JobBench({ nodes: 1 });
  await bench.create("q");
  const keyed = { deduplicationId: "k" };
  const archive = async (): Promise<void> => {
    for (let generation = 0; generation < 3; generation++) {
      bench.cluster.advance(61_000);
      await bench.set("q", { receiveWaitMs: generation });
    }
  };
  const first = await bench.sendOne("q", "first", keyed);
  await archive();
  await bench.cancel("q", first);
  await archive();
  const second = await bench.sendOne("q", "second", keyed);
  await archive();
  expect(await bench.sendOne("q", "duplicate", keyed)).toBe(second);
  expect(await bench.texts("q")).toEqual(["second"]);
});

test("keyed and other follow-up messages of one group arrive in order, and keep their results", async () => {
  const bench = new JobBench();
  await bench.create("source");
  await bench.create("q");
  await bench.sendOne("source", "step");
  const job = { keepResultMs: 60_000 };
  const messages = ["a", "b", "c", "d"].map((body, at) => ({
    queue: "q",
    message: message(body, { job, groupId: "g", ...(at % 2 === 1 && { deduplicationId: body }) }),
  }));
  const { receiptHandle } = await bench.receiveOne("source");
  const { messageIds } = await bench.run((broker) =>
    broker.complete(context(), "source", { receiptHandle, messages }),
  );
  expect(await bench.texts("q")).toEqual(["a", "b", "c", "d"]);
  for (const id of messageIds)
    expect(await bench.result("q", id)).toMatchObject({ status: "done" });
});

test("FIFO messages without a key are all stored, but only once if their call is retried", async () => {
  const bench = new JobBench();
  await bench.create("q.fifo", { fifo, partitions: 2 });
  const same = message("a", { groupId: "g", isKeyOptional: true });
  for (const call of ["1", "1", "2"]) await bench.send("q.fifo", [same, same], call);
  expect(await bench.texts("q.fifo")).toHaveLength(4);
});

describe.each([
  ["a standard queue", {}, {}],
  ["a partitioned queue", { partitions: 3 }, {}],
  ["slots of a partitioned queue", { partitions: 3 }, { hasSlots: true }],
])("a purge of %s", (_, attributes, { hasSlots }: { hasSlots?: boolean }) => {
  const keyed = (body: string, key: string) =>
    message(body, { deduplicationId: key, ...(hasSlots && { job: { slot: key } }) });
  const purge = (bench: JobBench) => bench.run((broker) => broker.purgeQueue(context(), "q"));

  test("frees its keys for a new call, but not for a retry of their own send", async () => {
    const bench = new JobBench();
    await bench.create("q", attributes);
    const keys = ["a", "b", "c", "d"];
    for (const body of ["wrong", "still wrong"]) {
      const batch = keys.map((key) => keyed(body, key));
      await bench.send("q", batch, body);
      expect(await bench.peek("q")).toHaveLength(keys.length);
      await purge(bench);
      await bench.send("q", batch, body);
      expect(await bench.peek("q")).toEqual([]);
    }
    bench.failOver("q");
    for (const body of ["right", "duplicate"]) await bench.send("q", [keyed(body, "a")]);
    expect(await bench.texts("q")).toEqual(["right"]);
  });

  test("keeps the key of a job that has finished, even if it was sent after a purged one", async () => {
    const bench = new JobBench();
    await bench.create("q", attributes);
    await bench.send("q", [message("late", { deduplicationId: "purged", delayMs: 60_000 })]);
    await bench.send("q", [keyed("first", "finished")]);
    const { receiptHandle } = await bench.receiveOne("q");
    await bench.run((broker) => broker.tombstone(context(), "q", [receiptHandle]));
    await purge(bench);
    await bench.send("q", [keyed("repeat", "finished"), keyed("again", "purged")]);
    expect(await bench.texts("q")).toEqual(["again"]);
  });

  test.each([0, 130_000])("frees keys although another purge follows after %i ms", async (ms) => {
    const bench = new JobBench();
    await bench.create("q", attributes);
    const keys = ["a", "b", "c"];
    for (const key of keys) {
      await bench.send("q", [keyed("wrong", key)]);
      await purge(bench);
      bench.cluster.advance(ms);
    }
    for (const key of keys) await bench.send("q", [keyed(key, key)]);
    expect((await bench.texts("q")).toSorted()).toEqual(keys);
  });
});

test("a purge frees the keys of a backlog that spans several pages", async () => {
  const bench = new JobBench();
  await bench.create("q");
  const batch = Array.from({ length: 700 }, (_, at) => message("m", { deduplicationId: `${at}` }));
  await bench.send("q", batch, "first");
  await bench.run((broker) => broker.purgeQueue(context(), "q"));
  await bench.send("q", batch, "second");
  expect(await bench.describe("q")).toMatchObject({ available: 700 });
});
