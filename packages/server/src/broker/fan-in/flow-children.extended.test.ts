/** Tests ListChildren, RedriveChildren and CountChildren on three nodes, through the handlers of the native API. */
import { must } from "@kqueuey/base";
import { METADATA_GROUP } from "@kqueuey/replica";
import { expect, test, vi } from "vitest";
import { childOf, type Flow, FlowBench } from "../../../test/flow-bench.ts";
import { bodiesOf, context, FIFO, intercept, message } from "../../../test/partition-bench.ts";

const ABSENT_ID = "00000000-0000-4000-8000-000000000000";

/** The queues `q` and `next` share the dead-letter queue `failed`. */
async function open(partitions = 1): Promise<FlowBench> {
  const bench = new FlowBench();
  await bench.create("parents", { partitions });
  await bench.share("failed", ["q", "next"], partitions);
  return bench;
}

function nested(bench: FlowBench, outer: Flow, index: number, children: number): Promise<Flow> {
  const parent = { queue: outer.queue, id: outer.messageId, index };
  const deduplicationId = `${outer.messageId} ${index}`;
  return bench.parent("parents", children, { deduplicationId, job: { parent } });
}

function repair(bench: FlowBench, parent: Flow, index: number): Promise<unknown> {
  const job = { parent: { queue: parent.queue, id: parent.messageId, index, repair: true } };
  return bench.send("q", [childOf(parent, index, { job })]);
}

test.each([1, 3])(
  "a listing shows each unfinished descendant in its stage, with %i partitions",
  async (partitions) => {
    const bench = await open(partitions);
    const root = await bench.parent("parents", 6);
    await bench.send("q", [childOf(root, 0)]);
    await bench.drain("q");
    await bench.send("q", [childOf(root, 1)]);
    await bench.passOn("q", "next");
    bench.settle();
    await bench.failAll("next");
    await bench.kill("next", ["unrelated"]);
    const inner = await nested(bench, root, 2, 2);
    await bench.send("q", [childOf(inner, 0), childOf(await bench.parent("parents", 1), 0)]);
    await bench.failAll("q");
    await bench.send("q", [childOf(inner, 1)]);
    const running = await bench.receive("q");
    await bench.send("q", [childOf(root, 3, { delayMs: 600_000 }), childOf(root, 4)]);
    bench.settle();
    const all = ["1 failed dead", "2 parents waiting", "0 failed dead", "1 q in_flight"];
    for (const maxResults of [1, 2, 100])
      expect(await bench.summary({ ...root, maxResults })).toEqual([
        ...all,
        "3 q delayed",
        "4 q available",
      ]);
    const [heir, parent] = await bench.list(root);
    expect(parent).toMatchObject({ messageId: inner.messageId, children: { total: 2, failed: 1 } });
    expect(heir).toMatchObject({
      source: "next",
      parent: { queue: "parents", id: root.messageId },
    });
    const { messageId, sequence = 0n } = heir ?? {};
    const peek = { queue: "failed", state: "all", after: sequence - 1n, limit: 3 };
    expect((await bench.call("peekMessages", peek)).messages).toContainEqual(
      expect.objectContaining({ messageId, sequence }),
    );
    expect(await bench.summary({ ...root, deadOnly: true })).toEqual([all[0], all[2]]);

    expect(await bench.redriveAll(root)).toEqual({ redriven: 2 });
    expect(await bench.redriveAll(root)).toEqual({ redriven: 0 });
    bench.settle();
    expect(await bench.stored("failed")).toEqual(["0", "unrelated"]);
    await bench.acknowledge("q", running);
    await bench.drain("q");
    expect(bodiesOf(await bench.drain("next"))).toEqual(["heir"]);
    bench.settle();
    expect(await bench.summary(root)).toEqual(["2 parents available", "3 q delayed"]);
  },
);

test("a place has one letter redriven, and none if it is done or has a live holder", async () => {
  const bench = await open();
  const root = await bench.parent("parents", 3);
  await bench.fill(root, "q", 3);
  await bench.failAll("q");
  bench.settle();
  await repair(bench, root, 0);
  await bench.drain("q");
  await repair(bench, root, 1);
  await bench.failAll("q");
  await repair(bench, root, 2);
  bench.settle();
  expect(await bench.stored("failed")).toEqual(["0", "1", "1", "2"]);
  expect(await bench.summary(root)).toEqual(["1 failed dead", "2 q available"]);
  expect(await bench.redriveAll(root)).toEqual({ redriven: 1 });
  expect(await bench.redriveAll(root)).toEqual({ redriven: 0 });
  bench.settle();
  expect(await bench.stored("q")).toEqual(["1", "2"]);
});

