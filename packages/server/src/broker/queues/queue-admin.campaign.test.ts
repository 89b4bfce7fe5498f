/** Tests creating, updating, purging and deleting queues, including races, retries and interrupted operations. */
import { validateCommand } from "@kqueuey/queue";
import { METADATA_GROUP } from "@kqueuey/replica";
import { expect, test } from "vitest";
import { EngineSpy } from "../../../test/engine-spy.ts";
import { nodeHost } from "../../host/node-host.ts";
import { MemoryCluster } from "../../testing/memory-cluster.ts";
import type { QueueAttributeChanges } from "../broker.ts";
import { CallAborter } from "../call-signal.ts";
import { QueueCalls } from "../calls/queue-calls.ts";
import { QueueAdmin } from "./queue-admin.ts";

const call = { principal: "tester", signal: new CallAborter() };

function adminOf(cluster: MemoryCluster): QueueAdmin {
  return new QueueAdmin(new QueueCalls(cluster.node.engine, cluster.host));
}

function create(
  admin: Pick<QueueAdmin, "create">,
  name: string,
  attributes: QueueAttributeChanges = {},
  extra: Readonly<Record<string, string>> = {},
): Promise<{ readonly created: boolean }> {
  return admin.create(call, name, { attributes, extra, tags: { team: "a" } });
}

test("creating a queue is idempotent, and fails with QUEUE_EXISTS if the attributes differ", async () => {
  const admin = adminOf(new MemoryCluster());
  const fifo = { deduplicationScope: "queue", contentBasedDeduplication: true } as const;
  const deadLetter = { queue: "dead", maximumReceives: 3 };
  await expect(create(admin, "q", { deadLetter })).rejects.toMatchObject({
    code: "INVALID_ATTRIBUTE",
    message: "the dead-letter queue dead does not exist: create it first",
  });
  await create(admin, "dead");
  const requested = {
    deadLetter,
    delayMs: 5_000,
    fairness: { inFlightMin: 5, inFlightPercent: 50 },
  };
  expect(await create(admin, "q", requested, { Policy: "all", Kms: "" })).toEqual({
    created: true,
  });
  expect(await create(admin, "q", requested, { Policy: "all" })).toEqual({ created: false });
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
    attributes: { ...requested, visibilityTimeoutMs: 30_000 },
    extra: { Policy: "all" },
    tags: { team: "a" },
    pausedAtMs: undefined,
  });
});

test("of two concurrent creates with different attributes, the second fails with QUEUE_EXISTS", async () => {
  const admin = adminOf(new MemoryCluster());
  const made = [1_000, 2_000].map((delayMs) => create(admin, "q", { delayMs }));
  expect(await Promise.allSettled(made)).toMatchObject([
    { value: { created: true } },
    { reason: { code: "QUEUE_EXISTS", details: { attribute: "delayMs" } } },
  ]);
  expect(await admin.describe(call, "q")).toMatchObject({ attributes: { delayMs: 1_000 } });
});

test("a create that reserved the name but was overtaken by a conflicting create fails with QUEUE_EXISTS", async () => {
  const { engine } = new MemoryCluster().node;
  const admin = new QueueAdmin(new QueueCalls(engine, nodeHost));
  const realCall = engine.call.bind(engine);
  const resume = await new Promise<() => Promise<{ readonly created: boolean }>>((resolve) => {
    engine.call = (group, request, done) => {
      const isCreation = request.kind === "command" && kindOf(request.command) === "createQueue";
      if (!isCreation) return realCall(group, request, done);
      engine.call = realCall;
      resolve(() => {
        realCall(group, request, done);
        return slow;
      });
      return 0;
    };
    const slow = create(admin, "q", { delayMs: 1_000 });
  });
  expect(await create(admin, "q", { delayMs: 2_000 })).toEqual({ created: true });
  await expect(resume()).rejects.toMatchObject({ code: "QUEUE_EXISTS" });
});

