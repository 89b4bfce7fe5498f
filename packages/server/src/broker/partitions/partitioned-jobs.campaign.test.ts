/** Tests slots, group limits, holds and results in partitioned queues, and across a change of their partitions. */
import { must } from "@kqueuey/base";
import { describe, expect, test, vi } from "vitest";
import { JobBench } from "../../../test/job-bench.ts";
import { migrate } from "../../../test/old-data.ts";
import {
  bodiesOf,
  context,
  FIFO,
  message,
  numbered,
  WINDOWS,
} from "../../../test/partition-bench.ts";
import { raiseLevel } from "../../members/feature-level.ts";
import type { Broker, NewMessage, QueueAttributeChanges } from "../broker.ts";
import { QueueDirectory } from "../calls/queue-directory.ts";

const KEYS = numbered("k", 6);
const ONE_PER_GROUP = { jobs: { groupLimit: { inFlight: 1 } } };

async function started(attributes: QueueAttributeChanges = {}, nodes = 1): Promise<JobBench> {
  const bench = new JobBench({ nodes });
  await bench.create("q", attributes);
  return bench;
}

function inSlots(body: string, slots: readonly string[] = KEYS): NewMessage[] {
  return slots.map((slot) => message(body, { job: { slot } }));
}

function inGroups(body: string, groups: readonly string[] = KEYS): NewMessage[] {
  return groups.map((groupId) => message(body, { groupId }));
}

function cancelSlot(bench: JobBench, slot: string, requestId?: string): Promise<string> {
  return bench.run((broker) => broker.cancelMessage(context(requestId), "q", { slot }));
}

async function partitionsInUse(bench: JobBench): Promise<number> {
  const { partitions = [] } = await bench.describe("q");
  return partitions.filter(({ available, isDraining }) => available > 0 && !isDraining).length;
}

describe("slots in a partitioned queue", () => {
  test("a result that became outdated at level 10 is not reported, before or after the upgrade", async () => {
    const bench = new JobBench({ pinnedLevel: 10 });
    await bench.create("q");
    const statusOfSlot = async (): Promise<string | undefined> => {
      const query = { messageIds: [], slot: "s", waitMs: 0 };
      return (await bench.run((broker) => broker.getResult(context(), "q", query)))[0]?.status;
    };
    await bench.sendOne("q", "old", { job: { slot: "s", keepResultMs: 3_600_000 } });
    await bench.drain("q");
    expect(await statusOfSlot()).toBe("done");
    await bench.set("q", { partitions: 3 });
    await bench.sendOne("q", "new", { job: { slot: "s" } });
    await bench.drain("q");
    expect(await statusOfSlot()).toBe("unknown");
    migrate(bench.cluster);
    await bench.finish(raiseLevel(bench.cluster.leader.engine));
    bench.settle();
    expect(await statusOfSlot()).toBe("unknown");
  });

  test("a batch replaces the messages of its slots in every generation, and its retry changes nothing", async () => {
    const bench = await started({}, 3);
    await bench.send("q", inSlots("old", KEYS.slice(0, 2)));
    await bench.set("q", { partitions: 3 });
    const batch = [...inSlots("newer"), message("plain")];
    const sent = await bench.send("q", batch, "batch");
    expect(await partitionsInUse(bench)).toBeGreaterThan(1);
    await bench.set("q", { partitions: 1 });
    await bench.send("q", inSlots("newest"));
    expect(await bench.send("q", batch, "batch")).toEqual(sent);
    expect([await cancelSlot(bench, "k0"), await cancelSlot(bench, "k5")]).toEqual([
      "cancelled",
      "cancelled",
    ]);
    expect(await cancelSlot(bench, "k0")).toBe("gone");
    expect((await bench.texts("q")).sort()).toEqual([...Array(4).fill("newest"), "plain"]);
    bench.awaitRetirement("q");
  });

  test("a follow-up message waits for the in-flight message of its slot in a draining partition", async () => {
    const bench = await started();
    await bench.create("source");
    await bench.send("q", inSlots("running", ["a"]));
    const running = await bench.receiveOne("q");
    await bench.set("q", { partitions: 3 });
    await bench.send("q", inSlots("replaced"));
    await bench.sendOne("source", "step");
    const messages = inSlots("next", ["a", ...KEYS]).map((each) => ({ queue: "q", message: each }));
    await bench.complete("source", await bench.receiveOne("source"), { messages });
    bench.settle();
    expect(await bench.texts("q")).toEqual(KEYS.map(() => "next"));
    await bench.acknowledge("q", [running]);
    expect(await bench.texts("q")).toEqual(["next"]);
  });

  test("a deduplication key counts whatever the slot, also if a draining partition has that slot", async () => {
    const bench = await started({}, 3);
    await bench.send("q", inSlots("old"));
    await bench.set("q", { partitions: 3 });
    const keyed = (body: string, slotOf: (key: string) => string): NewMessage[] =>
      KEYS.map((key) => message(body, { deduplicationId: key, job: { slot: slotOf(key) } }));
    const sent = await bench.send(
      "q",
      keyed("first", (key) => (key < "k2" ? "" : "k0")),
    );
    for (const slotOf of [() => "", () => "k0", (key: string) => key]) {
      expect(await bench.send("q", keyed("repeat", slotOf))).toEqual(
        sent.map((each) => ({ ...each, replaced: undefined, duplicate: true })),
      );
    }
    expect((await bench.texts("q")).sort()).toEqual([
      ...Array(3).fill("first"),
      ...Array(5).fill("old"),
    ]);
  });

  test("a draining partition recognises the retry of the cancellation that emptied it", async () => {
    const bench = await started();
    await bench.send("q", inSlots("old", ["a"]));
    await bench.set("q", { partitions: 2 });
    bench.cluster.advance(WINDOWS.retryMs + 1_000);
    expect(await cancelSlot(bench, "a", "cancel")).toBe("cancelled");
    bench.cluster.advance(WINDOWS.retryMs - 2_000);
    await bench.send("q", inSlots("new", ["a"]));
    expect(await cancelSlot(bench, "a", "cancel")).toBe("cancelled");
    expect(await bench.texts("q")).toEqual(["new"]);
  });
});