test("a child that has just failed is redriven, although its letter is in transit", async () => {
  const bench = await open(3);
  const root = await bench.parent("parents", 12);
  for (let index = 0; index < 12; index++) await bench.send("q", [childOf(root, index)]);
  const release = { delayMs: 0, failure: "broken", isFinal: true };
  const running = await bench.drain("q", { keeps: true });
  const entries = running.map(({ receiptHandle }) => ({ receiptHandle, ...release }));
  const page = await bench.run(async (broker) => {
    await broker.release(context(), "q", entries);
    return broker.redriveChildren(context(), "parents", { cursor: "", ...root });
  });
  expect(page).toEqual({ redriven: 12, left: [], cursor: "" });
});

test.each([1, 3])("FIFO children return in their order, with %i partitions", async (partitions) => {
  const bench = await open();
  await bench.create("failed.fifo", { ...FIFO, partitions });
  const deadLetter = { queue: "failed.fifo", maximumReceives: 1 };
  await bench.create("q.fifo", { ...FIFO, partitions, deadLetter });
  const root = await bench.parent("parents", 4);
  const order = [2, 0, 3, 1];
  await bench.send(
    "q.fifo",
    order.map((index) => childOf(root, index, { groupId: "g" })),
  );
  await bench.failAll("q.fifo");
  expect(await bench.redriveAll(root)).toEqual({ redriven: 4 });
  bench.settle();
  expect(bodiesOf(await bench.drain("q.fifo"))).toEqual(order.map(String));
  bench.settle();
  expect(await bench.list(root)).toEqual([]);
});

test.each([1, 3])("a redrive says which letters stay, with %i partitions", async (partitions) => {
  const bench = await open(partitions);
  const root = await bench.parent("parents", 3);
  await bench.send("q", [childOf(root, 0)]);
  await bench.failAll("q");
  await bench.receive("failed");
  await bench.send("q", [childOf(root, 1, { job: { slot: "s" } })]);
  await bench.send("next", [childOf(root, 2)]);
  for (const queue of ["q", "next"]) await bench.failAll(queue);
  await bench.send("q", [message("newer", { job: { uniqueSlot: "s" } })]);
  await bench.call("deleteQueue", { queue: "next" });
  expect(await bench.redriveAll(root)).toEqual({
    redriven: 0,
    in_flight: 1,
    slot: 1,
    source_deleted: 1,
  });
  expect(await bench.stored("q")).toEqual(["newer"]);
});

test("the pages of a large flow have each descendant once, and their reads do not grow", async () => {
  const bench = await open(2);
  const root = await bench.parent("parents", 12);
  const expected: string[] = [];
  for (let at = 0; at < 12; at++) {
    const count = at === 5 ? 4_000 : 150;
    const inner = await nested(bench, root, at, count);
    await bench.fill(inner, "q", count);
    expected.push(`${root.messageId} ${at}`);
    for (let index = 0; index < count; index++) expected.push(`${inner.messageId} ${index}`);
  }
  const reads = bench.cluster.nodes
    .flatMap(({ engine }) => [...engine.replicas()])
    .map(({ machine }) => vi.spyOn(machine, "placeHolders"));
  const listed = await bench.list({ ...root, maxResults: 170 });
  expect(listed.map(({ parent }) => `${parent?.id} ${parent?.index}`)).toEqual(expected);
  const found = reads.flatMap(({ mock }) => mock.results.flatMap(({ value }) => value.queues));
  expect(found.flatMap(({ holders }) => holders).length).toBeLessThan(2 * expected.length);

  await bench.failAll("q");
  expect(await bench.list({ ...root, deadOnly: true, maxResults: 1_000 })).toHaveLength(5_650);
  expect(await bench.call("countChildren", { queue: "failed" })).toMatchObject({ count: 5_650 });
  expect(await bench.redriveAll(root)).toEqual({ redriven: 5_650 });
}, 120_000);

test("no call reports a complete result while a Raft group does not respond", async () => {
  const bench = await open();
  const root = await bench.parent("parents", 2);
  await bench.send("q", [childOf(root, 0)]);
  await bench.failAll("q");
  await bench.send("next", [childOf(root, 1)]);
  const catalogue = must(bench.cluster.leader.engine.replica(METADATA_GROUP), "group 0").machine;
  const silent = catalogue.findQueue("next")?.group;
  const spies = bench.cluster.nodes.map((node) =>
    intercept(node, (group, { kind }) =>
      group === silent && kind === "inspect" ? "held" : undefined,
    ),
  );
  expect((await bench.call("listChildren", root)).unavailable).toBeGreaterThan(0);
  await expect(bench.redriveAll(root)).rejects.toMatchObject({ code: "UNAVAILABLE" });
  for (const spy of spies) spy.end();
  expect(await bench.call("listChildren", root)).toMatchObject({ unavailable: 0 });
  expect(await bench.redriveAll(root)).toEqual({ redriven: 1 });
});

