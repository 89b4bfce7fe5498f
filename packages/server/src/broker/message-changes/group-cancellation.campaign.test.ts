/** Tests CancelMessages on three nodes, through the handlers of the native API. */
import type { RpcRequestInit } from "@kqueuey/contract";
import { COMMAND } from "@kqueuey/queue";
import { expect, test } from "vitest";
import { bySource, DeadLetterBench } from "../../../test/dead-letter-bench.ts";
import { context, FIFO, intercept, message, numbered } from "../../../test/partition-bench.ts";
import type { NewMessage } from "../new-message.ts";

type Request = RpcRequestInit<"cancelMessages"> & { readonly $typeName?: never };

const ACME = { queue: "q", groupId: "acme" };
const NOTHING = { cancelled: 0, running: 0, moving: 0 };

class CancelBench extends DeadLetterBench {
  #calls = 0;

  /** Sends each message in a call of its own, so that they spread over the partitions. */
  async sendTo(queue: string, groupId: string | undefined, bodies: readonly string[]) {
    for (const body of bodies)
      await this.send(queue, [message(body, groupId === undefined ? {} : { groupId })], body);
  }

  async sendMany(queue: string, groupId: string, count: number): Promise<void> {
    for (let sent = 0; sent < count; sent += 500) {
      const bodies = numbered(`${groupId}-${sent}-`, Math.min(500, count - sent));
      const messages = bodies.map((body): NewMessage => message(body, { groupId }));
      await this.send(queue, messages);
    }
  }

  /** Makes all calls of a cancellation. With `losesResponses`, each is made twice, and the first result is ignored. */
  async cancelAll(request: Request, { losesResponses = false } = {}) {
    const counts = { ...NOTHING };
    let { cursor = "" } = request;
    do {
      const call = { ...request, cursor, requestId: `call ${this.#calls++}` };
      if (losesResponses) await this.call("cancelMessages", call);
      const page = await this.call("cancelMessages", call);
      counts.cancelled += page.cancelled;
      counts.running += page.running;
      counts.moving += page.moving;
      cursor = page.cursor;
    } while (cursor !== "");
    return counts;
  }

  async recreate(queue: string): Promise<void> {
    await this.call("deleteQueue", { queue });
    await this.create(queue);
  }
}

test.each([
  ["q", {}],
  ["q", { partitions: 3 }],
  ["q.fifo", FIFO],
  ["q.fifo", { ...FIFO, partitions: 3 }],
])("only the group's messages are cancelled in %s with %j", async (queue, attributes) => {
  const bench = new CancelBench();
  await bench.create(queue, attributes);
  await bench.sendTo(queue, "acme", ["running"]);
  await bench.receive(queue);
  await bench.sendTo(queue, "other", ["o1", "o2"]);
  await bench.sendTo(queue, "acme", numbered("a", 6));
  const request = { queue, groupId: "acme" };
  expect(await bench.cancelAll({ queue, groupId: "absent" })).toEqual(NOTHING);
  expect(await bench.cancelAll(request)).toEqual({ cancelled: 6, running: 1, moving: 0 });
  expect(await bench.stored(queue)).toEqual(["o1", "o2", "running"]);
  expect(await bench.cancelAll({ ...request, running: true })).toEqual({
    ...NOTHING,
    cancelled: 1,
  });
  expect(await bench.cancelAll({ ...request, running: true })).toEqual(NOTHING);
});

test("a missing group id, an altered cursor and a managed queue are refused", async () => {
  const bench = new CancelBench();
  await bench.call("createQueue", { queue: "q" });
  await bench.sendTo("q", undefined, ["ungrouped"]);
  await bench.sendMany("q", "acme", 1_001);
  const { cursor } = await bench.call("cancelMessages", ACME);
  for (const request of [
    { queue: "q" },
    { ...ACME, cursor: "x" },
    { ...ACME, cursor: cursor.slice(0, -4) },
    { ...ACME, cursor, groupId: "other" },
    { ...ACME, cursor, running: true },
    { ...ACME, queue: "q.dead", deadLetters: true },
  ])
    await expect(bench.cancelAll(request)).rejects.toMatchObject({ code: "INVALID_ARGUMENT" });
  expect((await bench.describe("q")).available).toBe(2);
});

test.each([1, 3])(
  "counts in %i partitions are exact if every response is lost once",
  async (count) => {
    const bench = new CancelBench();
    await bench.share("failed", ["q"], count);
    await bench.sendTo("q", "acme", numbered("dead", 5));
    await bench.failAll("q");
    await bench.sendMany("q", "acme", 2_300);
    await bench.receive("q", { maxMessages: 4 });
    const counts = await bench.cancelAll({ ...ACME, deadLetters: true }, { losesResponses: true });
    expect(counts).toEqual({ cancelled: 2_301, running: 4, moving: 0 });
  },
);

