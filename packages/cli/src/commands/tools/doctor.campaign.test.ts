/** Tests the output and exit codes of `kqueuey doctor`. */

import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:https";
import { KQueueyError, NODE_CONDITIONS, NODE_HEADER } from "@kqueuey/contract";
import { expect, onTestFinished, test } from "vitest";
import { setUp } from "../../testing/command-line.ts";
import { judgedAs, startHttpNode } from "../../testing/http-node.ts";

// The stubbed nodes have no client URL, so doctor runs only its cluster-wide checks.
test("doctor exits according to its most severe finding and suggests a fix for each problem", async () => {
  const t = setUp();
  t.spy.stubStatus([{}]);
  expect(await t.run("doctor")).toMatchObject({
    code: 0,
    out: "OK    cluster  node 1 is the leader\n\nthe checks that ran have passed\n",
  });

  t.spy.stubStatus([{}], { pausedQueues: ["orders"] });
  const paused = await t.run("doctor");
  expect(paused.code).toBe(0);
  expect(paused.out).toMatch(/^NOTE +cluster +paused queues/m);
  expect(paused.out).toContain("next: kqueuey queue resume orders\n");

  t.spy.stubStatus([{}, { healthy: false }], { leader: undefined, pausedQueues: ["orders"] });
  const down = await t.run("doctor");
  expect(down.code).toBe(4);
  expect(down.out).toMatch(/^FAIL +cluster +no leader: writes are rejected\n/);
  expect(down.out).toContain("node 2 is unreachable\n");
  expect(down.out).toMatch(/\n2 problems found\n$/);
});

test("doctor --json prints the overall severity and that of each finding", async () => {
  const t = setUp();
  t.spy.stubStatus([{}, { healthy: false }], { pausedQueues: ["orders"] });
  expect(JSON.parse((await t.run("doctor", "--json")).out)).toMatchObject({
    severity: "critical",
    findings: [
      { severity: "ok", where: "cluster" },
      { severity: "critical" },
      { severity: "ok", next: "kqueuey queue resume orders" },
    ],
  });
});

test("doctor shows when a node's certificates expire", async () => {
  const { url, close } = await startHttpNode(judgedAs());
  onTestFinished(close);
  const t = setUp();
  t.spy.stubStatus([{ clientUrl: url, certificateEndsAtMs: Date.UTC(2099, 0, 2) }]);
  expect((await t.run("doctor", "--all")).out).toMatch(
    /^OK +node 1 +its cert.* valid until 2099-01-02/m,
  );
});

test("doctor counts a shared condition once, but --json lists it for each node", async () => {
  const { url, close } = await startHttpNode(judgedAs());
  onTestFinished(close);
  const t = setUp();
  const node = { clientUrl: url, conditions: ["disk.full"] };
  t.spy.stubStatus([node, node]);
  expect((await t.run("doctor")).out).toMatch(
    /^FAIL +cluster +each of nodes 1 and 2 has a full disk/,
  );
  const { findings } = JSON.parse((await t.run("doctor", "--json")).out);
  for (const where of ["node 1", "node 2"])
    expect(findings).toContainEqual(expect.objectContaining({ where, severity: "critical" }));
});

test("doctor reports a node's condition with the severity and advice from NODE_CONDITIONS", async () => {
  const { url, close } = await startHttpNode(judgedAs());
  onTestFinished(close);
  const t = setUp();
  t.spy.stubStatus([{ clientUrl: url, conditions: ["disk.full"] }]);
  const { code, out } = await t.run("doctor");
  expect(code).toBe(4);
  expect(out).toMatch(/^FAIL +node 1 +has a full disk\n +next: free disk space/);
});

test("doctor counts the checks that have passed and keeps its notes, and --all lists everything", async () => {
  const { url, close } = await startHttpNode(judgedAs());
  onTestFinished(close);
  const t = setUp();
  t.spy.stubStatus([{ clientUrl: url }], { pausedQueues: ["mail"] });
  const [folded, all] = [await t.run("doctor"), await t.run("doctor", "--all")];
  const passed = all.out.match(/^OK /gm)?.length;
  expect(folded.out.match(/^OK .*/gm)).toEqual([
    expect.stringContaining(`${passed} checks passed`),
  ]);
  expect(folded.out).toMatch(/^NOTE +cluster +paused queues deliver no messages: mail$/m);
  expect(folded.code).toBe(all.code);
  const { findings } = JSON.parse((await t.run("doctor", "--json")).out);
  expect(findings).toContainEqual(expect.objectContaining({ what: "node 1 is the leader" }));
});

