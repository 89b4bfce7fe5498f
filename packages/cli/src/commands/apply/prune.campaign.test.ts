/** Tests `kqueuey apply --prune` against the real engine. */
import type { ClusterClient, QueueHandle } from "@kqueuey/client";
import { expect, onTestFinished, test, vi } from "vitest";
import type { CliContext } from "../../environment.ts";
import { setUp } from "../../testing/command-line.ts";

const BEFORE = `
queues:
  kept: { attempts: 1, maxMessages: 1, schedules: { a: { every: 1d }, b: { every: 1d } } }
  old: { attempts: 1, history: 1h, partitions: 2 }
topics:
  news: { subscriptions: { kept } }
  unused:`;
const AFTER = "queues: { kept: { schedules: { a: { every: 1d } } }, added }\ntopics: { news }";
const NAMES = ["kept", "kept.dead", "old", "old.dead"];
const PLAN = `would create queue added
would delete schedule b of queue kept
would delete subscription of queue kept to topic news
would delete queue old with its history and results
would delete topic unused
plan: 1 to create, 0 to update, 4 to delete, 3 unchanged
`;

async function setUpPrune(changes: Partial<CliContext> = {}, after = AFTER) {
  const readFile = (path: string): Buffer => Buffer.from(path === "before" ? BEFORE : after);
  const { run, client, spy } = setUp({ readFile, ...changes });
  expect(await run("apply", "before")).toMatchObject({ code: 0 });
  const own = await client();
  return {
    own,
    spy,
    prune: (...flags: string[]) => run("apply", "after", "--prune", ...flags),
    names: async () => (await own.listQueues()).queues,
  };
}

test("prune prints its plan, deletes what the file lacks, and keeps the dead letters of declared queues", async () => {
  const { prune, names } = await setUpPrune();
  const done = PLAN.replace(/would (\w+)/g, "$1d")
    .replace(" with its history and results", "")
    .replace(/plan: .*/, "1 created, 0 updated, 4 deleted, 3 unchanged");
  expect(await prune("--yes")).toEqual({ code: 0, out: PLAN + done, err: "" });
  expect(await names()).toEqual(["added", "added.dead", "kept", "kept.dead"]);
  expect((await prune()).out).toBe("0 created, 0 updated, 0 deleted, 4 unchanged\n");
});

test("prune changes nothing in a dry run, or in a script without --yes", async () => {
  const { prune, names } = await setUpPrune();
  expect(await prune()).toEqual({ code: 2, out: PLAN, err: expect.stringContaining("--yes") });
  expect((await prune("--discard")).code).toBe(2);
  const { results } = JSON.parse((await prune("--dry-run", "--yes", "--json")).out);
  expect(results).toContainEqual({ queue: "old", outcome: "deleted", changes: [], messages: 0 });
  expect(await names()).toEqual(NAMES);
});

test("prune shows its plan on a terminal, and deletes only after the answer yes", async () => {
  const answers = ["n", "y"];
  const { prune, names } = await setUpPrune({
    isTyped: () => true,
    ask: async () => answers.shift() ?? "",
  });
  expect(await prune()).toEqual({ code: 130, out: "", err: `${PLAN}nothing was changed\n` });
  expect(await names()).toEqual(NAMES);
  expect((await prune()).out).toContain("4 deleted");
});

/** Makes all clients list the schedules of `kept` as for an access key without the right `inspect`. */
async function hideScheduledMessages(own: ClusterClient): Promise<void> {
  const queue = own.queue("kept");
  const page = await queue.listSchedules();
  const schedules = page.schedules.map((schedule) => ({ ...schedule, message: undefined }));
  const prototype: QueueHandle = Object.getPrototypeOf(queue);
  const list = vi.spyOn(prototype, "listSchedules");
  list.mockImplementation(async function (this: { name: string }) {
    return { ...page, schedules: this.name === "kept" ? schedules : [] };
  });
  onTestFinished(() => list.mockRestore());
}

