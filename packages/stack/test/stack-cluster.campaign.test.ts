/** Tests the simulator itself: its determinism, its processes, its faults and its reports of errors. */
import { SendMessageCommand } from "@aws-sdk/client-sqs";
import { must, nodeId } from "@kqueuey/base";
import { expect, test, vi } from "vitest";
import { type StackCluster, simulate } from "../src/cluster/stack-cluster.ts";
import { sqsClient } from "./sqs-sdk.ts";

const QueueUrl = "http://node-1.test:9324/000000000000/jobs";

async function startApp(stack: StackCluster) {
  const app = stack.spawn("app");
  const client = app.client({ endpoints: [stack.urlOf(1)] });
  await client.createQueue("jobs");
  return { app, client, jobs: client.queue("jobs") };
}

test("a secured cluster with edges and faults repeats its trace and its frames", async () => {
  const run = () =>
    simulate({ nodes: 3, edges: 1, secured: true }, async (stack) => {
      const { app, jobs } = await startApp(stack);
      jobs.work(({ text }) => text);
      await app.sqs("SendMessage", { QueueUrl, MessageBody: "first" });
      stack.inject({ kind: "kill-edge", atMs: 0, node: 1, edge: 0 });
      await jobs.call("second");
      // The client was given only this node, so it must have discovered the others.
      stack.sim.crash(nodeId(1), "power");
      await jobs.call("third");
      await stack.heal();
      return stack.result();
    });
  const first = await run();
  expect(first.features).toEqual(["kill-edge"]);
  expect(await run()).toEqual(first);
});

test.each([0, 1])("a secured node with %i edges accepts only valid keys", (edges) =>
  simulate({ secured: true, edges }, async (stack) => {
    const { app } = await startApp(stack);
    const input = { QueueUrl, MessageBody: "text" };
    const key = { id: "admin", secret: "x".repeat(40) };
    expect((await app.sqs("SendMessage", input)).status).toBe(200);
    expect((await app.sqs("SendMessage", input, { key })).body).toMatch(/signature/i);
    expect((await app.sns("CreateTopic", { Name: "events" })).status).toBe(200);
    await expect(app.client({ accessKey: key }).listQueues()).rejects.toMatchObject({
      code: "UNAUTHENTICATED",
    });
    const fromMs = stack.nowMs;
    await sqsClient(app).send(new SendMessageCommand(input));
    expect(stack.nowMs - fromMs).toBeLessThan(50);
  }),
);

test("a lost response hits only the next match, and its process is then unreachable", () =>
  simulate({}, async (stack) => {
    const { app, client, jobs } = await startApp(stack);
    const lost = vi.fn();
    stack.inject({ kind: "lost-response", atMs: 0, match: "messages", refuseMs: 2_000 }, lost);
    await jobs.receive({ waitMs: 0 });
    await jobs.sendBatch(["a", "b"]);
    expect(lost).not.toHaveBeenCalled();
    const fromMs = stack.nowMs;
    expect(await jobs.receive({ maxMessages: 1 })).toHaveLength(1);
    expect(stack.nowMs - fromMs).toBeGreaterThan(2_000);
    expect(lost).toHaveBeenCalledOnce();
    stack.inject({ kind: "lost-response", atMs: 0, match: "messages", refuseMs: 0 });
    await expect(app.sqs("ReceiveMessage", { QueueUrl })).rejects.toThrow("connection reset");
    expect(await client.describeQueue("jobs")).toMatchObject({ inFlight: 2 });
  }));

test("a late request takes effect after its process has been killed", () =>
  simulate({}, async (stack) => {
    const { jobs } = await startApp(stack);
    const settled = vi.fn();
    stack.inject(
      { kind: "late-frame", atMs: 0, match: "send", direction: "request", delayMs: 500 },
      (app) => app.kill(),
    );
    const fromMs = stack.nowMs;
    jobs.send("late").then(settled, settled);
    expect(
      await stack.spawn("other").client().queue("jobs").receive({ waitMs: 5_000 }),
    ).toHaveLength(1);
    expect(stack.nowMs - fromMs).toBeGreaterThan(500);
    await stack.sleep(40_000);
    expect(settled).not.toHaveBeenCalled();
  }));

test("a frozen process runs its timers in order after the freeze", () =>
  simulate({}, async (stack) => {
    const app = stack.spawn("app");
    const fired: number[] = [];
    for (const ms of [20, 10]) app.after(ms, () => fired.push(ms));
    app.freeze(100);
    await stack.sleep(90);
    expect(fired).toEqual([]);
    await stack.sleep(20);
    expect(fired).toEqual([10, 20]);
  }));

test("an internal error of a node is a violation", async () => {
  const run = simulate({}, async (stack) => {
    const { jobs } = await startApp(stack);
    vi.spyOn(must(stack.sim.process(nodeId(1)), "node 1").engine, "call").mockImplementation(() => {
      throw new TypeError("planted");
    });
    await expect(jobs.send("text")).rejects.toMatchObject({ code: "INTERNAL" });
  });
  await expect(run).rejects.toThrow(/internal-error: .*planted/);
});

test("an unhandled rejection in the last event is a violation", async () => {
  const run = simulate({}, async (stack) => {
    await stack.sleep(1);
    void Promise.reject(new Error("planted"));
  });
  await expect(run).rejects.toThrow("internal-error: Error: planted");
});
