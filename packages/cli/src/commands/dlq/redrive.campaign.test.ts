/** Tests starting, following, listing and cancelling tasks with `kqueuey dlq redrive`. */
import type { ClusterClient } from "@kqueuey/client";
import { moveTasksOf } from "@kqueuey/client/internal";
import { expect, test } from "vitest";
import { type CommandLine, setUp } from "../../testing/command-line.ts";

type Letters = readonly { readonly body: string; readonly slot?: string }[];

const deadLetter = { queue: "dead", maximumReceives: 1 };

/** Creates `q`, and lets messages fail into its dead-letter queue `dead`. */
async function createWithLetters(t: CommandLine, letters: Letters): Promise<ClusterClient> {
  const client = await t.client("dead", "late");
  await client.createQueue("q", { attributes: { deadLetter } });
  await addLetters(t, client, letters);
  return client;
}

async function addLetters(t: CommandLine, client: ClusterClient, letters: Letters): Promise<void> {
  const queue = client.queue("q");
  await queue.sendBatch(letters);
  await queue.release(await queue.receive({ maxMessages: letters.length }));
  await queue.receive();
  await (await t.cluster()).advance("2s");
}

function messages(count: number): Letters {
  return Array.from({ length: count }, () => ({ body: "a" }));
}

test("dlq redrive succeeds for a queue with unlimited attempts, but moves none of its jobs", async () => {
  const t = setUp();
  const client = await t.client("other.fifo", "q.fifo");
  expect(await t.run("dlq", "redrive", "q.fifo")).toMatchObject({ code: 0, err: "" });
  await client.queue("q.fifo").send({ body: "live", groupId: "g" });
  const moving = await t.run("dlq", "redrive", "q.fifo", "--to", "other.fifo");
  expect(moving).toMatchObject({ code: 2, err: expect.stringContaining("attempts are unlimited") });
  expect(await client.describeQueue("q.fifo")).toMatchObject({ available: 1 });
});

test("dlq redrive starts a task, which can be listed and cancelled", async () => {
  const t = setUp({}, { now: new Date(1_700_000_000_000) });
  const client = await createWithLetters(t, messages(1_000));
  const cluster = await t.cluster();
  const latestTask = async () => (await moveTasksOf(client).listMoveTasks("dead"))[0];
  expect((await t.run("dlq", "redrive", "dead", "--list")).out).toBe("no tasks\n");

  const moving = await t.run("dlq", "redrive", "dead", "--to", "q", "--rate", "9", "--json");
  await cluster.advance("2s");
  const taskId = (await latestTask())?.taskId ?? "";
  expect(JSON.parse(moving.out)).toEqual({ queue: "dead", taskId });
  const cancelled = await t.run("dlq", "redrive", "q", "--cancel", taskId);
  const { available: moved } = await client.describeQueue("q");
  expect(moved).toBeGreaterThan(1);
  expect(cancelled.out).toBe(`cancelled task ${taskId}, ${moved} messages were moved\n`);

  const { out } = await t.run("dlq", "redrive", "q", "--list");
  expect(out).toMatch(new RegExp(`${taskId} +cancelled +q +9 +${moved} +1,000 +2023-11-14T22:13`));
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
  const client = await createWithLetters(t, messages(1_000));
  const cluster = await t.cluster();
  t.spy.beforeCall = (method) => method === "listMoveTasks" && cluster.advance("5s");
  const latestId = async () => (await moveTasksOf(client).listMoveTasks("dead"))[0]?.taskId;

  const followed = await t.run("dlq", "redrive", "dead", "--to", "late");
  expect(followed.out).toBe(`started task ${await latestId()}\nmoved 1,000 messages\n`);
  const started = await t.run("dlq", "redrive", "dead", "--no-follow");
  expect(started.out).toBe(`started task ${await latestId()}\n`);
  await cluster.advance("5s");

  await client.queue("dead").send("a live job does not stop the task");
  await addLetters(t, client, messages(1));
  const { code, out } = await t.run("dlq", "redrive", "dead", "--follow", "--json");
  const task = {
    queue: "dead",
    taskId: await latestId(),
    status: "completed",
    moved: 1,
    toMove: 1,
  };
  expect([code, JSON.parse(out)]).toEqual([0, task]);
});

test("dlq redrive names the causes and the way out when a full source stops its task", async () => {
  let nowMs = 0;
  const t = setUp({ nowMs: () => nowMs });
  const client = await createWithLetters(t, messages(1));
  const cluster = await t.cluster();
  await client.setQueueAttributes("q", { maxMessages: 1 });
  await client.queue("q").send("fills the queue");
  await client.setQueueAttributes("late", { deadLetter });
  const late = client.queue("late");
  await late.send("passes the letter of q");
  await late.release(await late.receive());
  await late.receive();
  await cluster.advance("2s");
  t.spy.beforeCall = async (method) => {
    if (method !== "listMoveTasks") return;
    nowMs += 10_000;
    if (nowMs === 40_000) {
      expect(await client.describeQueue("late")).toMatchObject({ available: 1 });
      await client.setQueueAttributes("q", { maxMessages: 2 });
    }
    await cluster.advance("10s");
  };

  const { code, out, err } = await t.run("dlq", "redrive", "dead", "--follow");
  expect([code, out]).toEqual([0, expect.stringContaining("moved 2 messages\n")]);
  expect(err.trimEnd().split("\n")).toEqual([
    expect.stringMatching(/^the task is making no progress: .* destination is full/),
    expect.stringMatching(/redrive dead --cancel \S+, and then .*--source QUEUE/),
  ]);
});

test("dlq redrive --list refuses --follow, which would not wait", async () => {
  const { code, err } = await setUp().run("dlq", "redrive", "q", "--list", "--follow");
  expect([code, err]).toEqual([2, expect.stringContaining("--follow waits only")]);
});

test("dlq redrive reports the messages that it has left because of occupied slots", async () => {
  const t = setUp();
  const client = await createWithLetters(t, [{ body: "a", slot: "s" }, { body: "has no slot" }]);
  const cluster = await t.cluster();
  t.spy.beforeCall = (method) => method === "listMoveTasks" && cluster.advance("5s");
  await client.queue("late").send({ body: "b", slot: "s" });
  const { code, out } = await t.run("dlq", "redrive", "dead", "--to", "late", "--follow");
  expect([code, out]).toEqual([
    5,
    expect.stringContaining("moved 1 message; left 1 message in dead\n  1 message whose slot"),
  ]);
  expect((await t.run("dlq", "redrive", "dead", "--list")).out).toContain("1 (1 left)");
});
