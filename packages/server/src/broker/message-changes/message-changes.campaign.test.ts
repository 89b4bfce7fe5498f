/** Tests cancelling, rescheduling and retrying single messages, wherever they are stored. */
import { KQueueyError } from "@kqueuey/contract";
import { QueueMachine } from "@kqueuey/queue";
import { describe, expect, test, vi } from "vitest";
import { JobBench } from "../../../test/job-bench.ts";
import { context, FIFO, numbered } from "../../../test/partition-bench.ts";
import type { QueueAccessCheck } from "../job-api.ts";

const UNKNOWN_ID = "00000000-0000-4000-8000-000000000000";

describe.each([
  { where: "in one Raft group", nodes: 1, attributes: {} },
  { where: "in two Raft groups", nodes: 3, attributes: {} },
  { where: "with partitions", nodes: 3, attributes: { partitions: 3 } },
])("a queue and its dead-letter queue $where", ({ nodes, attributes }) => {
  async function started(): Promise<JobBench> {
    const bench = new JobBench({ nodes });
    await bench.createWithDeadLetters(attributes, attributes);
    return bench;
  }

  test("cancel removes exactly the named waiting message, and never a running one", async () => {
    const bench = await started();
    const running = await bench.sendOne("q", "running");
    const held = await bench.receiveOne("q");
    const [, second = "", , fourth = ""] = await bench.sendEach("q", numbered("m", 4));
    const delayed = await bench.sendOne("q", "delayed", { delayMs: 60_000 });
    for (const id of [second, fourth, delayed])
      expect(await bench.cancel("q", id)).toBe("cancelled");
    expect(await bench.cancel("q", second)).toBe("gone");
    expect(await bench.cancel("q", UNKNOWN_ID)).toBe("gone");
    expect(await bench.cancel("q", running)).toBe("in_flight");
    expect(await bench.acknowledge("q", [held])).toEqual(["effective"]);
    expect(await bench.describe("q")).toMatchObject({ available: 2, delayed: 0 });
    expect((await bench.texts("q")).toSorted()).toEqual(["m0", "m2"]);
  });

  test("reschedule postpones a ready message and advances a delayed one", async () => {
    const bench = await started();
    const ready = await bench.sendOne("q", "ready");
    const delayed = await bench.sendOne("q", "delayed", { delayMs: 600_000 });
    expect(await bench.reschedule("q", ready, 5_000)).toBe("rescheduled");
    expect(await bench.reschedule("q", delayed, 0)).toBe("rescheduled");
    expect(await bench.texts("q")).toEqual(["delayed"]);
    bench.cluster.advance(5_000);
    await bench.receiveOne("q");
    expect(await bench.reschedule("q", ready, 0)).toBe("in_flight");
  });

  test.each(["q", "dead"])(
    "a dead letter can be cancelled and retried through %s",
    async (queue) => {
      const bench = await started();
      const [first, second] = [
        await bench.deadLetter("q", "first"),
        await bench.deadLetter("q", "second"),
      ];
      expect(await bench.reschedule("q", first, 0)).toBe("dead_letter");
      expect(await bench.cancel(queue, first)).toBe("cancelled");
      expect(await bench.retry(queue, second)).toBe("retried");
      bench.settle();
      expect(await bench.retry("q", second)).toBe("not_dead_letter");
      expect(await bench.receiveOne("q")).toMatchObject({ messageId: second, receiveCount: 1 });
      expect(await bench.texts("dead")).toEqual([]);
    },
  );

  test("the sequence number from a peek saves the search, and never selects another message", async () => {
    const bench = await started();
    const ids: string[] = [];
    for (const body of ["a", "b", "c"]) ids.push(await bench.deadLetter("q", body));
    const peeked = await bench.peek("dead");
    const [a = "", b = "", c = ""] = ids;
    const cancel = (messageId: string, peekedId: string, requestId?: string) => {
      const sequence = peeked.find((each) => each.messageId === peekedId)?.sequence ?? 0;
      return bench.run((broker) =>
        broker.cancelMessage(context(requestId), "dead", { messageId, sequence }),
      );
    };
    const search = vi.spyOn(QueueMachine.prototype, "explain");
    expect(await cancel(a, a, "once")).toBe("cancelled");
    expect(search).not.toHaveBeenCalled();
    expect(await cancel(a, a, "once")).toBe("cancelled");
    expect(await cancel(a, a)).toBe("gone");
    expect(await cancel(b, c)).toBe("cancelled");
    expect(search).toHaveBeenCalled();
    search.mockRestore();
    expect(await bench.texts("dead")).toEqual(["c"]);
  });

  test("a repeated call gets its original outcome and changes nothing, even after a failover", async () => {
    const bench = await started();
    const [removed, retried] = [await bench.deadLetter("q", "a"), await bench.deadLetter("q", "b")];
    const [cancelled = "", moved = ""] = await bench.sendEach("q", ["c", "d"]);
    const calls = async (): Promise<readonly string[]> => [
      await bench.cancel("q", removed, "1"),
      await bench.cancel("q", cancelled, "2"),
      await bench.reschedule("q", moved, 500_000, "3"),
      await bench.retry("q", retried, "4"),
    ];
    const outcomes = ["cancelled", "cancelled", "rescheduled", "retried"];
    expect(await calls()).toEqual(outcomes);
    bench.settle();
    await bench.release("q", await bench.receiveOne("q"), { isFinal: true });
    await bench.reschedule("q", moved, 0);
    if (nodes > 1) bench.failOver("q");
    bench.settle();
    expect(await calls()).toEqual(outcomes);
    bench.settle();
    expect([await bench.texts("q"), await bench.texts("dead")]).toEqual([["d"], ["b"]]);
  });

  test("a queue cannot reach the dead letters of another queue that shares its dead-letter queue", async () => {
    const bench = await started();
    await bench.create("other", { deadLetter: { queue: "dead", maximumReceives: 1 } });
    const id = await bench.deadLetter("other", "foreign");
    expect([await bench.cancel("q", id), await bench.retry("q", id)]).toEqual(["gone", "gone"]);
    expect(await bench.texts("dead")).toEqual(["foreign"]);
  });

  test("the queues that a call discovers are authorized before anything changes", async () => {
    const bench = await started();
    const messageId = await bench.deadLetter("q", "secret");
    const refuse: QueueAccessCheck = (queue, role) => {
      throw new KQueueyError("ACCESS_DENIED", `${role} ${queue}`);
    };
    await expect(
      bench.run((broker) => broker.cancelMessage(context(), "q", { messageId }, refuse)),
    ).rejects.toThrow("holder dead");
    await expect(
      bench.run((broker) => broker.retryMessage(context(), "q", messageId, refuse)),
    ).rejects.toThrow("holder dead");
    await expect(
      bench.run((broker) => broker.retryMessage(context(), "dead", messageId, refuse)),
    ).rejects.toThrow("destination q");
    bench.settle();
    expect(await bench.texts("dead")).toEqual(["secret"]);
  });
});