test("a call that is repeated after a failover and a change of partitions has the same counts", async () => {
  const bench = new CancelBench();
  await bench.create("q");
  await bench.sendMany("q", "acme", 30);
  const call = { ...ACME, requestId: "once" };
  await bench.call("cancelMessages", call);
  await bench.set("q", { partitions: 2 });
  const { cluster } = bench;
  cluster.crash(cluster.leaderOf(bench.partitionsOf("q")[0]?.group ?? bench.groupOf("q")));
  cluster.advanceUntil("every group has a leader", () => cluster.isServing);
  expect((await bench.call("cancelMessages", call)).cancelled).toBe(30);
});

test("a cancellation covers all generations, and leaves what is sent after its first call", async () => {
  const bench = new CancelBench();
  await bench.create("q");
  await bench.sendMany("q", "acme", 1_200);
  await bench.set("q", { partitions: 2 });
  await bench.sendTo("q", "acme", numbered("second", 6));
  const first = await bench.call("cancelMessages", ACME);
  await bench.sendTo("q", "acme", ["later1"]);
  await bench.set("q", { partitions: 3 });
  await bench.sendTo("q", "acme", ["later2"]);
  const rest = await bench.cancelAll({ ...ACME, cursor: first.cursor });
  expect([first.cancelled, rest.cancelled]).toEqual([1_000, 206]);
  expect(await bench.stored("q")).toEqual(["later1", "later2"]);
});

test("a cursor passes over the partitions that have drained since", async () => {
  const bench = new CancelBench();
  await bench.create("q", { partitions: 2 });
  await bench.sendTo("q", "acme", numbered("a", 8));
  const { cursor } = await bench.call("cancelMessages", ACME);
  expect(cursor).not.toBe("");
  await bench.set("q", { partitions: 3 });
  await bench.drain("q");
  bench.awaitRetirement("q");
  expect(await bench.cancelAll({ ...ACME, cursor })).toEqual(NOTHING);
});

test("a cursor cannot act on a recreated queue, or on another queue", async () => {
  const bench = new CancelBench();
  for (const queue of ["q", "other"]) await bench.create(queue);
  await bench.sendMany("q", "acme", 1_010);
  const { cursor } = await bench.call("cancelMessages", ACME);
  await bench.recreate("q");
  for (const [queue, code] of [
    ["q", "QUEUE_NOT_FOUND"],
    ["other", "INVALID_ARGUMENT"],
  ] as const) {
    await bench.sendMany(queue, "acme", 1_010);
    await expect(bench.cancelAll({ ...ACME, queue, cursor })).rejects.toMatchObject({ code });
    expect((await bench.describe(queue)).available).toBe(1_010);
  }
});

test("a failed step loses no count of the partitions before it", async () => {
  const bench = new CancelBench({ nodes: 1 });
  await bench.create("q", { partitions: 3 });
  await bench.sendTo("q", "acme", numbered("a", 12));
  let steps = 0;
  const failing = intercept(bench.cluster.leader, (_group, request) =>
    request.kind === "command" && request.command[0] === COMMAND.cancelMatching && ++steps > 1
      ? { kind: "outcome", outcome: { kind: "rejected", reason: "wrong-state" } }
      : undefined,
  );
  const { cancelled, cursor } = await bench.call("cancelMessages", ACME);
  await expect(bench.cancelAll({ ...ACME, cursor })).rejects.toMatchObject({ code: "UNAVAILABLE" });
  failing.end();
  expect((await bench.describe("q")).available).toBe(12 - cancelled);
  expect((await bench.cancelAll({ ...ACME, cursor })).cancelled).toBe(12 - cancelled);
});

test.each([1, 3])(
  "a shared store in %i partitions loses only the queue's own letters",
  async (count) => {
    const bench = new CancelBench();
    await bench.share("failed", ["q", "beta"], count);
    await bench.sendTo("failed", "acme", ["live"]);
    await bench.sendTo("q", "acme", ["own1", "own2"]);
    await bench.sendTo("q", "other", ["other group"]);
    await bench.sendTo("beta", "acme", ["other source"]);
    for (const queue of ["q", "beta"]) await bench.failAll(queue);
    expect(await bench.cancelAll(ACME)).toEqual(NOTHING);
    expect((await bench.cancelAll({ ...ACME, deadLetters: true })).cancelled).toBe(2);
    expect(await bench.stored("failed")).toEqual(["live", "other group", "other source"]);
    const store = { ...ACME, queue: "failed", deadLetters: true };
    expect((await bench.cancelAll(store)).cancelled).toBe(1);
    expect(await bench.stored("failed")).toEqual(["other group", "other source"]);
  },
);