function kindOf(command: Uint8Array): string | undefined {
  const valid = validateCommand(command);
  return valid.ok ? valid.kind : undefined;
}

test("an update changes the given attributes, removes empty ones and keeps the rest", async () => {
  const admin = adminOf(new MemoryCluster());
  await create(admin, "dead");
  const deadLetter = { queue: "dead", maximumReceives: 3 };
  await create(admin, "q", { deadLetter, delayMs: 5_000 }, { Policy: "all" });
  const chosen = { "kqueuey.attempts": "chosen" };
  const described = async (): Promise<unknown[]> => {
    const { attributes, extra, tags } = await admin.describe(call, "q");
    return [attributes.delayMs, attributes.deadLetter, extra, tags];
  };
  await admin.set(call, "q", { attributes: { delayMs: 1 }, extra: {} });
  expect(await described()).toEqual([1, deadLetter, { ...chosen, Policy: "all" }, { team: "a" }]);
  await admin.set(call, "q", {
    attributes: { deadLetter: undefined },
    extra: { Policy: "", Kms: "k" },
    tags: { team: undefined, stage: "b" },
  });
  expect(await described()).toEqual([1, undefined, { ...chosen, Kms: "k" }, { stage: "b" }]);
  const replace = (from: string, to: string): Promise<boolean> =>
    admin.replaceText(call, "q", { name: "Policy", from, to });
  expect([await replace("all", "x"), await replace("", "one")]).toEqual([false, true]);
  expect([await replace("", "x"), await replace("one", "two")]).toEqual([false, true]);
  expect((await described())[2]).toEqual({ ...chosen, Kms: "k", Policy: "two" });
  expect([await replace("two", ""), (await described())[2]]).toEqual([
    true,
    { ...chosen, Kms: "k" },
  ]);
});

test("a queue has no dead-letter queue after that queue is deleted", async () => {
  const cluster = new MemoryCluster();
  const admin = adminOf(cluster);
  await create(admin, "dead");
  await create(admin, "q", { deadLetter: { queue: "dead", maximumReceives: 3 } });
  await admin.delete(call, "dead");
  expect((await admin.describe(call, "q")).attributes.deadLetter).toBeUndefined();
  const query = { state: "dead_letters", after: 0, limit: 1, bodyBytes: 1 } as const;
  await expect(cluster.broker.peekMessages(call, "q", query)).rejects.toThrow(
    "has no dead-letter queue",
  );
  await expect(admin.describe(call, "dead")).rejects.toMatchObject({
    code: "QUEUE_NOT_FOUND",
  });
  await expect(admin.delete(call, "dead")).rejects.toMatchObject({ code: "QUEUE_NOT_FOUND" });
  expect(await create(admin, "dead")).toEqual({ created: true });
});

test("a queue can be created, idempotently, as its own dead-letter queue", async () => {
  const admin = adminOf(new MemoryCluster());
  const deadLetter = { queue: "q", maximumReceives: 3 };
  expect(await create(admin, "q", { deadLetter })).toEqual({ created: true });
  expect(await admin.describe(call, "q")).toMatchObject({ attributes: { deadLetter } });
  expect(await create(admin, "q", { deadLetter })).toEqual({ created: false });
  const other = { deadLetter: { ...deadLetter, maximumReceives: 4 } };
  await expect(create(admin, "q", other)).rejects.toMatchObject({ code: "QUEUE_EXISTS" });
});

test.each([
  ["immediately", 0, true],
  ["after the leader completed the creation", 60_000, false],
])(
  "an interrupted creation of a queue that is its own dead-letter queue succeeds when retried %s",
  async (...row) => {
    const [, laterMs, created] = row;
    const cluster = new MemoryCluster();
    const admin = adminOf(cluster);
    const deadLetter = { queue: "q", maximumReceives: 3 };
    const spy = new EngineSpy(cluster.node.engine);
    spy.stub = (request) =>
      request.kind === "command" && kindOf(request.command) === "createQueue"
        ? { kind: "failed", code: "UNAVAILABLE", message: "no leader" }
        : undefined;
    await expect(create(admin, "q", { deadLetter })).rejects.toThrow("no leader");
    spy.stub = () => undefined;
    cluster.advance(laterMs);
    expect(await create(admin, "q", { deadLetter })).toEqual({ created });
    expect(await admin.describe(call, "q")).toMatchObject({ attributes: { deadLetter } });
  },
);