describe("message groups in a partitioned queue", () => {
  test.each<[string, QueueAttributeChanges, QueueAttributeChanges]>([
    ["before the partitions", ONE_PER_GROUP, { partitions: 3 }],
    ["with the partitions", {}, { partitions: 3, ...ONE_PER_GROUP }],
    ["at the creation", { partitions: 2, ...ONE_PER_GROUP }, { partitions: 3 }],
  ])("a limit that was set %s counts old and new messages together", async (_, first, second) => {
    const bench = await started(first);
    await bench.send("q", inGroups("old", KEYS.slice(0, 2)));
    await bench.set("q", second);
    for (const body of ["a", "b", "c"]) await bench.send("q", inGroups(body));
    expect(await partitionsInUse(bench)).toBeGreaterThan(1);
    expect(await bench.drain("q", { keeps: true })).toHaveLength(KEYS.length);
  });

  test("a group is spread over all partitions until the queue gets a group limit", async () => {
    const bench = await started({ partitions: 3 });
    for (const body of KEYS) await bench.sendOne("q", body, { groupId: "a" });
    expect(await partitionsInUse(bench)).toBe(3);
    await expect(bench.set("q", ONE_PER_GROUP)).rejects.toThrow("regardless of their groups");
    await bench.drain("q");
    await bench.set("q", { jobs: { groupOverrides: { groups: { a: { inFlight: 2 } } } } });
    for (const body of KEYS) await bench.sendOne("q", body, { groupId: "a" });
    expect(await bench.drain("q", { keeps: true })).toHaveLength(2);
  });

  test.each([
    ["q", {}],
    ["q.fifo", FIFO],
  ])("the token bucket of an empty group of %s outlives a change", async (queue, kind) => {
    const bench = new JobBench({ nodes: 1 });
    await bench.create(queue, {
      ...kind,
      jobs: { groupLimit: { rate: { count: 1, perMs: 10_000 } } },
    });
    await bench.sendOne(queue, "first", { groupId: "a" });
    await bench.drain(queue);
    await bench.set(queue, { partitions: 2 });
    bench.cluster.advance(WINDOWS.retryMs + 2_000);
    await bench.sendOne(queue, "second", { groupId: "a" });
    expect(await bench.texts(queue)).toEqual([]);
    bench.cluster.advance(3_100);
    expect(await bench.texts(queue)).toEqual(["second"]);
    bench.awaitRetirement(queue);
  });

  test("messages with a group and a slot or a deduplication key obey both", async () => {
    const bench = await started({ partitions: 3, ...ONE_PER_GROUP });
    for (const body of ["old", "new"])
      await bench.send(
        "q",
        KEYS.map((slot) => message(body, { groupId: "a", job: { slot } })),
      );
    expect(await cancelSlot(bench, "k3")).toBe("cancelled");
    const ids = new Set<string>();
    for (const groupId of ["a", ...KEYS])
      ids.add(await bench.sendOne("q", "keyed", { groupId, deduplicationId: "key" }));
    ids.add(await bench.sendOne("q", "keyed", { deduplicationId: "key" }));
    expect(ids.size).toBe(1);
    expect(await bench.describe("q")).toMatchObject({ available: KEYS.length });
    expect(bodiesOf(await bench.drain("q", { keeps: true }))).toEqual(["new"]);
  });

  test.each([1, 3])(
    "a hold in one of %i partitions applies to all, and to later ones",
    async (partitions) => {
      const bench = await started({ partitions }, 3);
      for (const body of KEYS) await bench.sendOne("q", body, { groupId: "a" });
      await bench.release("q", await bench.receiveOne("q"), { holdGroupMs: 3_000 });
      expect(await bench.texts("q")).toEqual([]);
      await bench.set("q", { partitions: 2 });
      for (const body of KEYS) await bench.sendOne("q", body, { groupId: "a" });
      await bench.sendOne("q", "other", { groupId: "b" });
      expect(await bench.texts("q")).toEqual(["other"]);
      bench.cluster.advance(3_100);
      expect(await bench.texts("q")).toHaveLength(2 * KEYS.length);
    },
  );
});