test.each([1, 3])(
  "the letters in an earlier store with %i partitions are deleted and counted",
  async (count) => {
    const bench = new CancelBench();
    await bench.share("earlier", ["q", "beta"], count);
    await bench.sendTo("q", "acme", ["own1", "own2"]);
    await bench.sendTo("q", "other", ["other group"]);
    await bench.sendTo("beta", "acme", ["other source"]);
    for (const queue of ["q", "beta"]) await bench.failAll(queue);
    await bench.create("failed");
    await bench.set("q", { deadLetter: { queue: "failed", maximumReceives: 1 } });
    const counts = await bench.cancelAll({ ...ACME, deadLetters: true }, { losesResponses: true });
    expect(counts).toEqual({ ...NOTHING, cancelled: 2 });
    expect(await bench.stored("earlier")).toEqual(["other group", "other source"]);
  },
);

test("a recreated queue does not delete the letters of its predecessor", async () => {
  const bench = new CancelBench();
  await bench.share("failed", ["q"]);
  await bench.sendTo("q", "acme", ["earlier"]);
  await bench.failAll("q");
  await bench.call("deleteQueue", { queue: "q" });
  await bench.share("failed", ["q"]);
  expect(await bench.cancelAll({ ...ACME, deadLetters: true })).toEqual(NOTHING);
});

test("a job that fails during the cancellation is deleted from the managed queue", async () => {
  const bench = new CancelBench();
  await bench.call("createQueue", { queue: "q" });
  await bench.sendMany("q", "acme", 1_003);
  const request = { ...ACME, deadLetters: true };
  const { cursor } = await bench.call("cancelMessages", request);
  await bench.failAll("q");
  expect((await bench.stored("q.dead")).length).toBe(3);
  expect((await bench.cancelAll({ ...request, cursor })).cancelled).toBe(3);
  expect(await bench.stored("q.dead")).toEqual([]);
});

test.each([true, false])("a topic's copies are cancelled if isRaw is %s", async (isRaw) => {
  const bench = new CancelBench();
  await bench.create("q");
  await bench.createTopic("t");
  await bench.subscribe("t", "q", { isRaw });
  for (const groupId of ["acme", "other"]) await bench.publish("t", [message("m", { groupId })]);
  bench.awaitTransfers();
  await bench.unsubscribe("t", "q");
  bench.awaitRemovals();
  expect(await bench.cancelAll(ACME)).toEqual({ ...NOTHING, cancelled: 1 });
  expect((await bench.describe("q")).available).toBe(1);
});

test.each([true, false])(
  "an undeliverable copy is a dead letter of its queue if isRaw is %s",
  async (isRaw) => {
    const bench = new CancelBench();
    await bench.create("failed");
    await bench.createTopic("t");
    for (const queue of ["q", "other"])
      await bench.subscribe("t", queue, { isRaw, deadLetterQueue: "failed" });
    await bench.publish("t", [message("m", { groupId: "acme" })]);
    bench.awaitTransfers();
    for (const queue of ["q", "other"]) await bench.create(queue);
    for (const queue of ["q", "failed"])
      expect(await bench.cancelAll({ ...ACME, queue })).toEqual(NOTHING);
    expect((await bench.cancelAll({ ...ACME, deadLetters: true })).cancelled).toBe(1);
    expect(bySource(await bench.letters({ store: "failed" }))).toEqual({ other: 1 });
  },
);

test.each([
  ["q", {}],
  ["q.fifo", FIFO],
])("the keys of the cancelled messages of %s are free again", async (queue, attributes) => {
  const bench = new CancelBench();
  await bench.create(queue, attributes);
  const send = async (groupId: string): Promise<string | undefined> => {
    const keyed = message("m", { groupId, deduplicationId: groupId });
    return (await bench.send(queue, [keyed]))[0]?.messageId;
  };
  const before = [await send("acme"), await send("other")];
  await bench.cancelAll({ queue, groupId: "acme" });
  expect([(await send("acme")) === before[0], (await send("other")) === before[1]]).toEqual([
    false,
    true,
  ]);
});

test("a cancelled job has a result, and its place fails in a parent of another queue", async () => {
  const bench = new CancelBench();
  for (const queue of ["q", "parents"]) await bench.create(queue);
  const parent = message("parent", { job: { children: 1, allowFailures: true } });
  const [{ messageId = "" } = {}] = await bench.send("parents", [parent]);
  const job = { keepResultMs: 60_000, parent: { queue: "parents", id: messageId, index: 0 } };
  const sent = await bench.send("q", [message("child", { groupId: "acme", job })]);
  await bench.cancelAll(ACME);
  bench.cluster.advance(2_000);
  const query = { messageIds: sent.map((each) => each.messageId), waitMs: 0 };
  const [result] = await bench.run((broker) => broker.getResult(context(), "q", query));
  expect([result?.status, (await bench.receive("parents")).length]).toEqual(["cancelled", 1]);
});
