/** Tests starting, following, listing and cancelling tasks with `kqueuey dlq redrive`. */
import { moveTasksOf } from "@kqueuey/client/internal";
import { expect, test } from "vitest";
import { setUp } from "../../testing/command-line.ts";

const deadLetter = { queue: "dead", maximumReceives: 1 };
const messages = (count: number): string[] => Array.from({ length: count }, () => "a");

test("dlq redrive starts a task, which can be listed and cancelled", async () => {
  const t = setUp({}, { now: new Date(1_700_000_000_000) });
  const client = await t.client("dead");
  await client.createQueue("q", { attributes: { deadLetter } });
  const cluster = await t.cluster();
  const latestTask = async () => (await moveTasksOf(client).listMoveTasks("dead"))[0];
  await client.queue("dead").sendBatch(messages(2_000));
  expect((await t.run("dlq", "redrive", "dead", "--list")).out).toBe("no tasks\n");

  // These messages were never dead-lettered, so they have no source queue to return to.
  const back = await t.run("dlq", "redrive", "dead");
  await cluster.until(async () => (await latestTask())?.status === "failed");
  const failedId = (await latestTask())?.taskId;
  expect(back.out).toBe(`started task ${failedId}\n`);

  const moving = await t.run("dlq", "redrive", "dead", "--to", "q", "--rate", "9", "--json");
  await cluster.advance("2s");
  const taskId = (await latestTask())?.taskId ?? "";
  expect(JSON.parse(moving.out)).toEqual({ queue: "dead", taskId });
  const cancelled = await t.run("dlq", "redrive", "q", "--cancel", taskId);
  const { available: moved } = await client.describeQueue("q");
  expect(moved).toBeGreaterThan(1);
  expect(cancelled.out).toBe(`cancelled task ${taskId}, ${moved} messages were moved\n`);

  const { out } = await t.run("dlq", "redrive", "q", "--list");
  expect(out).toMatch(
    new RegExp(`${failedId} +failed: no-source +back +0 +2,000 +2023-11-14T22:13:20`),
  );
  expect(out).toMatch(new RegExp(`${taskId} +cancelled +q +9 +${moved} +2,000 `));
  expect(t.spy.calls.filter(([method]) => String(method).endsWith("MoveTask"))).toEqual([
    ["startMoveTask", "dead"],
    ["startMoveTask", "dead", { destination: "q", messagesPerSecond: 9 }],
  ]);
});

test("dlq redrive rejects an invalid rate and conflicting options", async () => {
  const t = setUp();
  for (const rate of ["0", "100001", "x"]) {
    expect(await t.run("dlq", "redrive", "dead", "--rate", rate)).toMatchObject({ code: 2 });
  }
  const both = await t.run("dlq", "redrive", "dead", "--list", "--cancel", "x");
  expect(both).toMatchObject({ code: 2 });
});

test("dlq redrive waits for its task when it is run interactively or with --follow", async () => {
  const t = setUp({ isTyped: () => true });
  const client = await t.client("dead");
  await client.createQueue("q", { attributes: { deadLetter } });
  const cluster = await t.cluster();
  t.spy.beforeCall = (method) => method === "listMoveTasks" && cluster.advance("5s");
  const latestId = async () => (await moveTasksOf(client).listMoveTasks("dead"))[0]?.taskId;

  await client.queue("dead").sendBatch(messages(1_000));
  const followed = await t.run("dlq", "redrive", "dead", "--to", "q");
  expect(followed.out).toBe(`started task ${await latestId()}\nmoved 1,000 messages\n`);
  const started = await t.run("dlq", "redrive", "dead", "--to", "q", "--no-follow");
  expect(started.out).toBe(`started task ${await latestId()}\n`);
  await cluster.advance("5s");

  await client.queue("dead").send("has no source queue");
  const failed = await t.run("dlq", "redrive", "dead", "--follow", "--json");
  expect(failed.code).toBe(5);
  const taskId = await latestId();
  expect(JSON.parse(failed.out)).toMatchObject({ taskId, status: "failed", moved: 0, toMove: 1 });
});

test("dlq redrive --list refuses --follow, which would not wait", async () => {
  const { code, err } = await setUp().run("dlq", "redrive", "q", "--list", "--follow");
  expect([code, err]).toEqual([2, expect.stringContaining("--follow waits only")]);
});

test("dlq redrive reports the messages that it has left because of occupied slots", async () => {
  const t = setUp();
  const client = await t.client("dead");
  await client.createQueue("q", { attributes: { deadLetter } });
  const cluster = await t.cluster();
  t.spy.beforeCall = (method) => method === "listMoveTasks" && cluster.advance("5s");
  for (const queue of ["q", "dead"]) await client.queue(queue).send({ body: queue, slot: "s" });
  await client.queue("dead").send("has no slot");
  const { code, out } = await t.run("dlq", "redrive", "dead", "--to", "q", "--follow");
  expect([code, out]).toEqual([
    5,
    expect.stringContaining("moved 1 message; left 1 message in dead"),
  ]);
  expect((await t.run("dlq", "redrive", "dead", "--list")).out).toContain("1 (1 skipped)");
});
