/** Tests creating, updating, purging and deleting queues, including races, retries and interrupted operations. */
import { validateCommand } from "@kqueuey/queue";
import { expect, test } from "vitest";
import { HeardEngine } from "../testing/heard-engine.ts";
import { MemoryCluster } from "../testing/memory-cluster.ts";
import type { QueueAttributeChanges } from "./broker.ts";
import { CallAborter } from "./call-signal.ts";
import { QueueAdmin } from "./queue-admin.ts";
import { QueueCalls } from "./queue-calls.ts";

const call = { principal: "tester", signal: new CallAborter() };

function adminOf(cluster: MemoryCluster): QueueAdmin {
  return new QueueAdmin(new QueueCalls(cluster.node.engine));
}

function create(
  admin: Pick<QueueAdmin, "create">,
  name: string,
  attributes: QueueAttributeChanges = {},
  extra: Readonly<Record<string, string>> = {},
): Promise<{ readonly created: boolean }> {
  return admin.create(call, name, { attributes, extra, tags: { team: "a" } });
}

test("a queue is created once, and is then as it was asked for or said to be another", async () => {
  const admin = adminOf(new MemoryCluster());
  const fifo = { deduplicationScope: "queue", contentBasedDeduplication: true } as const;
  const deadLetter = { queue: "dead", maximumReceives: 3 };
  await expect(create(admin, "q", { deadLetter })).rejects.toMatchObject({
    code: "INVALID_ATTRIBUTE",
    message: "the dead-letter queue dead does not exist: create it first",
  });
  await create(admin, "dead");
  const asked = { deadLetter, delayMs: 5_000, fairness: { inFlightMin: 5, inFlightPercent: 50 } };
  expect(await create(admin, "q", asked, { Policy: "all", Kms: "" })).toEqual({ created: true });
  expect(await create(admin, "q", asked, { Policy: "all" })).toEqual({ created: false });
  expect(await create(admin, "q")).toEqual({ created: false });
  await expect(create(admin, "q", { delayMs: 6_000 })).rejects.toMatchObject({
    code: "QUEUE_EXISTS",
    details: { attribute: "delayMs" },
  });
  for (const [name, attributes] of [
    ["f.fifo", {}],
    ["f", { fifo }],
  ] as const) {
    await expect(create(admin, name, attributes)).rejects.toMatchObject({
      code: "INVALID_QUEUE_NAME",
    });
  }
  expect(await create(admin, "f.fifo", { fifo })).toEqual({ created: true });
  expect(await admin.describe(call, "f.fifo")).toMatchObject({ attributes: { fifo } });
  expect(await admin.describe(call, "q")).toMatchObject({
    name: "q",
    attributes: { ...asked, visibilityTimeoutMs: 30_000 },
    extra: { Policy: "all" },
    tags: { team: "a" },
    pausedAtMs: undefined,
  });
});

test("of two who create a queue at once, one is told that it is another than he asked for", async () => {
  const admin = adminOf(new MemoryCluster());
  const made = [1_000, 2_000].map((delayMs) => create(admin, "q", { delayMs }));
  expect(await Promise.allSettled(made)).toMatchObject([
    { value: { created: true } },
    { reason: { code: "QUEUE_EXISTS", details: { attribute: "delayMs" } } },
  ]);
  expect(await admin.describe(call, "q")).toMatchObject({ attributes: { delayMs: 1_000 } });
});

test("who took a queue's name and was overtaken is not told that he created it", async () => {
  const { engine } = new MemoryCluster().node;
  const admin = new QueueAdmin(new QueueCalls(engine));
  const ask = engine.call.bind(engine);
  const goOn = await new Promise<() => Promise<{ readonly created: boolean }>>((resolve) => {
    engine.call = (group, request, done) => {
      const isCreation = request.kind === "command" && kindOf(request.command) === "createQueue";
      if (!isCreation) return ask(group, request, done);
      engine.call = ask;
      resolve(() => {
        ask(group, request, done);
        return slow;
      });
      return 0;
    };
    const slow = create(admin, "q", { delayMs: 1_000 });
  });
  expect(await create(admin, "q", { delayMs: 2_000 })).toEqual({ created: true });
  await expect(goOn()).rejects.toMatchObject({ code: "QUEUE_EXISTS" });
});

