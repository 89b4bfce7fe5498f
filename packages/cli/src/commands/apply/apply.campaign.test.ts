/** Tests `kqueuey apply` against the real engine. */
import { readFileSync } from "node:fs";
import { KQueueyError } from "@kqueuey/contract";
import { expect, test } from "vitest";
import { type CommandLine, type CommandResult, setUp } from "../../testing/command-line.ts";

const FILE = `queues:
  orders:
    deadLetter: { queue: failed }
    attempts: 3
    limit: { rate: 10/s }
    schedules:
      nightly: { cron: "0 3 * * *", attributes: { kind: sales }, priority: normal }
  failed:
`;

function setUpApply(): CommandLine & {
  readonly apply: (text: string, ...flags: string[]) => Promise<CommandResult>;
} {
  let content = "";
  const line = setUp({ readFile: () => Buffer.from(content) });
  const apply = (text: string, ...flags: string[]): Promise<CommandResult> => {
    content = text;
    line.spy.calls.length = 0;
    return line.run("apply", "q.yaml", ...flags);
  };
  return { ...line, apply };
}

test("apply creates a dead-letter queue before its source, and a second run writes nothing", async () => {
  const { apply, spy } = setUpApply();
  expect(await apply(FILE)).toEqual({
    code: 0,
    err: "",
    out: `created queue failed
created queue orders
  dead-letter queue: failed after 3
  limit: 10/s, burst 1
created schedule nightly of queue orders
  timing: 0 3 * * * (UTC)
  missed runs: once
  overlap: allow
  body: nightly
  attribute kind: sales
3 created, 0 updated, 0 unchanged
`,
  });
  expect((await apply(FILE)).out).toBe("0 created, 0 updated, 3 unchanged\n");
  expect(new Set(spy.methods)).toEqual(new Set(["describeQueue", "listSchedules"]));
});

test("a dry run prints the changes that apply then makes, and makes none itself", async () => {
  const { apply } = setUpApply();
  await apply(FILE);
  const changed = FILE.replace("{ rate: 10/s }", "off\n    delay: 5s").replace("0 3", "0 4");
  expect((await apply(changed, "--dry-run")).out).toBe(`would update queue orders
  delay: 0s -> 5s
  limit: 10/s, burst 1 -> none
would update schedule nightly of queue orders
  timing: 0 3 * * * (UTC) -> 0 4 * * * (UTC)
dry run: 0 to create, 2 to update, 1 unchanged
`);
  const planned = JSON.parse((await apply(changed, "--dry-run", "--json")).out);
  expect(JSON.parse((await apply(changed, "--json")).out)).toEqual({ ...planned, dryRun: false });
  expect((await apply(changed)).out).toBe("0 created, 0 updated, 3 unchanged\n");
});

test("apply keeps the queues, schedules and attributes that the file leaves out, and the pause of a schedule", async () => {
  const { apply, client } = setUpApply();
  await apply(FILE);
  const own = await client();
  await own.queue("orders").pauseSchedule("nightly");
  await own.queue("orders").putSchedule("other", { everyMs: 60_000, message: "x" });
  const { code } = await apply(
    "queues:\n  orders:\n    delay: 1s\n    schedules: { nightly: { every: 1h } }",
  );
  expect(code).toBe(0);
  expect((await own.describeQueue("orders")).attributes).toMatchObject({
    delayMs: 1_000,
    deadLetter: { queue: "failed" },
    limit: { rate: { count: 10 } },
  });
  expect((await own.queue("orders").listSchedules()).schedules).toMatchObject([
    { name: "nightly", everyMs: 3_600_000, isPaused: true },
    { name: "other" },
  ]);
});

test.each([
  ["b: { delay: 5 }", "q.yaml:3: queues.b.delay must have a unit"],
  ["f.fifo: { fifo: { deduplicationScope: messageGroup } }", "q.yaml:3: queues.f.fifo exists with"],
  [
    "b: { schedules: { s: { cron: 0 9 * * *, timeZone: BST } } }",
    "q.yaml:3: queues.b.schedules.s is invalid: the time zone BST",
  ],
  ["split: { maxMessages: 5 }", "q.yaml:3: queues.split is partitioned"],
  ["capped: { partitions: 2 }", "q.yaml:3: queues.capped cannot be partitioned while"],
  [
    `capped: { schedules: { s: { every: 1h, body: ${"x".repeat(1_025)} } } }`,
    "q.yaml:3: queues.capped allows messages of 1024 bytes",
  ],
])("a problem in a later queue prevents every change (%#)", async (entry, expected) => {
  const { apply, client } = setUpApply();
  const own = await client("f.fifo");
  await own.createQueue("split", { attributes: { partitions: 2 } });
  await own.createQueue("capped", { attributes: { maxMessages: 5, maximumMessageBytes: 1_024 } });
  const { code, err } = await apply(`queues:\n  a:\n  ${entry}`);
  expect([code, err]).toEqual([2, expect.stringContaining(expected)]);
  expect((await own.listQueues()).queues).not.toContain("a");
});

test("a failure halfway names its line and shows what was already done", async () => {
  const { apply, spy } = setUpApply();
  spy.beforeCall = (method) => {
    if (method === "putSchedule") throw new KQueueyError("UNAVAILABLE", "no leader");
  };
  const { code, out, err } = await apply(FILE);
  expect(code).toBe(4);
  expect(out).toContain("created queue orders\n");
  expect(err).toContain("UNAVAILABLE: q.yaml:7: no leader");
});