test("an id that names no waiting parent and a foreign cursor are refused", async () => {
  const bench = await open();
  const forced = await bench.parent("parents", 2);
  await bench.call("rescheduleMessage", {
    queue: "parents",
    target: { case: "messageId", value: forced.messageId },
    acceptIncomplete: true,
  });
  const [plain = ""] = await bench.sendEach("parents", ["plain"]);
  const [root, other] = [await bench.parent("parents", 2), await bench.parent("parents", 2)];
  await bench.fill(other, "q", 2);
  const { cursor } = await bench.call("listChildren", { ...other, maxResults: 1 });
  for (const method of ["listChildren", "redriveChildren"] as const) {
    for (const [fields, code, text] of [
      [{ messageId: ABSENT_ID }, "PARENT_NOT_WAITING", /has ended, or was sent to another queue/],
      [{ queue: "q" }, "PARENT_NOT_WAITING", /has ended, or was sent to another queue/],
      [forced, "PARENT_NOT_WAITING", /has been released/],
      [{ messageId: plain }, "INVALID_ARGUMENT", /is not a parent/],
      [{ messageId: "x" }, "INVALID_ARGUMENT", /is not a message id/],
      [{ queue: "absent" }, "QUEUE_NOT_FOUND", /does not exist/],
      [{ cursor }, "INVALID_ARGUMENT", /cursor is not valid/],
      [{ cursor: "1.-" }, "INVALID_ARGUMENT", /cursor is not valid/],
    ] as const) {
      const error = { code, message: expect.stringMatching(text) };
      await expect(bench.call(method, { ...root, ...fields })).rejects.toMatchObject(error);
    }
  }
});

test("below feature level 11, the calls name the upgrade", async () => {
  const bench = new FlowBench({ pinnedLevel: 10 });
  await bench.create("parents");
  const root = await bench.parent("parents", 1);
  for (const method of ["listChildren", "redriveChildren", "countChildren"] as const)
    await expect(bench.call(method, root)).rejects.toMatchObject({ code: "UNSUPPORTED" });
});

test.each([1, 3])("a count has only awaited children, with %i partitions", async (partitions) => {
  const bench = await open(partitions);
  const [root, cancelled] = [await bench.parent("parents", 4), await bench.parent("parents", 1)];
  await bench.send("q", [childOf(root, 0), childOf(root, 1), childOf(cancelled, 0), message("x")]);
  await bench.send("next", [childOf(root, 2)]);
  for (const queue of ["q", "next"]) await bench.failAll(queue);
  expect(await bench.call("countChildren", { queue: "failed" })).toMatchObject({ count: 4 });
  await bench.run((broker) => broker.cancelMessage(context(), "parents", cancelled));
  bench.settle();
  await repair(bench, root, 0);
  await bench.drain("q");
  const selection = await bench.select({ source: "q" });
  await bench.send("q", [childOf(root, 3)]);
  expect(await bench.call("countChildren", { queue: "q" })).toMatchObject({ count: 1 });
  await bench.failAll("q");
  bench.settle();
  const parents = [{ queue: "parents", id: root.messageId }];
  expect(await bench.call("countChildren", { selection })).toMatchObject({
    count: 1,
    isPartial: false,
    parents,
  });
  expect(await bench.call("countChildren", { queue: "failed" })).toMatchObject({ count: 3 });
  expect(await bench.call("countChildren", { queue: "parents" })).toMatchObject({ count: 0 });
});

test("a deep flow is read in several windows, which together cover each place once", async () => {
  const [depth, width] = [150, 40];
  const bench = await open();
  const root = await bench.parent("parents", width);
  for (let level = 0, outer = root; level < depth; level++) {
    await bench.send(
      "q",
      Array.from({ length: width - 1 }, (_, at) => childOf(outer, at + 1)),
    );
    outer = await nested(bench, outer, 0, width);
  }
  expect((await bench.call("redriveChildren", root)).cursor).not.toBe("");
  const listed = await bench.list({ ...root, maxResults: 1_000 });
  expect(listed).toHaveLength(depth * width);
  expect(new Set(listed.map(({ messageId }) => messageId)).size).toBe(depth * width);
});
