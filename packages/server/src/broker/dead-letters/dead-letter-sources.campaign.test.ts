/** Tests that no call on one queue affects the attempts or the dead letters of another. */
import { expect, test } from "vitest";
import { bodiesOf, context, message } from "../../../test/partition-bench.ts";
import { PublishBench } from "../../../test/publish-bench.ts";
import { SqsCaller } from "../../../test/sqs/sqs-caller.ts";
import type { Broker } from "../broker.ts";
import { checkIsNotOwnSource } from "./dead-letter-sources.ts";

const TO_SHARED = { deadLetter: { queue: "shared", maximumReceives: 1 } };

/** Starts a cluster in which the queues `a` and `b` have the dead-letter queue `shared`. */
async function open() {
  const bench = new PublishBench();
  await bench.create("shared");
  await bench.create("a", { ...TO_SHARED, partitions: 2 });
  await bench.create("b", { ...TO_SHARED, maximumMessageBytes: 1_024 });
  await bench.createTopic("t");
  const remove = (queue: string, options: Parameters<Broker["deleteQueue"]>[2] = {}, id?: string) =>
    bench.run((api) => api.deleteQueue(context(id), queue, { unlessInUse: true, ...options }));
  return { bench, remove };
}

test("a dead-letter queue can be deleted only after its sources, which the refusal names", async () => {
  const { bench, remove } = await open();
  await bench.subscribe("t", "b", { deadLetterQueue: "shared" });
  await expect(remove("shared")).rejects.toMatchObject({
    code: "UNSAFE",
    message: expect.stringContaining("queue a, queue b, the subscription of b to topic t:"),
  });
  const rights = { seesQueue: (name: string) => name === "b", seesTopic: () => false };
  await expect(remove("shared", rights)).rejects.toThrow("of queue b, 2 other sources:");
  await remove("a");
  await bench.set("b", { deadLetter: undefined });
  await bench.unsubscribe("t", "b");
  await remove("shared");
});

test("a queue is not deleted while the subscription of another queue uses its managed queue", async () => {
  const { bench, remove } = await open();
  await bench.create("owner", { jobs: { attempts: 1 } });
  for (const queue of ["owner", "a"])
    await bench.subscribe("t", queue, { deadLetterQueue: "owner.dead" });
  await expect(remove("owner")).rejects.toThrow("of the subscription of a to topic t:");
  await bench.unsubscribe("t", "a");
  await remove("owner");
});

test("an untrusted subscription does not prevent the deletion of the queue that it names", async () => {
  const { bench, remove } = await open();
  const rights = { maySendTo: () => false, checkChange: () => undefined };
  await bench.subscribe("t", "a", { deadLetterQueue: "b", rights });
  await expect(remove("b")).resolves.toBeUndefined();
});

test("the late retry of a deletion succeeds although the name now belongs to a dead-letter queue", async () => {
  const { bench, remove } = await open();
  await remove("b", {}, "once");
  await bench.create("b");
  await bench.set("a", { deadLetter: { queue: "b", maximumReceives: 1 } });
  await remove("b", {}, "once");
  expect((await bench.describe("a")).attributes.deadLetter?.queue).toBe("b");
});

test("SQS deletes a dead-letter queue that is in use, as Amazon SQS does", async () => {
  const { bench } = await open();
  await new SqsCaller({ cluster: bench.cluster }).call("DeleteQueue", { QueueUrl: "shared" });
  await expect(bench.describe("shared")).rejects.toMatchObject({ code: "QUEUE_NOT_FOUND" });
});

test("a queue cannot become its own dead-letter queue, but a stored policy may be repeated", async () => {
  const { bench } = await open();
  const own = { deadLetter: { queue: "b", maximumReceives: 3 } };
  const check = () => bench.run((api) => checkIsNotOwnSource(api, context(), "b", own));
  await expect(check()).rejects.toMatchObject({ code: "INVALID_ATTRIBUTE" });
  await bench.set("b", own);
  await check();
});

test("the dead letters of a queue include its own topic copies, and no other message of a shared queue", async () => {
  const { bench } = await open();
  const large = "x".repeat(2_000);
  await bench.subscribe("t", "b", { deadLetterQueue: "shared" });
  await bench.publishEach("t", [large]);
  await bench.send("shared", [message("live")]);
  const query = { state: "dead_letters", after: 0, limit: 10, bodyBytes: 4_096 } as const;
  const lettersOf = async (queue: string) =>
    bodiesOf((await bench.run((api) => api.peekMessages(context(), queue, query))).messages);
  expect([await lettersOf("a"), await lettersOf("b")]).toEqual([[], [large]]);
});

test("a queue neither lists nor cancels the redrive of another queue with the same dead-letter queue", async () => {
  const { bench } = await open();
  await bench.subscribe("t", "b", { deadLetterQueue: "shared" });
  await bench.publishEach(
    "t",
    Array.from({ length: 20 }, () => "x".repeat(2_000)),
  );
  const options = { source: "b", messagesPerSecond: 1 };
  const { taskId } = await bench.run((api) => api.startMoveTask(context(), "shared", options));
  const list = (source?: string) =>
    bench.run((api) => api.listMoveTasks(context(), "shared", source));
  const cancel = (source: string) =>
    bench.run((api) => api.cancelMoveTask(context(), "shared", taskId, source));
  expect(await list("a")).toEqual([]);
  await expect(cancel("a")).rejects.toMatchObject({ code: "TASK_NOT_FOUND" });
  for (const source of ["b", undefined])
    expect(await list(source)).toMatchObject([{ taskId, status: "running" }]);
  await cancel("b");
});
