/** Tests what a key for support staff can read, when its access ends, and what the audit log records. */
import { afterEach, beforeEach, expect, test } from "vitest";
import { changesOf } from "../../src/auth/audit/audited-changes.ts";
import { context } from "../partition-bench.ts";
import { AccessFixture } from "./access-checks.ts";
import { type ApiCall, connect, sns, sqsJson, stream } from "./api-calls.ts";

const queue = "q";
const QueueUrl = queue;
const TopicArn = "arn:aws:sns:us-east-1:000000000000:q";

let fixture: AccessFixture;
beforeEach(async () => {
  fixture = await AccessFixture.open();
});
afterEach(() => fixture[Symbol.asyncDispose]());

async function sendAs(principal: string, to = queue): Promise<string> {
  const message = { body: Buffer.from("private"), attributes: [] };
  const [result] = await fixture.node.broker.send({ ...context(), principal }, to, [message]);
  return result?.ok === true ? result.messageId : "";
}

/** Returns the audit records of a call. The log output must never contain a body or a search term. */
async function recordsOf(id: string, call: ApiCall): Promise<Record<string, unknown>[]> {
  const { lines } = fixture.node;
  const before = lines.length;
  expect(await fixture.callAs(call, id)).toBe("allowed");
  expect(lines.join("")).not.toContain("private");
  return lines
    .slice(before)
    .filter((line) => line.includes('"audit.'))
    .map((line) => JSON.parse(line));
}

test("the right inspect covers a queue and its dead letters until a policy denies ReceiveMessage", async () => {
  await fixture.call("CreateQueue", "owner", {
    queue: "jobs",
    attributes: { jobs: { attempts: 1 } },
  });
  await fixture.makeKey("support", ["inspect:jobs"]);
  await sendAs("owner", "jobs");
  await sendAs("owner");
  const find = async () =>
    (await fixture.call("FindMessages", "support", { text: "private" }))["matches"];
  const peek = connect("peekMessages", { queue: "jobs.dead" });
  expect(await find()).toMatchObject([{ queue: "jobs" }]);
  expect(await fixture.callAs(peek, "support")).toBe("allowed");
  expect(await fixture.callAs(connect("describeQueue", { queue: "jobs" }), "support")).toBe(
    "allowed",
  );
  const Statement = { Effect: "Deny", Principal: "*", Action: "sqs:ReceiveMessage" };
  const Attributes = { Policy: JSON.stringify({ Statement }) };
  await fixture.callAs(sqsJson("SetQueueAttributes", { QueueUrl: "jobs", Attributes }), "owner");
  expect((await find()) ?? []).toEqual([]);
  expect(await fixture.callAs(peek, "support")).toBe("denied");
});

test.each([
  ["Connect", connect("receive", { queue, waitMs: 20_000 })],
  ["the stream", stream("receive", { queue, waitMs: 20_000 })],
  ["SQS", sqsJson("ReceiveMessage", { QueueUrl, WaitTimeSeconds: 20 })],
])("a long poll through %s gets no message after its key has expired", async (_api, receive) => {
  const { keys, url, cluster, clock } = fixture.node;
  const key = await keys.createExpiring(
    "brief",
    { allow: ["receive"], createdBy: "test" },
    300_000,
  );
  const poll = receive(url, key);
  await expect.poll(() => cluster.node.waiting).toBe(1);
  clock.aheadMs = 300_000;
  await sendAs("owner");
  expect(await poll).toBe("unauthenticated");
});

test("a search is audited for each queue that it names, without its term", async () => {
  const find = connect("findMessages", { text: "private", queues: [queue, "source"] });
  expect(await recordsOf("owner", find)).toMatchObject([{ on: queue }, { on: "source" }]);
  expect(await recordsOf("owner", find)).toEqual([]);
});

test.each([
  ["may_send", "may_send", []],
  ["owner", "owner", []],
  [
    "may_receive",
    "may_send",
    [{ who: "may_receive", what: "cancelMessage", on: queue, answer: "done" }],
  ],
])("when %s cancels a message of %s, the audit records are %j", async (id, sender, expected) => {
  const cancel = connect("cancelMessage", { queue, messageId: await sendAs(sender) });
  expect(await recordsOf(id, cancel)).toMatchObject(expected);
});

test.each([
  [
    "native attributes",
    connect("setQueueAttributes", {
      queue,
      attributes: { delayMs: 5, jobs: { limit: { inFlight: 2 } } },
    }),
    { delayMs: 5, limit: { inFlight: 2 } },
  ],
  [
    "SQS attributes",
    sqsJson("SetQueueAttributes", {
      QueueUrl: "source",
      Attributes: { VisibilityTimeout: "40", RedrivePolicy: "" },
    }),
    { visibilityTimeoutMs: 40_000, deadLetter: null },
  ],
  ["tags", sqsJson("TagQueue", { QueueUrl, Tags: { team: "shop" } }), { "tags.team": "shop" }],
  ["a resumed queue", connect("resumeQueue", { queue }), { paused: false }],
  [
    "a schedule",
    connect("putSchedule", {
      queue,
      name: "s",
      definition: { everyMs: 60_000, message: { text: "private" } },
    }),
    { everyMs: 60_000 },
  ],
  [
    "SNS attributes",
    sns("SetTopicAttributes", { TopicArn, AttributeName: "DisplayName", AttributeValue: "x" }),
    { DisplayName: "x" },
  ],
  [
    "an SNS subscription",
    sns("Subscribe", {
      TopicArn,
      Protocol: "sqs",
      Endpoint: TopicArn.replace("sns", "sqs"),
      "Attributes.entry.1.key": "RawMessageDelivery",
      "Attributes.entry.1.value": "true",
    }),
    { raw: true },
  ],
])("the audit record of %s has the new values", async (_what, call, expected) => {
  expect((await recordsOf("owner", call)).map(({ changes }) => changes)).toEqual([expected]);
});

test("the audit record of a change shortens long values and counts those that do not fit", () => {
  const longest = "x".repeat(4_000);
  const input = { extra: { a: `${longest}x`, b: longest, c: longest }, tags: { d: undefined } };
  expect(changesOf("setTopicAttributes", input)).toEqual({
    a: `${longest}…`,
    b: longest,
    "tags.d": null,
    omitted: 1,
  });
});

test.each([
  ["may_inspect", [{ who: "may_inspect", what: "getResult", on: queue, answer: "done" }]],
  ["may_receive", []],
  ["may_send", []],
])("when %s reads a result, the audit records are %j", async (id, expected) => {
  const read = connect("getResult", { queue, messageId: await sendAs("may_send") });
  expect(await recordsOf(id, read)).toMatchObject(expected);
});
