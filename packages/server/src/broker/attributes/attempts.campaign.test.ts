/** Tests the attribute `attempts`, and the life cycle of the managed dead-letter queue behind it. */
import { COMMAND } from "@kqueuey/queue";
import { expect, test } from "vitest";
import { JobBench } from "../../../test/job-bench.ts";
import { context, FIFO, intercept } from "../../../test/partition-bench.ts";
import type { QueueAttributeChanges, QueueAttributes } from "../broker.ts";

const TWICE = { jobs: { attempts: 2 } };

class AttemptsBench extends JobBench {
  names(): Promise<readonly string[]> {
    return this.run((broker) => broker.listQueues(context(), { prefix: "", after: "", limit: 9 }));
  }

  async attributesOf(queue: string): Promise<QueueAttributes> {
    return (await this.run((broker) => broker.describeQueue(context(), queue))).attributes;
  }

  async update(queue: string, attributes: QueueAttributeChanges): Promise<QueueAttributes> {
    await this.run((broker) =>
      broker.setQueueAttributes(context(), queue, { attributes, extra: {} }),
    );
    return this.attributesOf(queue);
  }

  remove(queue: string): Promise<void> {
    return this.run((broker) => broker.deleteQueue(context(), queue));
  }

  /** Lets a call get no further than its first command of a kind, and gives the leader time to complete the work. */
  async abandonAfter(kind: number, call: () => Promise<unknown>): Promise<void> {
    const failure = { kind: "failed", code: "UNAVAILABLE", message: "crashed" } as const;
    let hasCrashed = false;
    const spies = this.cluster.nodes.map((node) =>
      intercept(node, (group, request) => {
        if (hasCrashed) return group === 0 ? failure : undefined;
        hasCrashed = request.kind === "command" && request.command[0] === kind;
        return undefined;
      }),
    );
    await expect(call()).rejects.toMatchObject({ code: "UNAVAILABLE" });
    for (const spy of spies) spy.end();
    this.cluster.advance(6_000);
  }
}

test.each([
  ["a standard queue", "q", "q.dead", {}],
  ["a FIFO queue", "q.fifo", "q.dead.fifo", FIFO],
  ["a partitioned queue", "q", "q.dead", { partitions: 3 }],
])("%s with attempts has dead letters until it is deleted", async (_, queue, managed, kind) => {
  const bench = new AttemptsBench();
  await bench.create(queue, { ...kind, ...TWICE });
  await bench.create(queue, { ...kind, ...TWICE });
  await expect(bench.create(queue, { ...kind, jobs: { attempts: 3 } })).rejects.toMatchObject({
    code: "QUEUE_EXISTS",
  });
  expect(await bench.attributesOf(queue)).toMatchObject({
    ...TWICE,
    deadLetter: { queue: managed },
  });
  const id = await bench.sendOne(queue, "a", { groupId: "g", deduplicationId: "a" });
  for (let n = 0; n < 2; n++) await bench.release(queue, await bench.receiveOne(queue));
  expect(await bench.texts(queue)).toEqual([]);
  expect(await bench.peek(managed)).toMatchObject([{ messageId: id }]);
  expect(await bench.retry(queue, id)).toBe("retried");
  await bench.release(queue, await bench.receiveOne(queue), { failure: "no", isFinal: true });
  await bench.remove(queue);
  expect(await bench.names()).toEqual([]);
  await bench.create(queue, { ...kind, ...TWICE });
  expect(await bench.peek(managed)).toEqual([]);
});

test("turning attempts off keeps the dead letters, and lets the user delete their queue", async () => {
  const bench = new AttemptsBench();
  await bench.create("q");
  await bench.update("q", TWICE);
  await bench.deadLetter("q", "a");
  await expect(bench.remove("q.dead")).rejects.toThrow("purge it instead");
  expect((await bench.update("q", { jobs: { attempts: 0 } })).deadLetter).toBeUndefined();
  expect(await bench.peek("q.dead")).toHaveLength(1);
  await bench.remove("q.dead");
  expect(await bench.names()).toEqual(["q"]);
});

