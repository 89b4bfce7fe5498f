/** Tests job calls through a node whose replica of group 0 does not have the latest change of a queue. */
import { must } from "@kqueuey/base";
import { METADATA_GROUP } from "@kqueuey/replica";
import { describe, expect, test, vi } from "vitest";
import { JobBench } from "../../../test/job-bench.ts";
import { context, message } from "../../../test/partition-bench.ts";
import type { Broker } from "../broker.ts";

/** Makes a follower keep its current entry of a queue, and returns its broker. */
function freeze(bench: JobBench, queue: string): Broker {
  bench.settle();
  const { engine, broker } = bench.cluster.follower;
  const { machine } = must(engine.replica(METADATA_GROUP), "group 0");
  const findQueue = machine.findQueue.bind(machine);
  const entry = findQueue(queue);
  vi.spyOn(machine, "findQueue").mockImplementation((name) =>
    name === queue ? entry : findQueue(name),
  );
  return broker;
}

describe("a node that does not know that a queue was partitioned", () => {
  async function started(): Promise<{ readonly bench: JobBench; readonly stale: Broker }> {
    const bench = new JobBench();
    await bench.create("q");
    await bench.sendOne("q", "keeps the first partition");
    const stale = freeze(bench, "q");
    await bench.set("q", { partitions: 2 });
    return { bench, stale };
  }

  test("it finds a message and its result in a new partition", async () => {
    const { bench, stale } = await started();
    const messageId = await bench.sendOne("q", "new", { job: { keepResultMs: 60_000 } });
    expect(await bench.finish(stale.cancelMessage(context(), "q", { messageId }))).toBe(
      "cancelled",
    );
    expect(
      await bench.finish(stale.getResult(context(), "q", { messageIds: [messageId], waitMs: 0 })),
    ).toMatchObject([{ status: "cancelled" }]);
  });

  test("it sends to a slot and cancels it in a new partition", async () => {
    const { bench, stale } = await started();
    await bench.finish(stale.send(context(), "q", [message("a", { job: { slot: "s" } })]));
    expect(await bench.finish(stale.cancelMessage(context(), "q", { slot: "s" }))).toBe(
      "cancelled",
    );
  });

  test("it puts a schedule whose ticks reach the new partitions", async () => {
    const { bench, stale } = await started();
    const definition = { timing: { everyMs: 1_000 }, message: message("tick") };
    await expect(
      bench.finish(stale.putSchedule(context(), "q", { name: "s", definition })),
    ).resolves.toMatchObject({ outcome: "created" });
    bench.cluster.advance(1_500);
    expect(await bench.describe("q")).toMatchObject({ available: 2 });
  });
});

test("a follow-up message reaches a queue that was recreated without the node knowing", async () => {
  const bench = new JobBench();
  await bench.create("q");
  await bench.create("next");
  const stale = freeze(bench, "next");
  const { broker } = bench.cluster.leader;
  await bench.finish(broker.deleteQueue(context(), "next"));
  await bench.finish(
    broker.createQueue(context(), "next", { attributes: {}, extra: {}, tags: {} }),
  );
  await bench.sendOne("q", "job");
  const { receiptHandle } = await bench.receiveOne("q");
  const messages = [
    { queue: "next", message: message("follow-up") },
    { queue: "q", message: message("again") },
  ];
  const { messageIds } = await bench.finish(
    stale.complete(context(), "q", { receiptHandle, messages }),
  );
  bench.settle();
  const received = [...(await bench.drain("next")), ...(await bench.drain("q"))];
  expect(received).toHaveLength(2);
  expect(received.map(({ messageId }) => messageId)).toEqual(messageIds);
});