test("doctor warns about dead letters and a blocked group, and notes a queue without consumers", async () => {
  const t = setUp();
  t.spy.stubStatus([{}]);
  const client = await t.client("orders-dead", "mail.fifo", "reports");
  const deadLetter = { queue: "orders-dead", maximumReceives: 1 };
  await client.createQueue("orders", { attributes: { deadLetter } });
  await client.queue("orders").sendBatch(["a", "b"]);
  await client.queue("orders").receive({ maxMessages: 2, visibilityTimeoutMs: 1_000 });
  await (await t.cluster()).advance(2_000);
  await client.queue("orders").receive({ waitMs: 0 });
  await client.queue("reports").send("a");
  const mail = client.queue("mail.fifo");
  for (const id of ["a", "b"]) await mail.send({ body: id, groupId: "ada", key: id });
  await mail.receive({ maxMessages: 1, visibilityTimeoutMs: 600_000 });
  expect((await t.run("doctor")).code).toBe(0);

  await (await t.cluster()).advance(70_000);
  const { code, out } = await t.run("doctor");
  expect(out).toMatch(/^WARN +queues +mail.fifo may have a blocked message group: 1 available/m);
  expect(out).toMatch(/^WARN +queues +orders-dead holds 2 dead letters$/m);
  expect(out).toMatch(/^NOTE +queues +reports: no worker is receiving \(1 waiting/m);
  expect(out).toContain("kqueuey dlq list --store orders-dead\n");
  expect(code).toBe(5);
});

test("doctor lists five queues for each kind of evidence, also in JSON, and claims only its checks", async () => {
  const t = setUp();
  t.spy.stubStatus([{}]);
  const idle = ["q1", "q2", "q3", "q4", "q5", "q6"];
  const client = await t.client("mail", "empty", ...idle);
  await client.queue("mail").send("a");
  const options = { retryDelayMs: () => 10_000, onError: () => undefined };
  client.queue("mail").work(() => Promise.reject(new Error("refused")), options);
  await (await t.cluster()).advance("2m");
  for (const [at, name] of idle.entries()) {
    await client.queue(name).sendBatch(Array.from({ length: at + 1 }, () => "a"));
    await (await t.cluster()).advance(1_500);
  }
  // The default of 25 attempts will end the failing job, so it is evidence but no finding.
  const { code, out } = await t.run("doctor");
  expect(code).toBe(0);
  expect(out).toMatch(/leader\n\nmost failures:\n {2}mail {2}1\d of 1\d attempts failed in 15 min/);
  expect(out).toMatch(/\noldest backlog:\n {2}q1 {2}1 available, 0 in flight, the oldest is/);
  expect(out).toMatch(/\nno worker:\n( {2}q.*\n){5}\nthe checks that ran have passed\n$/);
  const named = (...names: string[]) => names.map((name) => ({ name }));
  expect(JSON.parse((await t.run("doctor", "--json")).out).queues).toMatchObject({
    failures: named("mail"),
    oldest: named("q1", "q2", "q3", "q4", "q5"),
    withoutWorkers: named("q6", "q5", "q4", "q3", "q2"),
  });
});

test("doctor reports what a retention has deleted for 15 minutes, also in an empty queue", async () => {
  const t = setUp();
  t.spy.stubStatus([{}]);
  const client = await t.client();
  await client.createQueue("exports", { attributes: { retentionMs: 60_000 } });
  await client.queue("exports").sendBatch(["a", "b"]);
  await (await t.cluster()).advance("15m");
  expect((await t.run("doctor")).out).toMatch(
    /exports: the retention period deletes.*\(2 deleted.*\n1 queue needs attention\n$/s,
  );
  await (await t.cluster()).advance("2m");
  expect((await t.run("doctor")).out).not.toContain("exports");
});

test("the retention of a named dead-letter queue needs no attention, even once that queue is empty", async () => {
  const t = setUp();
  t.spy.stubStatus([{}]);
  const client = await t.client();
  await client.createQueue("failed", { attributes: { retentionMs: 60_000 } });
  await t.run("queue", "create", "mail", "--dead-letter-queue", "failed", "--attempts", "1");
  await client.queue("mail").send("a");
  await client.queue("mail").receive({ visibilityTimeoutMs: 1_000 });
  await (await t.cluster()).advance("2m");
  const { queues } = await client.listQueueStats();
  expect(queues.find(({ name }) => name === "failed")?.expired).toBe(1);
  expect((await t.run("doctor")).out).not.toContain("retention period deletes");
  expect((await t.run("queue", "show", "failed")).out).not.toContain("retention period deletes");
});

test("doctor shows the last error of a job that keeps failing without a limit on attempts", async () => {
  const t = setUp();
  t.spy.stubStatus([{}]);
  const client = await t.client();
  await client.createQueue("mail", { attributes: { attempts: 0 } });
  await client.queue("mail").send("a");
  const options = { retryDelayMs: () => 10_000, onError: () => undefined };
  client.queue("mail").work(() => Promise.reject(new Error("refused")), options);
  await (await t.cluster()).advance("5m");
  expect((await t.run("doctor")).out).toMatch(/has had \d+ attempts: Error: refused/);
});

test.each([
  ["a rate limit", { limit: { rate: { count: 1, perMs: 3_600_000 } } }],
  ["a rate limit per group", { groupLimit: { rate: { count: 1, perMs: 3_600_000 } } }],
])("doctor does not report a FIFO queue that waits for %s as a problem", async (_, attributes) => {
  const t = setUp();
  t.spy.stubStatus([{}]);
  const client = await t.client();
  await client.createQueue("mail.fifo", { attributes });
  const mail = client.queue("mail.fifo");
  for (const id of ["a", "b"]) await mail.send({ body: id, groupId: "ada", key: id });
  mail.work(() => undefined);
  await (await t.cluster()).advance("5m");
  expect((await client.describeQueue("mail.fifo")).available).toBe(1);
  const { code, out } = await t.run("doctor");
  expect([code, out]).toEqual([
    0,
    expect.stringMatching(/^NOTE +queues +mail.fifo: the queue is held back by/m),
  ]);
});

test.each([
  ["KmsMasterKeyId", /^WARN +queues +KmsMasterKeyId has no effect.* in orders$/m, 5],
  ["KmsMasterKeyId", /^WARN +topics +KmsMasterKeyId has no effect.* in news$/m, 5],
  ["SqsManagedSseEnabled", /^NOTE +queues +SqsManagedSseEnabled has no effect/m, 0],
  ["Policy", /leader\n\nthe checks that ran have passed/, 0],
])("for the attribute %s, doctor prints %s", async (attribute, line, code) => {
  const t = setUp();
  t.spy.stubStatus([{}]);
  const client = await t.client("orders");
  await client.topic("news").subscribe("orders");
  const awsAttributes = [attribute];
  t.spy.stubs.describeQueue = async (name) => ({
    ...(await client.describeQueue(name)),
    awsAttributes,
  });
  t.spy.stubs.describeTopic = async (name) => ({
    ...(await client.describeTopic(name)),
    awsAttributes,
  });
  expect(await t.run("doctor")).toMatchObject({ code, out: expect.stringMatching(line) });
});

test("doctor notes that it has not checked every queue for encryption attributes", async () => {
  const t = setUp();
  t.spy.stubStatus([{}]);
  await t.client("a");
  t.spy.stubs.listQueues = async () => ({ queues: ["a"], nextAfter: "a" });
  expect((await t.run("doctor")).out).toMatch(/^NOTE +queues +only 1 of the queues/m);
});

test.each([
  ["UNSUPPORTED", "a node of release 2.0.0 cannot judge it"],
  ["UNAVAILABLE", "refused"],
] as const)(
  "after %s, the commands say that the health of queues is unknown",
  async (code, why) => {
    const t = setUp();
    t.spy.stubStatus([{}]);
    await t.client("mail");
    t.spy.beforeCall = (_, method) => {
      if (method === "getQueueHealth") throw new KQueueyError(code, "refused");
    };
    const out = expect.stringContaining(`the health of the queues is unknown: ${why}\n`);
    for (const command of ["doctor", "top", "queue show mail"])
      expect(await t.run(...command.split(" "))).toMatchObject({ code: 0, out });
    expect(JSON.parse((await t.run("doctor", "--json")).out).queues).toBeNull();
  },
);

test("doctor and top list 50 diagnoses, starting with the queues that have workers, and count the rest", async () => {
  const t = setUp();
  t.spy.stubStatus([{}]);
  const names = Array.from({ length: 53 }, (_, at) => `q${at}`);
  const client = await t.client(...names);
  for (const name of names) await client.queue(name).sendBatch(["a", "b"]);
  await client.queue("q52").receive({ maxMessages: 1, visibilityTimeoutMs: 600_000 });
  await (await t.cluster()).advance("2m");
  const out = expect.stringMatching(/^[^\n]*q52: nothing finishes.*have a diagnosis: 3\n/s);
  for (const command of ["doctor", "top"])
    expect(await t.run(command)).toMatchObject({ code: 0, out });
  expect((await t.run("doctor")).out).toMatch(/\n53 queues need attention\n$/);
});

test("110 queues with older messages do not hide a full queue from doctor or top", async () => {
  const t = setUp();
  t.spy.stubStatus([{}]);
  const names = Array.from({ length: 110 }, (_, at) => `q${at}`);
  const client = await t.client(...names);
  for (const name of names) await client.queue(name).send("a");
  await client.createQueue("zz", { attributes: { maxMessages: 1 } });
  await client.queue("zz").send({ data: "a", delayMs: 600_000 });
  for (const command of ["doctor", "top"])
    expect((await t.run(command)).out).toContain("zz: the queue is full");
});

test.each([
  [{ attempts: 1 }, "orders has"],
  [{ deadLetter: { queue: "failed", maximumReceives: 1 } }, "failed holds"],
])(
  "with %o, dead letters are a note at first, and a warning after a minute",
  async (attributes, who) => {
    const t = setUp();
    t.spy.stubStatus([{}]);
    const client = await t.client("failed");
    await client.createQueue("orders", { attributes });
    await client.queue("orders").send("a");
    client
      .queue("orders")
      .work(() => Promise.reject(new Error("bad")), { onError: () => undefined });
    for (const [label, exitCode] of [
      ["NOTE", 0],
      ["WARN", 5],
    ]) {
      await (await t.cluster()).advance(50_000);
      const { code, out } = await t.run("doctor");
      expect(out.match(/^.*dead letter.*/gm)).toEqual([`${label}  queues   ${who} 1 dead letter`]);
      expect(code).toBe(exitCode);
    }
  },
);

test("doctor notes that the key needs inspect if it has no right on any queue", async () => {
  const t = setUp();
  t.spy.stubStatus([{}]);
  const note = /^NOTE +queues .*cannot see them\n.*inspect right/m;
  expect((await t.run("doctor")).out).not.toMatch(note);
  t.spy.stubStatus([{}], { seesNoQueues: true });
  expect(await t.run("doctor")).toMatchObject({ code: 0, out: expect.stringMatching(note) });
  await t.client("orders");
  expect((await t.run("doctor")).out).not.toMatch(note);
});

test("doctor counts a node that is down once", async () => {
  const { url, close } = await startHttpNode((request) => void request.socket.destroy());
  onTestFinished(close);
  const t = setUp();
  t.spy.stubStatus([{}, { healthy: false, clientUrl: url }]);
  expect((await t.run("doctor", "--endpoint", url)).out).toMatch(/\n1 problem found\n$/);
});

test("NODE_CONDITIONS has exactly the conditions that the specification lists", () => {
  const path = new URL("../../../../../docs/specification/diagnoses.md", import.meta.url);
  const section =
    readFileSync(path, "utf8")
      .split(/\n## .*conditions\n/i)[1]
      ?.split("\n## ")[0] ?? "";
  const names = [...section.matchAll(/^\| `([a-z.]+)` \|/gm)].map(([, name]) => name);
  expect(names.sort()).toEqual(Object.keys(NODE_CONDITIONS).sort());
});

test("doctor reports an expired certificate as one critical problem", async () => {
  const { url, close } = await startHttpNode(judgedAs());
  onTestFinished(close);
  const t = setUp();
  t.spy.stubStatus([{ clientUrl: url, conditions: ["certificate.ends", "certificate.expired"] }]);
  const { out } = await t.run("doctor");
  expect(out.match(/^\w.*certificate.*/gm)).toEqual([expect.stringMatching(/^FAIL .*expired/)]);
});

test("a node's certificate error is a warning, or a note if the endpoint is a proxy", async () => {
  const [cert, key] = ["node.crt", "node.key"].map((name) =>
    readFileSync(new URL(`../../../../server/testdata/certificates/${name}`, import.meta.url)),
  );
  const server = createServer({ cert, key });
  onTestFinished(() => void server.close());
  await once(server.listen(0, "127.0.0.1"), "listening");
  const address = server.address();
  const untrusted = {
    clientUrl: `https://127.0.0.1:${typeof address === "object" ? address?.port : 0}`,
  };
  const { url, close } = await startHttpNode((request, response) =>
    judgedAs()(request, response.setHeader(NODE_HEADER, "1")),
  );
  onTestFinished(close);
  const t = setUp();
  t.spy.stubStatus([untrusted, { clientUrl: url }]);
  expect(await t.run("doctor", "-e", url)).toMatchObject({
    code: 5,
    out: expect.stringMatching(/^WARN +node 1 .*TLS error/m),
  });
  t.spy.stubStatus([untrusted]);
  expect(await t.run("doctor", "-e", url)).toMatchObject({
    code: 0,
    out: expect.stringMatching(/^NOTE +node 1 .*TLS error/m),
  });
});
