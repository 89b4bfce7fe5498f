/** Tests the `kqueuey queue` commands that create, list, show, change, pause and delete queues. */
import { expect, test } from "vitest";
import { setUp } from "../../testing/command-line.ts";

test("queue create sets attributes and tags, and is idempotent", async () => {
  const t = setUp();
  const client = await t.client("d");
  const line =
    "queue create q --visibility-timeout 5m --delay 500ms --retention 14d --maximum-message-size 256KiB " +
    "--receive-wait 20s --dead-letter-queue d --attempts 5 --tag team=a --tag x=y=z";
  const words = line.split(" ");
  expect(await t.run(...words)).toEqual({ code: 0, out: "created queue q\n", err: "" });
  const { attributes, tags } = await client.describeQueue("q");
  expect(attributes).toEqual({
    visibilityTimeoutMs: 300_000,
    delayMs: 500,
    retentionMs: 1_209_600_000,
    maximumMessageBytes: 262_144,
    receiveWaitMs: 20_000,
    deadLetter: { queue: "d", maximumReceives: 5 },
  });
  expect(tags).toEqual({ team: "a", x: "y=z" });
  expect(t.spy.methods).toEqual(["createQueue"]);
  expect((await t.run(...words, "--json")).out).toBe('{\n  "queue": "q",\n  "created": false\n}\n');
  expect(await t.run("queue", "create", "r", "--dead-letter-queue", "d")).toMatchObject({
    code: 2,
    err: "kqueuey: --dead-letter-queue requires a number of --attempts\n",
  });
});

test("queue create accepts --fairness-in-flight-min and --fairness-in-flight-percent together, and rejects one without the other", async () => {
  const t = setUp();
  await t.run(
    "queue",
    "create",
    "q",
    "--fairness-in-flight-min",
    "50",
    "--fairness-in-flight-percent",
    "20",
  );
  const fairness = { inFlightMin: 50, inFlightPercent: 20 };
  expect(t.spy.calls).toEqual([["createQueue", "q", { attributes: { fairness }, tags: {} }]]);
  expect((await (await t.client()).describeQueue("q")).attributes.fairness).toEqual(fairness);
  expect(await t.run("queue", "create", "r", "--fairness-in-flight-percent", "20")).toMatchObject({
    code: 2,
    err: "kqueuey: --fairness-in-flight-min and --fairness-in-flight-percent must be given together\n",
  });
});

test("queue create --fifo creates a FIFO queue, and the deduplication options require it", async () => {
  const t = setUp();
  for (const line of [
    "queue create q.fifo --fifo --deduplication-scope messageGroup",
    "queue create r.fifo --fifo --content-based-deduplication",
  ]) {
    expect((await t.run(...line.split(" "))).code).toBe(0);
  }
  const client = await t.client();
  const queues = await Promise.all(["q.fifo", "r.fifo"].map((name) => client.describeQueue(name)));
  expect(queues.map(({ attributes }) => attributes.fifo)).toEqual([
    { deduplicationScope: "messageGroup", contentBasedDeduplication: false },
    { deduplicationScope: "queue", contentBasedDeduplication: true },
  ]);
  expect(await t.run("queue", "create", "s", "--content-based-deduplication")).toMatchObject({
    code: 2,
    err: "kqueuey: the deduplication options require --fifo\n",
  });
});

test("queue list follows pages and shows each queue's message counts", async () => {
  const t = setUp();
  expect((await t.run("queue", "list")).out).toBe("no queues\n");
  const client = await t.client("a", "b", "c");
  t.spy.stubs.listQueues = (options) => client.listQueues({ ...options, limit: 2 });
  await client.queue("b").sendBatch(Array.from({ length: 1_400 }, () => "x"));
  await client.queue("b").receive({ maxMessages: 2 });
  expect((await t.run("queue", "list")).out).toBe(
    [
      "QUEUE  AVAILABLE  IN FLIGHT  DELAYED  DEAD LETTERS",
      "a              0          0        0             0",
      "b          1,398          2        0             0",
      "c              0          0        0             0",
      "",
    ].join("\n"),
  );
  expect((await t.run("queue", "list", "--names")).out).toBe("a\nb\nc\n");
  const listed = JSON.parse((await t.run("queue", "list", "--json", "--prefix", "b")).out);
  expect(listed).toMatchObject([
    { name: "b", available: 1_398 },
    { name: "b.dead", attributes: { deadLetter: null } },
  ]);
});

test("queue show prints counts, attributes, tags and the creation time", async () => {
  const t = setUp({}, { now: new Date(1_700_000_000_000) });
  const client = await t.client();
  await client.createQueue("q", { tags: { team: "a" } });
  await client.queue("q").sendBatch(["a", "b", "c"].map((body) => ({ body, delayMs: 60_000 })));
  const { out } = await t.run("queue", "show", "q");
  expect(out).toContain("delayed               3\n");
  expect(out).toContain("visibility timeout    30s\n");
  expect(out).toContain("retention             off\n");
  expect(out).toContain("maximum message size  1MiB\n");
  expect(out).toContain("attempts              25\n");
  expect(out).toContain("tags                  team=a\n");
  expect(out).toContain("created               2023-11-14T22:13:20.000Z\n");
});

test("queue set changes several queues, but none unless all of them exist", async () => {
  const t = setUp();
  const client = await t.client("a", "b");
  const stray = await t.run("queue", "set", "a", "--dead-letter-expired", "false", "--delay", "5s");
  expect(stray).toMatchObject({ out: "", err: expect.stringContaining("QUEUE_NOT_FOUND") });
  expect((await client.describeQueue("a")).attributes.delayMs).toBe(0);
  const both = await t.run("queue", "set", "a", "b", "--delay", "5s");
  expect(both.out).toBe("changed queue a\nchanged queue b\n");
});

test("queue set changes only the given attributes; purge empties a queue and delete removes it", async () => {
  const t = setUp();
  const client = await t.client("d");
  const deadLetter = { queue: "d", maximumReceives: 1 };
  await client.createQueue("q", { attributes: { deadLetter } });
  await client.queue("q").send("a");
  expect((await t.run("queue", "set", "q", "--delay", "5s")).out).toBe("changed queue q\n");
  await t.run("queue", "set", "q", "--remove-dead-letter");
  expect((await t.run("queue", "purge", "q")).out).toBe("purged queue q\n");
  expect(await client.describeQueue("q")).toMatchObject({
    available: 0,
    attributes: { delayMs: 5_000, deadLetter: undefined },
  });
  expect((await t.run("queue", "delete", "q")).out).toBe("deleted queue q\n");
  expect((await client.listQueues()).queues).toEqual(["d", "d.dead"]);
  expect(t.spy.calls.filter(([method]) => method !== "describeQueue")).toEqual([
    ["setQueueAttributes", "q", { delayMs: 5_000 }],
    ["setQueueAttributes", "q", { deadLetter: null }],
    ["purgeQueue", "q"],
    ["deleteQueue", "q"],
  ]);
  expect(await t.run("queue", "set", "q")).toMatchObject({
    code: 2,
    err: "kqueuey: nothing to change: give an attribute, such as --visibility-timeout 2m\n",
  });
});

test("queue pause and resume report whether they changed anything", async () => {
  const t = setUp();
  await t.client("q");
  expect((await t.run("queue", "pause", "q")).out).toContain("paused queue q; ");
  expect((await t.run("queue", "pause", "q")).out).toContain("was already paused");
  expect((await t.run("queue", "resume", "q")).out).toBe("resumed queue q\n");
  expect((await t.run("queue", "resume", "q")).out).toBe("queue q was not paused\n");
});
