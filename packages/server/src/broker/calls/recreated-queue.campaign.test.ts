/** Tests retries that arrive after the queue was deleted and recreated under the same name. */
import { decodeUtf8, encodeUtf8 } from "@kqueuey/base";
import { expect, test } from "vitest";
import { MemoryCluster } from "../../testing/memory-cluster.ts";
import type { Broker, CallContext } from "../broker.ts";
import { CallAborter } from "../call-signal.ts";

const call = { principal: "tester", signal: new CallAborter() };
const retried: CallContext = { ...call, requestId: "r" };
const PLAIN = { attributes: {}, extra: {}, tags: {} };

function messageOf(text: string): { readonly body: Uint8Array; readonly attributes: [] } {
  return { body: encodeUtf8(text), attributes: [] };
}

async function recreate(broker: Broker): Promise<void> {
  await broker.deleteQueue(call, "q");
  await broker.createQueue(call, "q", PLAIN);
}

/** Receives from `q` and returns the bodies. */
async function receive(
  broker: Broker,
  context: CallContext = call,
): Promise<(string | undefined)[]> {
  const delivery = await broker.receive(context, "q", { maxMessages: 10 });
  delivery.written();
  return delivery.messages.map(({ body }) => decodeUtf8(body));
}

async function setUp(): Promise<Broker> {
  const { broker } = new MemoryCluster();
  await broker.createQueue(call, "q", PLAIN);
  return broker;
}

test("a send retried after the queue was recreated is stored exactly once in the new queue", async () => {
  const broker = await setUp();
  const bodies = { bytes: encodeUtf8("b"), lengths: Uint32Array.of(1) };
  const packed = { ...retried, requestId: "p" };
  const send = async (): Promise<unknown[]> => [
    await broker.send(retried, "q", [messageOf("a")]),
    await broker.sendPacked(packed, "q", bodies),
  ];
  const [before] = await send();
  await recreate(broker);
  const [after] = await send();
  expect(after).not.toEqual(before);
  expect((await send())[0]).toEqual(after);
  expect(await receive(broker)).toEqual(["a", "b"]);
});

test("a retried send is validated against the limits of the new queue", async () => {
  const broker = await setUp();
  const large = messageOf("a".repeat(2_000));
  await broker.send(retried, "q", [large]);
  await broker.deleteQueue(call, "q");
  await broker.createQueue(call, "q", { ...PLAIN, attributes: { maximumMessageBytes: 1_024 } });
  expect(await broker.send(retried, "q", [large])).toMatchObject([
    { ok: false, error: { code: "MESSAGE_TOO_LARGE" } },
  ]);
});

test("a retried receive gets messages from the new queue", async () => {
  const broker = await setUp();
  await broker.send(call, "q", [messageOf("old")]);
  expect(await receive(broker, retried)).toEqual(["old"]);
  await recreate(broker);
  await broker.send(call, "q", [messageOf("new")]);
  expect(await receive(broker, retried)).toEqual(["new"]);
});

test("a retried admin call reports its original success and is not applied to the new queue", async () => {
  const broker = await setUp();
  await broker.createQueue(call, "other", PLAIN);
  const options = { destination: "other" };
  const change = { name: "Policy", from: "", to: "all" };
  const runCalls = async (): Promise<unknown[]> => [
    await broker.purgeQueue(retried, "q", { intervalMs: 60_000 }),
    await broker.setQueueAttributes(retried, "q", { attributes: { delayMs: 5_000 }, extra: {} }),
    await broker.replaceText(retried, "q", change),
    await broker.startMoveTask(retried, "q", options),
  ];
  const first = await runCalls();
  await recreate(broker);
  await broker.send(call, "q", [messageOf("new")]);
  expect(await runCalls()).toEqual(first);
  const { available, attributes, extra } = await broker.describeQueue(call, "q");
  expect([available, attributes.delayMs, extra["Policy"]]).toEqual([1, 0, undefined]);
  expect(await broker.listMoveTasks(call, "q")).toEqual([]);
});

test("a retried cancellation of the old queue's move task fails with TASK_NOT_FOUND", async () => {
  const broker = await setUp();
  await broker.createQueue(call, "other", PLAIN);
  await broker.send(call, "q", [messageOf("a"), messageOf("b")]);
  const options = { destination: "other", messagesPerSecond: 1 };
  const { taskId } = await broker.startMoveTask(call, "q", options);
  await broker.cancelMoveTask(retried, "q", taskId);
  await recreate(broker);
  await expect(broker.cancelMoveTask(retried, "q", taskId)).rejects.toMatchObject({
    code: "TASK_NOT_FOUND",
  });
});