test("a purge with an interval is rejected within the interval of the previous one", async () => {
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

test.each([true, false])(
  "deleting a paused queue removes the pause, so a recreated queue is not paused (data groups: %s)",
  async (groups) => {
    const { broker, node } = new MemoryCluster({ placement: { isDisabled: !groups } });
    const options = { attributes: {}, extra: {}, tags: {} };
    await broker.createQueue(call, "q", options);
    expect(await broker.pauseQueue(call, "q", true)).toBe(true);
    expect((await broker.clusterStatus(call)).pausedQueues).toEqual(["q"]);
    expect(node.settings.list("paused/")).toMatchObject(groups ? [] : [{ name: "paused/1" }]);
    await broker.deleteQueue(call, "q");
    expect(node.engine.replica(METADATA_GROUP)?.machine.remoteQueues.paused.size).toBe(0);
    expect(node.settings.list("paused/")).toEqual([]);
    await broker.createQueue(call, "q", options);
    expect((await broker.describeQueue(call, "q")).pausedAtMs).toBeUndefined();
  },
);

test("a retried delete does not delete a recreated queue with the same name", async () => {
  const admin = adminOf(new MemoryCluster());
  const deletion = { ...call, requestId: "deletion" };
  await create(admin, "q");
  await admin.delete(deletion, "q");
  await create(admin, "q");
  await admin.delete(deletion, "q");
  expect(await admin.describe(call, "q")).toMatchObject({ name: "q" });
});

test("a retried delete succeeds, while a new delete fails with QUEUE_NOT_FOUND", async () => {
  const admin = adminOf(new MemoryCluster());
  await create(admin, "q");
  await admin.delete({ ...call, requestId: "one" }, "q");
  await expect(admin.delete({ ...call, requestId: "one" }, "q")).resolves.toBeUndefined();
  await expect(admin.delete({ ...call, requestId: "other" }, "q")).rejects.toMatchObject({
    code: "QUEUE_NOT_FOUND",
  });
});

test("a half-deleted queue cannot be recreated until the leader completes the deletion", async () => {
  const cluster = new MemoryCluster();
  const admin = adminOf(cluster);
  await create(admin, "q");
  const spy = new EngineSpy(cluster.node.engine);
  spy.stub = () => {
    spy.stub = () => ({ kind: "failed", code: "UNAVAILABLE", message: "no leader" });
    return undefined;
  };
  await expect(admin.delete(call, "q")).rejects.toThrow("no leader");
  spy.stub = () => undefined;
  await expect(create(admin, "q")).rejects.toThrow("queue q is being deleted: try again shortly");
  cluster.advance(60_000);
  expect(await create(admin, "q")).toEqual({ created: true });
});

test("create reports a concurrent deletion as QUEUE_NOT_FOUND and passes other failures through", async () => {
  const cluster = new MemoryCluster();
  const admin = adminOf(cluster);
  await create(admin, "q");
  const spy = new EngineSpy(cluster.node.engine);
  spy.stub = ({ kind }) =>
    kind === "describe" ? { kind: "described", view: undefined } : undefined;
  await expect(create(admin, "q")).rejects.toMatchObject({ code: "QUEUE_NOT_FOUND" });
  spy.stub = () => ({ kind: "failed", code: "UNAVAILABLE", message: "no leader" });
  const deadLetter = { queue: "q", maximumReceives: 3 };
  await expect(create(admin, "other", { deadLetter })).rejects.toThrow("no leader");
});
