/** Tests starting, listing and cancelling move tasks. */
import { encodeUtf8 } from "@kqueuey/base";
import { expect, test } from "vitest";
import { EngineSpy } from "../../../test/engine-spy.ts";
import { MemoryCluster } from "../../testing/memory-cluster.ts";
import { CallAborter } from "../call-signal.ts";
import { QueueCalls } from "../calls/queue-calls.ts";
import { MoveTasks } from "./move-tasks.ts";

const call = { principal: "tester", signal: new CallAborter() };

/** Creates a cluster in which the queue `dead` holds two dead-lettered messages from `q`. */
async function setUp(): Promise<MemoryCluster> {
  const cluster = new MemoryCluster();
  const { broker } = cluster;
  const plain = { attributes: {}, extra: {}, tags: {} };
  for (const name of ["dead", "other"]) await broker.createQueue(call, name, plain);
  const deadLetter = { queue: "dead", maximumReceives: 1 };
  const attributes = { deadLetter, visibilityTimeoutMs: 1_000 };
  await broker.createQueue(call, "q", { ...plain, attributes });
  const messages = ["a", "b"].map((text) => ({ body: encodeUtf8(text), attributes: [] }));
  await broker.send(call, "q", messages);
  (await broker.receive(call, "q", { maxMessages: 2 })).written();
  cluster.advance(2_000);
  return cluster;
}

test("a move task without a destination returns dead letters to their source queue", async () => {
  const cluster = await setUp();
  const { broker } = cluster;
  const moves = new MoveTasks(new QueueCalls(cluster.node.engine, cluster.host));
  const named = { ...call, requestId: "r" };
  const { taskId } = await moves.startMoveTask(named, "dead", {});
  expect(taskId).toMatch(/^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/);
  expect(await moves.startMoveTask(named, "dead", {})).toEqual({ taskId });
  const task = {
    taskId,
    failure: undefined,
    destination: undefined,
    messagesPerSecond: undefined,
    left: [],
    scope: "all",
    toMove: 2,
    startedAtMs: cluster.nowMs(),
  };
  expect(await moves.listMoveTasks(call, "dead")).toEqual([
    { ...task, status: "running", moved: 0 },
  ]);
  cluster.advance(1_000);
  expect(await moves.listMoveTasks(call, "dead")).toEqual([
    { ...task, status: "completed", moved: 2 },
  ]);
  expect(await broker.describeQueue(call, "q")).toMatchObject({ available: 2 });
});

test("only one task runs per queue, and a cancelled task still names its deleted destination", async () => {
  const cluster = await setUp();
  const { broker } = cluster;
  const moves = new MoveTasks(new QueueCalls(cluster.node.engine, cluster.host));
  const options = { destination: "other", messagesPerSecond: 1 };
  const { taskId } = await moves.startMoveTask(call, "dead", options);
  await expect(moves.startMoveTask(call, "dead", {})).rejects.toMatchObject({
    code: "TASK_RUNNING",
  });
  cluster.advance(1_500);
  expect(await moves.cancelMoveTask(call, "dead", taskId.toUpperCase())).toEqual({ moved: 1 });
  const cancel = (id: string): Promise<unknown> => moves.cancelMoveTask(call, "dead", id);
  await expect(cancel(taskId)).rejects.toMatchObject({ code: "TASK_NOT_FOUND" });
  await expect(cancel("7")).rejects.toMatchObject({ code: "INVALID_ARGUMENT" });
  expect(await broker.describeQueue(call, "other")).toMatchObject({ available: 1 });
  await broker.deleteQueue(call, "other");
  expect(await moves.listMoveTasks(call, "dead")).toMatchObject([
    { ...options, status: "cancelled" },
  ]);
  await expect(moves.startMoveTask(call, "dead", options)).rejects.toThrow(
    "queue other does not exist",
  );
  await expect(moves.listMoveTasks(call, "other")).rejects.toMatchObject({
    code: "QUEUE_NOT_FOUND",
  });
});

test("a destination's name is stored only once for repeated tasks", async () => {
  const cluster = await setUp();
  const spy = new EngineSpy(cluster.node.engine);
  const moves = new MoveTasks(new QueueCalls(cluster.node.engine, cluster.host));
  const startAndCancel = async (): Promise<string> => {
    const { taskId } = await moves.startMoveTask(call, "dead", {
      destination: "other",
      messagesPerSecond: 1,
    });
    const kinds = spy.takeKinds();
    await moves.cancelMoveTask(call, "dead", taskId);
    spy.take();
    return kinds;
  };
  // Storing the name takes two commands: one in group 0, and its copy in the queue's data group.
  expect(await startAndCancel()).toBe("find describe describe command command command");
  expect(await startAndCancel()).toBe("find describe describe command");
});

test("a move task fails if the source queue is gone", async () => {
  const cluster = await setUp();
  const spy = new EngineSpy(cluster.node.engine);
  const calls = new QueueCalls(cluster.node.engine, cluster.host);
  const moves = new MoveTasks(calls);
  const start = (): Promise<unknown> => moves.startMoveTask(call, "dead", { destination: "other" });
  spy.stub = ({ kind }) =>
    kind === "describe" ? { kind: "described", view: undefined } : undefined;
  await expect(start()).rejects.toMatchObject({ code: "QUEUE_NOT_FOUND" });
});