test.each([
  "queues: { kept }",
  "queues: { kept: { schedules: { a: { every: 1h }, renamed: { every: 1h } } } }",
])("prune changes nothing if the key cannot read a schedule that is not in %s", async (file) => {
  const { own, prune } = await setUpPrune({}, file);
  await hideScheduledMessages(own);
  const { code, out, err } = await prune("--yes");
  expect(code).toBe(5);
  expect(out).not.toMatch(/^(created|updated|deleted) /m);
  expect(err).toMatch(/schedule . of queue kept would be deleted .* needs the right inspect/);
});

test("a refusal names both the messages and the schedules that --discard would delete", async () => {
  const { own, prune } = await setUpPrune();
  await own.queue("old").send("a");
  await hideScheduledMessages(own);
  expect((await prune("--yes", "--json")).err).toMatch(
    /queue old holds .*; also, schedule b of queue kept .* kqueuey schedule delete kept b/,
  );
});

test("prune warns of the children of waiting parents that its plan deletes", async () => {
  const { own, prune } = await setUpPrune();
  const { messageId } = await own.fanOut({
    parent: { queue: "kept", body: "parent", key: "parent" },
    children: ["a", "b"].map((body) => ({ queue: "old", body })),
  });
  const warning = `warning: queue old: The deleted messages include 2 children of waiting parents, such as ${messageId} in kept.`;
  for (const flag of ["--dry-run", "--yes"])
    expect((await prune("--discard", flag)).err).toContain(warning);
});

const FILLS: Record<string, (client: ClusterClient) => Promise<unknown>> = {
  available: (client) => client.queue("old").send("a"),
  delayed: (client) => client.queue("old").send({ body: "a", delayMs: 60_000 }),
  "in flight": async (client) => {
    await client.queue("old").send("a");
    await client.queue("old").receive({ waitMs: 1_000 });
  },
  dead: async (client) => {
    await client.queue("old.dead").send("a");
    await client.setQueueAttributes("old", { attempts: null });
  },
};

test.each(Object.entries(FILLS))(
  "a message that is %s stops prune, whether it arrives before or after the plan",
  async (state, fill) => {
    const { prune, names, own, spy } = await setUpPrune();
    spy.beforeCall = (method) => method === "deleteSchedule" && fill(own);
    expect(await prune("--yes")).toMatchObject({
      code: 5,
      err: expect.stringContaining(`now holds 1 message (1 ${state})`),
    });
    await own.deleteQueue("added");
    expect(await prune("--yes")).toMatchObject({
      code: 5,
      out: expect.stringContaining(`it holds 1 message (1 ${state})`),
    });
    expect((await prune("--dry-run")).err).toContain("refused without --discard");
    expect(await names()).toEqual(NAMES);
    expect((await prune("--yes", "--discard")).code).toBe(0);
    expect(await names()).not.toContain("old");
  },
);

test("prune succeeds if another prune has made its deletions in the meantime", async () => {
  const { prune, names, spy } = await setUpPrune();
  spy.beforeCall = async (method) => {
    if (method !== "deleteSchedule") return;
    spy.beforeCall = () => undefined;
    expect((await prune("--yes")).code).toBe(0);
  };
  expect(await prune("--yes")).toMatchObject({ code: 0, err: "" });
  expect(await names()).toEqual(["added", "added.dead", "kept", "kept.dead"]);
});

test("prune ends the subscription of a full queue, which still gets its waiting copies", async () => {
  const { prune, own } = await setUpPrune();
  await own.topic("news").publishBatch(["a", "b"]);
  expect((await prune("--yes")).code).toBe(0);
  expect((await own.describeQueue("kept")).topics).toMatchObject({ waiting: { count: 1 } });
});

