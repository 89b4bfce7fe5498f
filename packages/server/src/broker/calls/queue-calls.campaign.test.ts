/** Tests when the broker uses the local replica, when it asks the leader, and how it recovers from stale data. */
import { ByteWriter, encodeUtf8, groupId, must } from "@kqueuey/base";
import { KQueueyError } from "@kqueuey/contract";
import { encodeRaiseLevel, LEVEL_MAX, LEVEL_MIN, NO_REQUEST_ID, queueId } from "@kqueuey/queue";
import { METADATA_GROUP } from "@kqueuey/replica";
import { expect, test } from "vitest";
import { EngineSpy } from "../../../test/engine-spy.ts";
import { nodeCrc32 } from "../../host/crc32.ts";
import { MemoryCluster } from "../../testing/memory-cluster.ts";
import type { CallContext, Delivery } from "../broker.ts";
import { CallAborter } from "../call-signal.ts";
import { ReceiptActions } from "../leases/receipt-actions.ts";
import { QueueAdmin } from "../queues/queue-admin.ts";
import { QueuePauses } from "../queues/queue-pauses.ts";
import { Sender } from "../send/sender.ts";
import { memorySettings } from "../settings/cluster-settings.ts";
import { QueueCalls } from "./queue-calls.ts";

const call: CallContext = { principal: "tester", signal: new CallAborter() };
const PLAIN = { attributes: {}, extra: {}, tags: {} };
const MESSAGE = { body: encodeUtf8("a"), attributes: [] };
const BODIES = { bytes: MESSAGE.body, lengths: Uint32Array.of(1) };
const OLD = { queueId: queueId(1), group: METADATA_GROUP };

/** Creates a cluster in which the queue `q` was deleted and recreated. */
async function setUp(): Promise<{ cluster: MemoryCluster; calls: QueueCalls }> {
  const cluster = new MemoryCluster();
  const { broker, node } = cluster;
  await broker.createQueue(call, "q", PLAIN);
  await broker.deleteQueue(call, "q");
  await broker.createQueue(call, "q", PLAIN);
  return { cluster, calls: new QueueCalls(node.engine, node.host) };
}

async function handleOf(delivery: Promise<Delivery>): Promise<string> {
  return must((await delivery).messages[0], "a message").receiptHandle;
}

test.each([true, false])(
  "the broker does not ask the leader for data that the local replica has (data groups: %s)",
  async (groups) => {
    const { broker, node } = new MemoryCluster({ placement: { isDisabled: !groups } });
    const spy = new EngineSpy(node.engine);
    const requestsOf = async (pending: Promise<unknown>): Promise<string> => {
      await pending;
      return spy.takeKinds();
    };
    // In a data group, the third command is the reconciler's, and the first step of a deletion includes the others.
    const made = "command command command";
    expect(await requestsOf(broker.createQueue(call, "dead", PLAIN))).toBe(made);
    const deadLetter = { queue: "dead", maximumReceives: 3 };
    const options = { ...PLAIN, attributes: { deadLetter } };
    // The dead-letter queue is described by the leader, because its RedriveAllowPolicy must be current.
    expect(await requestsOf(broker.createQueue(call, "q", options))).toBe(`find describe ${made}`);
    expect(await requestsOf(broker.createQueue(call, "q", PLAIN))).toBe("command describe");
    expect(await requestsOf(broker.describeQueue(call, "q"))).toBe("describe");
    expect(await requestsOf(broker.send(call, "q", [MESSAGE, MESSAGE]))).toBe("command");
    expect(await requestsOf(broker.sendPacked(call, "q", BODIES))).toBe("command");
    const handle = await handleOf(broker.receive(call, "q", { maxMessages: 1 }));
    const { receipts } = must(
      (await broker.receive(call, "q", { maxMessages: 1 })).packed(),
      "a new message",
    );
    expect(spy.takeKinds()).toBe("receive receive");
    const lease = { receiptHandle: handle, visibilityTimeoutMs: 1_000, delayMs: 0 };
    expect(await requestsOf(broker.extend(call, "q", [lease]))).toBe("command");
    expect(await requestsOf(broker.tombstone(call, "q", [handle]))).toBe("command");
    expect(await requestsOf(broker.tombstoneRuns(call, "q", [receipts]))).toBe("command");
    expect(await requestsOf(broker.tombstone(call, "q", ["none"]))).toBe("find");
    // Only the leader can rule out that the queue has just got a managed dead-letter queue.
    expect(await requestsOf(broker.deleteQueue(call, "q"))).toBe(
      `${groups ? "command command" : made} find`,
    );
    expect(await requestsOf(node.settings.put("a", "1"))).toBe(made);
  },
);