function kindOf(command: Uint8Array): string | undefined {
  const valid = validateCommand(command);
  return valid.ok ? valid.kind : undefined;
}

test("what is set is changed, what is empty is removed, and the rest stays", async () => {
  const admin = adminOf(new MemoryCluster());
  await create(admin, "dead");
  const deadLetter = { queue: "dead", maximumReceives: 3 };
  await create(admin, "q", { deadLetter, delayMs: 5_000 }, { Policy: "all" });
  const described = async (): Promise<unknown[]> => {
    const { attributes, extra, tags } = await admin.describe(call, "q");
    return [attributes.delayMs, attributes.deadLetter, extra, tags];
  };
  await admin.set(call, "q", { attributes: { delayMs: 1 }, extra: {} });
  expect(await described()).toEqual([1, deadLetter, { Policy: "all" }, { team: "a" }]);
  await admin.set(call, "q", {
    attributes: { deadLetter: undefined },
    extra: { Policy: "", Kms: "k" },
    tags: { team: undefined, stage: "b" },
  });
  expect(await described()).toEqual([1, undefined, { Kms: "k" }, { stage: "b" }]);
  const replace = (from: string, to: string): Promise<boolean> =>
    admin.replaceText(call, "q", { name: "Policy", from, to });
  expect([await replace("all", "x"), await replace("", "one")]).toEqual([false, true]);
  expect([await replace("", "x"), await replace("one", "two")]).toEqual([false, true]);
  expect((await described())[2]).toEqual({ Kms: "k", Policy: "two" });
  expect([await replace("two", ""), (await described())[2]]).toEqual([true, { Kms: "k" }]);
});

test("a dead-letter queue that is gone is none any more", async () => {
  const cluster = new MemoryCluster();
  const admin = adminOf(cluster);
  await create(admin, "dead");
  await create(admin, "q", { deadLetter: { queue: "dead", maximumReceives: 3 } });
  await admin.delete(call, "dead");
  expect((await admin.describe(call, "q")).attributes.deadLetter).toBeUndefined();
  const letters = { state: "dead_letters", after: 0, limit: 1, bodyBytes: 1 } as const;
  await expect(cluster.broker.peekMessages(call, "q", letters)).rejects.toThrow(
    "has no dead-letter queue",
  );
  await expect(admin.describe(call, "dead")).rejects.toMatchObject({
    code: "QUEUE_NOT_FOUND",
  });
  await expect(admin.delete(call, "dead")).rejects.toMatchObject({ code: "QUEUE_NOT_FOUND" });
  expect(await create(admin, "dead")).toEqual({ created: true });
});

test("a queue can be created as its own dead-letter queue, and again", async () => {
  const admin = adminOf(new MemoryCluster());
  const deadLetter = { queue: "q", maximumReceives: 3 };
  expect(await create(admin, "q", { deadLetter })).toEqual({ created: true });
  expect(await admin.describe(call, "q")).toMatchObject({ attributes: { deadLetter } });
  expect(await create(admin, "q", { deadLetter })).toEqual({ created: false });
  const other = { deadLetter: { ...deadLetter, maximumReceives: 4 } };
  await expect(create(admin, "q", other)).rejects.toMatchObject({ code: "QUEUE_EXISTS" });
});

