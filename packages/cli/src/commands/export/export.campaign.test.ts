/** Tests the text that `kqueuey export` prints, and what it names as left out. */
import { CreateQueueCommand, SQSClient } from "@aws-sdk/client-sqs";
import type { ClusterClient } from "@kqueuey/client";
import { expect, test } from "vitest";
import { setUp } from "../../testing/command-line.ts";

const FILE = `queues:
  billing:
    retry:
      initial: 1s
    attempts: 3
    schedules:
      nightly:
        cron: "0 3 * * *"
        body: '{"kind":"sales"}'
  emails:
    deadLetter:
      queue: failed
    limit:
      rate: 10/s
    attempts: 5
  failed:
  steps.fifo:
    attempts: 2
topics:
  orders:
    subscriptions:
      billing:
`;

test("export never shortens a retention that a node reports as its largest value", async () => {
  const { run } = setUp();
  await run("queue", "create", "old", "--retention", "4294967295ms");
  const { out, err } = await run("export");
  expect(out).toMatch(/\nqueues:\n {2}old:\n$/);
  expect(err).toContain("the retention of queue old, because it is at least 49.7 days");
});

test("export and apply keep whether a managed queue follows the retention of its owner", async () => {
  let file = "";
  const { run } = setUp({ readFile: () => Buffer.from(file) });
  for (const name of ["follows", "own"]) await run("queue", "create", name);
  await run("queue", "set", "follows", "own", "--retention", "4d");
  const confirm = async () => (await run("queue", "set", "own.dead", "--retention", "14d")).out;
  expect([await confirm(), await confirm()]).toEqual([
    "changed queue own.dead\n",
    "nothing changed: queue own.dead already has these attributes\n",
  ]);
  const { out, err } = await run("export");
  expect(err).toBe(
    "warning: this file leaves out the settings of the dead letters of queue own (retention)\n",
  );
  for (file of [out, out.replaceAll("retention: 4d", "retention: 30d")])
    await run("apply", "q.yaml");
  expect((await run("export")).err).toBe(err);
  const show = async (name: string) => (await run("queue", "show", name)).out;
  expect(await show("follows.dead")).toMatch(/retention +30d/i);
  expect(await show("own.dead")).toMatch(/retention +14d/i);
});

test("export prints a file without defaults or managed dead-letter queues", async () => {
  const { run } = setUp({ readFile: () => Buffer.from(FILE) });
  expect((await run("export")).out).toBe("queues: {}\n");
  await run("apply", "q.yaml");
  expect(await run("export")).toEqual({ code: 0, out: FILE, err: "" });
});

test("export names what the file cannot express, and applying the rest changes nothing", async () => {
  let file = "";
  const { run, client, cluster } = setUp({ readFile: () => Buffer.from(file) });
  const own = await client("b", "gone");
  const Attributes = { RedriveAllowPolicy: '{"redrivePermission":"allowAll"}' };
  await new SQSClient((await cluster()).sqs).send(
    new CreateQueueCommand({ QueueName: "a", Attributes, tags: { team: "x" } }),
  );
  await own.setQueueAttributes("a", { deadLetter: { queue: "b", maximumReceives: 1 } });
  await own.setQueueAttributes("b", { deadLetter: { queue: "a", maximumReceives: 1 } });
  await own.pauseQueue("b");
  await own.createQueue("c", { attributes: { attempts: 1 } });
  const messages = {
    binary: Uint8Array.of(0xff),
    large: "x".repeat(2_000),
    paused: "x",
    typed: { body: "x", attributes: { n: { type: "Number", value: "1" } } },
  };
  for (const [name, message] of Object.entries(messages))
    await own.queue("c").putSchedule(name, { everyMs: 60_000, message });
  await own.queue("c").pauseSchedule("paused");
  await own.setQueueAttributes("c", { maximumMessageBytes: 1_024 });
  await own.setQueueAttributes("c.dead", { retentionMs: 345_600_000 });
  await own.createTopic("t", { tags: { team: "x" } });
  await own.topic("t").subscribe("gone");
  await own.deleteQueue("gone");

  const omitted = [
    "the tags of queue a (team)",
    "the AWS attributes of queue a (RedriveAllowPolicy)",
    "the pause of queue b",
    "the dead-letter queue and the attempts of queue b, because the dead letters of queue a lead back to it",
    "schedule binary of queue c, because its body is not text",
    "schedule large of queue c, because queues.c.schedules.large has a message of 2000 bytes, which exceeds maximumMessageSize",
    "the pause of schedule paused of queue c",
    "schedule typed of queue c, because its attribute n is not of the type String",
    "the settings of the dead letters of queue c (retention)",
    "the tags of topic t (team)",
    "the subscription of queue gone to topic t, because queue gone is not in the file",
  ];
  const { out, err } = await run("export");
  expect(err).toBe(omitted.map((each) => `warning: this file leaves out ${each}\n`).join(""));
  expect(out).toContain(err.replaceAll("warning:", "#"));
  const json = (await run("export", "--json")).out;
  expect(JSON.parse(json)["x-omitted"]).toEqual(omitted);
  for (file of [out, json])
    expect((await run("apply", "q.yaml")).out).toBe("0 created, 0 updated, 5 unchanged\n");
});