describe("changing one message", () => {
  test("a message that is dead-lettered between the lookup and the command is still cancelled", async () => {
    const bench = new JobBench();
    await bench.createWithDeadLetters();
    const messageId = await bench.sendOne("q", "moves");
    const node = bench.cluster.follower;
    const { engine } = node;
    const call = engine.call.bind(engine);
    const held = new Promise<() => void>((resolve) => {
      const spy = vi.spyOn(engine, "call").mockImplementation((group, request, done) => {
        if (request.kind !== "command") return call(group, request, done);
        spy.mockRestore();
        resolve(() => call(group, request, done));
        return 0;
      });
    });
    const cancel = node.broker.cancelMessage(context("once"), "q", { messageId });
    const resume = await bench.finish(
      Promise.race([held, cancel.then(() => expect.unreachable())]),
    );
    await bench.release("q", await bench.receiveOne("q"), { isFinal: true });
    bench.settle();
    resume();
    expect(await bench.finish(cancel)).toBe("cancelled");
    expect(await bench.cancel("q", messageId, "once")).toBe("cancelled");
    expect(await bench.texts("dead")).toEqual([]);
  });

  test("a message of a draining partition can be cancelled", async () => {
    const bench = new JobBench();
    await bench.create("q");
    const id = await bench.sendOne("q", "old");
    await bench.set("q", { partitions: 2 });
    expect(await bench.cancel("q", id)).toBe("cancelled");
    expect(await bench.texts("q")).toEqual([]);
  });

  test("cancelling the first message of a FIFO group lets the next one through", async () => {
    const bench = new JobBench();
    await bench.create("q.fifo", FIFO);
    const first = await bench.sendOne("q.fifo", "first", { groupId: "a" });
    await bench.sendOne("q.fifo", "second", { groupId: "a" });
    expect(await bench.cancel("q.fifo", first)).toBe("cancelled");
    expect(await bench.texts("q.fifo")).toEqual(["second"]);
  });

  test("the waiting message of a slot can be rescheduled and cancelled by the slot's name", async () => {
    const bench = new JobBench();
    await bench.create("q");
    const target = { slot: "report" };
    const cancel = (requestId?: string) =>
      bench.run((broker) => broker.cancelMessage(context(requestId), "q", target));
    await bench.sendOne("q", "first", { delayMs: 60_000, job: target });
    expect(
      await bench.run((broker) => broker.rescheduleMessage(context(), "q", { target, delayMs: 0 })),
    ).toBe("rescheduled");
    await bench.receiveOne("q");
    expect(await cancel()).toBe("in_flight");
    await bench.sendOne("q", "second", { job: target });
    expect([await cancel("1"), await cancel("1")]).toEqual(["cancelled", "cancelled"]);
    expect(await bench.describe("q")).toMatchObject({ available: 0, delayed: 0, inFlight: 1 });
  });

  test("invalid arguments are rejected with the reason", async () => {
    const bench = new JobBench();
    await bench.create("q", { retentionMs: 60_000 });
    await bench.create("wide", { partitions: 2 });
    const id = await bench.sendOne("q", "a");
    const bySlot = (queue: string, slot: string) =>
      bench.run((broker) => broker.cancelMessage(context(), queue, { slot }));
    await expect(bench.cancel("q", "nonsense")).rejects.toThrow("is not a message id");
    await expect(bench.cancel("missing", id)).rejects.toMatchObject({ code: "QUEUE_NOT_FOUND" });
    await expect(bench.reschedule("q", id, -1)).rejects.toThrow("delay_ms is -1");
    await expect(bench.reschedule("q", id, 367 * 86_400_000)).rejects.toThrow("delay_ms is");
    await expect(bySlot("q", "a\nb")).rejects.toThrow("control characters");
    expect(await bySlot("wide", "a")).toBe("gone");
    expect(await bench.texts("q")).toEqual(["a"]);
  });

  test("a dead letter whose source was deleted stays where it is", async () => {
    const bench = new JobBench();
    await bench.createWithDeadLetters();
    const id = await bench.deadLetter("q", "orphan");
    await bench.run((broker) => broker.deleteQueue(context(), "q"));
    await expect(bench.retry("dead", id)).rejects.toMatchObject({ code: "QUEUE_NOT_FOUND" });
    expect(await bench.texts("dead")).toEqual(["orphan"]);
  });
});