test("calls reach a recreated queue even if the local replica still lists the deleted one", async () => {
  const { cluster, calls } = await setUp();
  const { broker, node } = cluster;
  const { engine } = node;
  calls.directory.findLocal = () => OLD;
  const ports = { crc32: nodeCrc32 };
  const sender = new Sender(calls, ports);
  const actions = new ReceiptActions(calls);
  const pauses = new QueuePauses({ engine, calls }, memorySettings());
  const admin = new QueueAdmin(calls, { pauses, groupsForNewQueue: () => Promise.resolve([]) });
  const sent = await sender.send(call, "q", [MESSAGE, MESSAGE, MESSAGE]);
  expect(sent).toMatchObject([{ ok: true }, { ok: true }, { ok: true }]);
  const handles = [
    await handleOf(broker.receive(call, "q", { maxMessages: 1 })),
    await handleOf(broker.receive(call, "q", { maxMessages: 1 })),
  ];
  const packed = (await broker.receive(call, "q", { maxMessages: 1 })).packed();
  const done = { ok: true, effective: true };
  expect(await actions.tombstone(call, "q", handles)).toEqual([done, done]);
  const { receipts } = must(packed, "a new message");
  expect(await actions.tombstoneRuns(call, "q", [receipts])).toEqual([done]);
  expect(await pauses.set(call, "q", true)).toBe(true);
  expect(await admin.describe(call, "q")).toMatchObject({ pausedAtMs: cluster.nowMs() });
  expect([pauses.pausedAtMs(queueId(1)), pauses.names]).toEqual([undefined, ["q"]]);
  await admin.delete(call, "q");
  const query = { search: "", queues: [], sort: "name", descending: false, offset: 0, limit: 1 };
  expect(await broker.listQueueStats(call, query)).toMatchObject({ queues: [], queueCount: 0 });
});

test("a call is retried only if the name now refers to a different queue", async () => {
  const { cluster, calls } = await setUp();
  const spy = new EngineSpy(cluster.node.engine);
  const attempt = async (code: "QUEUE_NOT_FOUND" | "UNAVAILABLE"): Promise<unknown[]> => {
    const queueIds: number[] = [];
    const fail = (location: { readonly queueId: number }): Promise<never> => {
      queueIds.push(location.queueId);
      return Promise.reject(new KQueueyError(code, "no"));
    };
    await expect(calls.onQueue(call, "q", fail)).rejects.toMatchObject({ code });
    return [queueIds, spy.takeKinds()];
  };
  expect(await attempt("UNAVAILABLE")).toEqual([[2], ""]);
  expect(await attempt("QUEUE_NOT_FOUND")).toEqual([[2], "find"]);
  calls.directory.findLocal = () => OLD;
  expect(await attempt("QUEUE_NOT_FOUND")).toEqual([[1, 2], "find find"]);
  await expect(calls.confirmLocation(call, "q", OLD)).rejects.toMatchObject({
    code: "QUEUE_NOT_FOUND",
  });
  await calls.confirmLocation(call, "q", { ...OLD, queueId: queueId(2) });
});

test("an unexpected reply to a queue lookup is an INTERNAL error", async () => {
  const { cluster, calls } = await setUp();
  const spy = new EngineSpy(cluster.node.engine);
  spy.stub = () => ({ kind: "listed", names: [] });
  const found = calls.directory.findAtLeader("q", undefined);
  await expect(found).rejects.toMatchObject({ code: "INTERNAL" });
});

test("a request id deduplicates only identical content, and a first attempt is never deduplicated", async () => {
  const { broker } = (await setUp()).cluster;
  const send = async (text: string, isFirstTry = false): Promise<unknown> => {
    const named = { ...call, requestId: "r", isFirstTry };
    const message = { body: encodeUtf8(text), attributes: [] };
    const [result] = await broker.send(named, "q", [message]);
    return result?.ok === true && result.sequence;
  };
  expect([await send("a", true), await send("a"), await send("b")]).toEqual([1, 1, 2]);
  expect([await send("a", true), await send("a")]).toEqual([3, 1]);
});

test("a follower resolves queue names at the leader, not from its own replica", async () => {
  const { leader, follower } = new MemoryCluster({ nodes: 3 });
  await leader.broker.createQueue(call, "dead", PLAIN);
  const deadLetter = { queue: "dead", maximumReceives: 3 };
  await leader.broker.createQueue(call, "q", { ...PLAIN, attributes: { deadLetter } });
  const calls = new QueueCalls(follower.engine, follower.host);
  calls.directory.nameOf = () => "a stale name";
  const location = { queueId: queueId(1), group: groupId(0) };
  expect(await calls.directory.nameAtLeader(location, undefined)).toBe("dead");
});

test("a command of a feature level that the cluster lacks is refused with the next step", async () => {
  const { node } = new MemoryCluster({ pinnedLevel: LEVEL_MIN });
  const writer = new ByteWriter();
  encodeRaiseLevel(writer, { requestId: NO_REQUEST_ID, level: LEVEL_MAX });
  const calls = new QueueCalls(node.engine, node.host);
  await expect(
    calls.propose(call, { group: METADATA_GROUP, queue: "q" }, writer.take()),
  ).rejects.toMatchObject({
    code: "UNSUPPORTED",
    message: `this call requires feature level ${LEVEL_MAX}: upgrade all nodes, then run kqueuey cluster upgrade`,
  });
});