test("attempts keeps the user's dead-letter queue, unless the same call removes it", async () => {
  const bench = new AttemptsBench();
  await bench.createWithDeadLetters();
  for (const attempts of [2, 0]) {
    const { deadLetter } = await bench.update("q", { jobs: { attempts } });
    expect(deadLetter).toEqual({ queue: "dead", maximumReceives: 2 });
  }
  expect(await bench.update("q", { ...TWICE, deadLetter: undefined })).toMatchObject(TWICE);
});

test("a refused call leaves no managed queue behind", async () => {
  const bench = new AttemptsBench();
  await bench.create("q", TWICE);
  const policy = (queue: string) => ({ deadLetter: { queue, maximumReceives: 1 } });
  await expect(bench.create("r.dead")).rejects.toThrow("is reserved");
  await expect(bench.create("r", policy("q.dead"))).rejects.toThrow(
    "only the dead letters of queue q",
  );
  await expect(bench.create("r", { ...TWICE, ...policy("q") })).rejects.toThrow("only one of them");
  await expect(bench.create("r", { jobs: { attempts: 1_001 } })).rejects.toThrow("attempts");
  await expect(bench.create("r", { ...TWICE, partitions: 99 })).rejects.toThrow("partitions");
  await expect(bench.update("r", TWICE)).rejects.toMatchObject({ code: "QUEUE_NOT_FOUND" });
  await expect(bench.update("q.dead", TWICE)).rejects.toThrow("cannot have attempts");
  expect(await bench.names()).toEqual(["q", "q.dead"]);
});

test("the leader creates and deletes both queues if the caller crashes after its first command", async () => {
  const bench = new AttemptsBench();
  await bench.abandonAfter(COMMAND.reserveQueue, () => bench.create("q", TWICE));
  await bench.deadLetter("q", "a");
  expect(await bench.peek("q.dead")).toHaveLength(1);
  await bench.abandonAfter(COMMAND.markDeleting, () => bench.remove("q"));
  expect(await bench.names()).toEqual([]);
  await bench.create("q", TWICE);
});

test("a redrive of one source waits for a FIFO dead letter that is in flight, and keeps the order", async () => {
  const bench = new AttemptsBench();
  await bench.create("q.fifo", FIFO);
  await bench.update("q.fifo", TWICE);
  for (const body of ["a", "b"])
    await bench.deadLetter("q.fifo", body, { groupId: "g", deduplicationId: body });
  await bench.receiveOne("q.dead.fifo", 2_000);
  await bench.run((broker) => broker.startMoveTask(context(), "q.dead.fifo", { source: "q.fifo" }));
  bench.cluster.advance(500);
  expect(await bench.peek("q.fifo")).toEqual([]);
  bench.cluster.advance(2_000);
  bench.settle();
  expect(await bench.texts("q.fifo")).toEqual(["a", "b"]);
});

test("a redrive of one source offers a message again that a full queue in another group has refused", async () => {
  const bench = new AttemptsBench();
  await bench.createWithDeadLetters({ jobs: { maxMessages: 1 } });
  await bench.deadLetter("q", "a", { job: { slot: "s" } });
  const failure = { kind: "failed", code: "UNAVAILABLE", message: "no quorum" } as const;
  const spies = bench.cluster.nodes.map((node) =>
    intercept(node, (_, request) =>
      request.kind === "command" && request.command[0] === COMMAND.deliver ? failure : undefined,
    ),
  );
  await bench.run((broker) => broker.startMoveTask(context(), "dead", { source: "q" }));
  bench.cluster.advance(500);
  expect(await bench.peek("dead")).toMatchObject([{ state: "moving" }]);
  await bench.sendOne("q", "b");
  for (const spy of spies) spy.end();
  bench.cluster.advance(2_000);
  expect(await bench.peek("dead")).toMatchObject([{ state: "ready" }]);
  await bench.complete("q", await bench.receiveOne("q"));
  bench.cluster.advance(2_000);
  expect(await bench.peek("q")).toMatchObject([{ job: { slot: "s" } }]);
});