test("the example of the guide can be applied, and is then unchanged", async () => {
  const guide = new URL("../../../../../docs/guides/declared-queues.md", import.meta.url);
  const [, example = ""] = /```yaml\n(.*?)```/s.exec(readFileSync(guide, "utf8")) ?? [];
  const { apply } = setUpApply();
  expect((await apply(example)).out).toContain("4 created, 0 updated, 0 unchanged");
  expect((await apply(example)).out).toBe("0 created, 0 updated, 4 unchanged\n");
});

test("attempts needs no second queue in the file, and a second run changes nothing", async () => {
  const { apply } = setUpApply();
  await apply(FILE);
  for (const [settings, policy] of [
    ["attempts: 4", "failed after 4"],
    ["attempts: 4, deadLetter: off", "failed after 4 -> none\n  attempts: none -> 4"],
    ["attempts: 5", "updated queue orders\n  attempts: 4 -> 5\n"],
    ["attempts: off", "none"],
  ]) {
    const file = `queues: { orders: { ${settings} } }`;
    expect((await apply(file)).out).toContain(policy);
    expect((await apply(file, "--json")).out).not.toContain(': "updated"');
  }
  expect((await apply("queues: { orders.dead: {} }")).err).toContain("created by the cluster");
});

test("apply warns of a renamed or removed schedule, and of an override that lifts a limit", async () => {
  const { apply } = setUpApply();
  await apply(FILE);
  expect((await apply(FILE.replace("nightly", "daily"), "--dry-run")).err).toContain(
    "keeps 1 schedule that is not in the file (nightly)",
  );
  expect((await apply("queues:\n  orders:", "--json")).out).toContain("keeps 1 schedule");
  await apply("queues:\n  q: { groupLimit: { inFlight: 2 } }");
  expect(
    (await apply("queues:\n  q: { groupOverrides: { a: { rate: 5/s }, b: off } }")).err,
  ).toContain("lift the inFlight of its group limit for a;");
});

test("apply asks before it shortens the retention of a queue that has messages", async () => {
  const readFile = (): Buffer => Buffer.from("queues:\n  first:\n  q: { retention: 1m }");
  const { run, client } = setUp({ readFile, isTyped: () => true, ask: async () => "n" });
  const own = await client("q");
  await own.queue("q").sendBatch(["a", "b"]);
  const err = expect.stringContaining("warning: queue q has 2 messages");
  expect(await run("apply", "q.yaml")).toEqual({ code: 130, out: "", err });
  expect((await own.listQueues()).queues).toEqual(["q", "q.dead"]);
  expect(await run("apply", "q.yaml", "--yes")).toMatchObject({ code: 0, err });
});

test("apply asks before it turns off a history that has records", async () => {
  const readFile = (): Buffer => Buffer.from("queues:\n  q: { history: off }");
  const { run, client } = setUp({ readFile, isTyped: () => true, ask: async () => "n" });
  const own = await client("q");
  await own.setQueueAttributes("q", { historyMs: 3_600_000 });
  await own.queue("q").send("a");
  await own.queue("q").tombstone(await own.queue("q").receive());
  const err = expect.stringContaining("Turning off the history of q deletes 1 record at once.");
  expect(await run("apply", "q.yaml")).toEqual({ code: 130, out: "", err });
  expect((await own.peekMessages("q", { state: "finished" })).messages).toHaveLength(1);
  expect(await run("apply", "q.yaml", "--yes")).toMatchObject({ code: 0, err });
});

test("apply removes the overrides that the file no longer lists", async () => {
  const { apply } = setUpApply();
  await apply("queues: { q: { groupOverrides: { a: off, b: off } } }");
  const shorter = "queues: { q: { groupOverrides: { a: off } } }";
  expect((await apply(shorter)).out).toContain("1 updated");
  expect((await apply(shorter, "--dry-run")).out).toContain("1 unchanged");
});

test("apply creates the topic of the guide, replaces a subscription and keeps undeclared ones", async () => {
  const guide = new URL("../../../../../docs/guides/declared-queues.md", import.meta.url);
  const [, example = ""] =
    /### Topics.*?```yaml\n(.*?)```/s.exec(readFileSync(guide, "utf8")) ?? [];
  const { apply, spy } = setUpApply();
  expect((await apply(example)).out).toContain(
    "created topic orders\ncreated subscription of queue billing to topic orders\n",
  );
  expect((await apply(example)).out).toBe("0 created, 0 updated, 5 unchanged\n");
  expect(new Set(spy.methods)).toEqual(new Set(["describeQueue", "describeTopic"]));

  const changed =
    "queues: { customs }\ntopics: { orders: { partitions: 2, subscriptions: { customs } } }";
  const { out, err } = await apply(changed, "--dry-run", "--json");
  expect(err).toContain("not in the file (billing)");
  expect(JSON.parse(out).results.slice(1)).toMatchObject([
    { topic: "orders", changes: [{ setting: "partitions", from: "1", to: "2" }] },
    {
      topic: "orders",
      subscription: "customs",
      changes: [{ setting: "filter on the body", to: null }],
    },
  ]);
  expect((await apply(changed)).out).toContain("0 created, 2 updated, 1 unchanged\n");
  expect((await apply(changed)).out).toBe("0 created, 0 updated, 3 unchanged\n");
  expect((await apply("topics: { orders }")).out).toBe("0 created, 0 updated, 1 unchanged\n");
});

test("apply changes nothing if a topic's deduplication scope cannot be changed", async () => {
  const { apply, spy } = setUpApply();
  await apply("topics: { t.fifo: { fifo: { deduplicationScope: messageGroup } } }");
  const { code, err } = await apply("queues: { q }\ntopics: { t.fifo: { fifo: {} } }");
  expect([code, err]).toEqual([2, expect.stringContaining("q.yaml:2: topics.t.fifo exists with")]);
  expect(spy.methods).not.toContain("ensureQueue");
});