test("prune needs --discard to end a subscription whose copies wait for a deleted queue", async () => {
  const { prune, own } = await setUpPrune();
  await own.topic("news").subscribe("old");
  await own.deleteQueue("old");
  await own.topic("news").publish("a");
  expect(await prune("--yes")).toMatchObject({
    code: 5,
    out: expect.stringContaining("it holds 1 message (1 waiting in a topic)"),
  });
  expect((await prune("--yes", "--discard")).code).toBe(0);
});

test.each([
  ["a chain", { c: "b", b: "a" }],
  ["a cycle", { a: "b", b: "c", c: "a", d: "a" }],
])("prune deletes %s of dead-letter queues", async (_shape, targets) => {
  const { prune, own, names } = await setUpPrune();
  for (const name of ["a", "b", "c", "d"]) await own.createQueue(name);
  for (const [name, queue] of Object.entries(targets))
    await own.setQueueAttributes(name, { deadLetter: { queue, maximumReceives: 1 } });
  expect(await prune("--yes")).toMatchObject({ code: 0, err: "" });
  expect((await names()).filter((name) => /^[a-d]\b/.test(name))).toEqual([]);
});

test("prune counts the waiting copies of a queue, and fails while their topic is unavailable", async () => {
  const { prune, own, spy } = await setUpPrune({}, "queues: {}");
  await own.topic("news").publishBatch(["a", "b", "c"]);
  expect((await prune("--dry-run")).out).toContain(
    "queue kept\n  it holds 3 messages (1 available, 2 waiting in a topic)",
  );
  spy.stubs.describeTopic = async (name) => ({
    ...(await own.describeTopic(name)),
    counts: undefined,
  });
  expect(await prune("--yes")).toMatchObject({ code: 4, out: "" });
});

test("prune refuses to delete the dead-letter queue that a declared queue still uses", async () => {
  const { prune, own } = await setUpPrune();
  await own.setQueueAttributes("kept", { deadLetter: { queue: "old", maximumReceives: 1 } });
  expect(await prune("--yes", "--discard")).toMatchObject({
    code: 2,
    err: expect.stringContaining("after:1: queues.kept still uses the dead-letter queue old"),
  });
});

test("--discard does not cover a queue that the plan showed as empty", async () => {
  const { prune, names, own, spy } = await setUpPrune();
  spy.beforeCall = (method) => method === "deleteSchedule" && own.queue("old").send("late");
  expect((await prune("--yes", "--discard")).code).toBe(5);
  expect(await names()).toContain("old");
});

test("the plan shows the workers of an empty queue", async () => {
  const { prune, own } = await setUpPrune();
  own.queue("old").work(() => undefined);
  await expect
    .poll(async () => (await prune("--dry-run")).out)
    .toContain("  it has 1 active worker\n");
});

test("prune keeps a queue that the key does not manage, and everything that this queue uses", async () => {
  const { prune, own, spy, names } = await setUpPrune({}, "queues: {}");
  await own.setQueueAttributes("kept", { deadLetter: { queue: "old", maximumReceives: 1 } });
  await own.createQueue("gone");
  await own.topic("news").subscribe("gone");
  await own.deleteQueue("gone");
  spy.stubs.listQueues = (options) => own.listQueues({ prefix: options?.manageable ? "old" : "" });
  const { out, err } = await prune("--yes");
  expect(out.match(/^deleted .*/gm)).toEqual([
    "deleted subscription of queue gone to topic news",
    "deleted topic unused",
  ]);
  expect(err).toContain("topic news is not deleted, because queue kept uses it");
  expect(await names()).toEqual(NAMES);
});

test.each(["", "queues:\n", "topics:\n", "queues:\ntopics: { news }"])(
  "prune rejects %j, which may be the output of a generator that has failed",
  async (text) => {
    const { prune, names } = await setUpPrune({}, text);
    expect((await prune("--yes")).code).toBe(2);
    expect(await names()).toEqual(NAMES);
  },
);