test("a queue that has returned to one partition takes a limit and a maximum length once the others are empty", async () => {
  const bench = await started({ partitions: 2 });
  const jobs = { limit: { inFlight: 1 }, maxMessages: 2 };
  await bench.sendOne("q", "old");
  await expect(bench.set("q", { partitions: 1, jobs })).rejects.toThrow("earlier partitions");
  expect(bench.stagesOf("q")).toEqual(["open", "open"]);
  await bench.set("q", { partitions: 1 });
  await expect(bench.set("q", { jobs })).rejects.toThrow("earlier partitions");
  await bench.drain("q");
  await bench.sendEach("q", ["a", "b"]);
  await bench.set("q", { jobs });
  await expect(bench.sendOne("q", "c")).rejects.toMatchObject({ code: "QUEUE_FULL" });
  expect(await bench.drain("q", { keeps: true })).toHaveLength(1);
});

describe("changes that conflict with partitions", () => {
  const change = (broker: Broker, attributes: QueueAttributeChanges): Promise<void> =>
    broker.setQueueAttributes(context(), "q", { attributes, extra: {} });

  test.each([{ limit: { inFlight: 1 } }, { maxMessages: 5 }])(
    "only one of two concurrent calls sets %j or several partitions",
    async (jobs) => {
      const bench = await started();
      const results = await bench.run((broker) =>
        Promise.allSettled([change(broker, { jobs }), change(broker, { partitions: 2 })]),
      );
      expect(results.filter(({ status }) => status === "rejected")).toMatchObject([
        { reason: { code: "INVALID_ATTRIBUTE" } },
      ]);
      const { attributes } = await bench.describe("q");
      expect(attributes.jobs === undefined).toBe(attributes.partitions === 2);
    },
  );

  test("a maximum length is refused while an empty draining partition keeps a token bucket", async () => {
    const jobs = { groupLimit: { rate: { count: 1, perMs: 3_000 } } };
    const bench = await started({ partitions: 2, jobs }, 3);
    await bench.send("q", inGroups("old"));
    await bench.drain("q");
    await bench.set("q", { partitions: 1 });
    await expect(bench.set("q", { jobs: { maxMessages: 1 } })).rejects.toThrow(
      "rate limit or hold",
    );
    bench.cluster.advance(4_000);
    await bench.set("q", { jobs: { maxMessages: 1 } });
    await bench.sendOne("q", "first");
    await expect(bench.sendOne("q", "second", { groupId: "k0" })).rejects.toMatchObject({
      code: "QUEUE_FULL",
    });
  });

  test("one call turns the limits off and adds partitions", async () => {
    const bench = await started({ jobs: { limit: { inFlight: 1 }, maxMessages: 1 } });
    await bench.set("q", { partitions: 2, jobs: { limit: {}, maxMessages: 0 } });
    await bench.sendEach("q", KEYS);
    expect(await bench.drain("q", { keeps: true })).toHaveLength(KEYS.length);
  });

  test.each([ONE_PER_GROUP, { partitions: 1, jobs: { limit: { inFlight: 1 } } }])(
    "%j is refused if a message reaches the earlier partitions during the call",
    async (attributes) => {
      const bench = await started({ partitions: 2 });
      const spy = vi.spyOn(QueueDirectory.prototype, "describe");
      spy.mockImplementation(async function (this: QueueDirectory, ...args) {
        spy.mockRestore();
        const empty = await this.describe(...args);
        await bench.send("q", inGroups("concurrent"));
        return empty;
      });
      await expect(bench.set("q", attributes)).rejects.toMatchObject({ code: "INVALID_ATTRIBUTE" });
      expect(bench.stagesOf("q")).toContain("sealed");
      await bench.drain("q");
      await bench.set("q", attributes);
    },
  );
});

test.each(["draining", "removed"])(
  "a retried dead letter whose partition is %s gets its new result",
  async (stage) => {
    const bench = new JobBench({ nodes: 1 });
    await bench.createWithDeadLetters();
    const id = await bench.deadLetter("q", "job", { job: { keepResultMs: 5_000 } });
    await bench.set("q", { partitions: 2 });
    expect(await bench.result("q", id)).toMatchObject({ status: "dead" });
    if (stage === "removed") bench.awaitRetirement("q");
    expect(await bench.retry("q", id)).toBe("retried");
    bench.settle();
    expect(await bench.result("q", id)).toMatchObject({ status: "waiting" });
    const waiting = bench.awaitResult("q", id);
    await bench.complete("q", must((await bench.receive("q"))[0], "the message"), { result: "42" });
    expect(await bench.finish(waiting)).toMatchObject({ status: "done", result: "42" });
    expect(await bench.result("q", id)).toMatchObject({ status: "done", result: "42" });
  },
);