const OMITTED_ENTRIES: Record<string, (own: ClusterClient) => Promise<unknown>> = {
  "schedule binary of queue q": (own) =>
    own.queue("q").putSchedule("binary", { everyMs: 60_000, message: Uint8Array.of(0xff) }),
  "schedule probe of queue q.dead": (own) =>
    own.queue("q.dead").putSchedule("probe", { everyMs: 60_000, message: "x" }),
  "subscription of queue q to topic t": (own) =>
    own.topic("t").subscribe("q", { deadLetterQueue: "q.dead" }),
  "subscription of queue q.dead to topic t": (own) => own.topic("t").subscribe("q.dead"),
};

/** Creates a queue, a topic and one entry that `export` leaves out. */
async function setUpOmission(create: (own: ClusterClient) => Promise<unknown>) {
  let file = "";
  const { run, client } = setUp({ readFile: () => Buffer.from(file) });
  const own = await client("q");
  await own.createTopic("t");
  await create(own);
  const prune = (text: string, ...flags: string[]) => {
    file = text;
    return run("apply", "q.yaml", "--prune", ...flags);
  };
  return { run, prune, exported: await run("export") };
}

test.each(Object.entries(OMITTED_ENTRIES))(
  "applying an export with --prune deletes the omitted %s only with --discard",
  async (subject, create) => {
    const { run, prune, exported } = await setUpOmission(create);
    expect(exported.err).toContain(`${subject}, because `);

    const plan = await prune(exported.out, "--dry-run");
    expect(plan.out).toContain(`would delete ${subject}\n  export leaves it out, because `);
    expect(plan.err).toContain("refused without --discard");
    const { results } = JSON.parse((await prune(exported.out, "--dry-run", "--json")).out);
    expect(results.at(-1).warnings).toEqual([expect.stringContaining("export leaves it out")]);

    const refused = await prune(exported.out, "--yes");
    expect(refused.code).toBe(5);
    expect(refused.err).toContain(`nothing was changed, because ${subject} would be deleted`);
    expect(await run("export")).toEqual(exported);

    expect((await prune(exported.out, "--yes", "--discard")).out).toContain(`deleted ${subject}`);
    expect((await run("export")).err).toBe("");
  },
);

test.each(Object.entries(OMITTED_ENTRIES))(
  "--prune deletes the omitted %s together with its queue",
  async (_subject, create) => {
    const { run, prune } = await setUpOmission(create);
    expect(await prune("queues: {}\ntopics: { t }", "--yes")).toMatchObject({ code: 0, err: "" });
    expect(await run("export")).toMatchObject({ out: "queues: {}\ntopics:\n  t:\n", err: "" });
  },
);