test.each([
  ["at once", 0, true],
  ["after the leader created it", 60_000, false],
])("who fails to create a queue as its own dead-letter queue succeeds %s", async (...row) => {
  const [, laterMs, created] = row;
  const cluster = new MemoryCluster();
  const admin = adminOf(cluster);
  const deadLetter = { queue: "q", maximumReceives: 3 };
  const heard = new HeardEngine(cluster.node.engine);
  heard.answer = (request) =>
    request.kind === "command" && kindOf(request.command) === "createQueue"
      ? { kind: "failed", code: "UNAVAILABLE", message: "no leader" }
      : undefined;
  await expect(create(admin, "q", { deadLetter })).rejects.toThrow("no leader");
  heard.answer = () => undefined;
  cluster.advance(laterMs);
  expect(await create(admin, "q", { deadLetter })).toEqual({ created });
  expect(await admin.describe(call, "q")).toMatchObject({ attributes: { deadLetter } });
});

test("purges that keep an interval are refused within it", async () => {
  const cluster = new MemoryCluster();
  const admin = adminOf(cluster);
  await create(admin, "q");
  const purge = (): Promise<boolean> => admin.purge(call, "q", 60_000);
  expect([await purge(), await purge(), await admin.purge(call, "q", undefined)]).toEqual([
    true,
    false,
    true,
  ]);
  cluster.advance(61_000);
  expect(await purge()).toBe(true);
});

test("a queue that was paused leaves nothing to the next one of its name", async () => {
  const { broker, node } = new MemoryCluster();
  const options = { attributes: {}, extra: {}, tags: {} };
  await broker.createQueue(call, "q", options);
  expect(await broker.pauseQueue(call, "q", true)).toBe(true);
  expect(node.settings.list("paused/")).toMatchObject([{ name: "paused/1" }]);
  await broker.deleteQueue(call, "q");
  expect(node.settings.list("paused/")).toEqual([]);
  await broker.createQueue(call, "q", options);
  expect((await broker.describeQueue(call, "q")).pausedAtMs).toBeUndefined();
});

test("who deletes a queue once more, not knowing that he did, leaves the next one of its name", async () => {
  const admin = adminOf(new MemoryCluster());
  const deletion = { ...call, requestId: "deletion" };
  await create(admin, "q");
  await admin.delete(deletion, "q");
  await create(admin, "q");
  await admin.delete(deletion, "q");
  expect(await admin.describe(call, "q")).toMatchObject({ name: "q" });
});

test("a deletion that is tried again went well, and another one finds no queue", async () => {
  const admin = adminOf(new MemoryCluster());
  await create(admin, "q");
  await admin.delete({ ...call, requestId: "one" }, "q");
  await expect(admin.delete({ ...call, requestId: "one" }, "q")).resolves.toBeUndefined();
  await expect(admin.delete({ ...call, requestId: "other" }, "q")).rejects.toMatchObject({
    code: "QUEUE_NOT_FOUND",
  });
});

test("a queue that is half deleted can't be created until the rest of it is gone", async () => {
  const cluster = new MemoryCluster();
  const admin = adminOf(cluster);
  await create(admin, "q");
  const heard = new HeardEngine(cluster.node.engine);
  heard.answer = () => {
    heard.answer = () => ({ kind: "failed", code: "UNAVAILABLE", message: "no leader" });
    return undefined;
  };
  await expect(admin.delete(call, "q")).rejects.toThrow("no leader");
  heard.answer = () => undefined;
  await expect(create(admin, "q")).rejects.toThrow("queue q is being deleted: try again shortly");
  cluster.advance(60_000);
  expect(await create(admin, "q")).toEqual({ created: true });
});

test("a queue that goes while it is created is not there, and a failure stays what it is", async () => {
  const cluster = new MemoryCluster();
  const admin = adminOf(cluster);
  await create(admin, "q");
  const heard = new HeardEngine(cluster.node.engine);
  heard.answer = ({ kind }) =>
    kind === "describe" ? { kind: "described", view: undefined } : undefined;
  await expect(create(admin, "q")).rejects.toMatchObject({ code: "QUEUE_NOT_FOUND" });
  heard.answer = () => ({ kind: "failed", code: "UNAVAILABLE", message: "no leader" });
  const deadLetter = { queue: "q", maximumReceives: 3 };
  await expect(create(admin, "other", { deadLetter })).rejects.toThrow("no leader");
});
