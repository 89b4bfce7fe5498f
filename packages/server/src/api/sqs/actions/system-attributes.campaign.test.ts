/** Tests the `kqueuey.*` system attributes: the deduplication key, fan-in, the fencing token and the last error. */
import { encodeUtf8, must } from "@kqueuey/base";
import { beforeEach, describe, expect, test } from "vitest";
import { ok, receive } from "../../../../test/sqs/conformance/behaviour.ts";
import { jobOptions } from "../../../../test/sqs/conformance/jobs.ts";
import { queryForm } from "../../../../test/sqs/query-form.ts";
import { SqsCaller, type SqsReply } from "../../../../test/sqs/sqs-caller.ts";
import { CallAborter } from "../../../broker/call-signal.ts";

type Input = Readonly<Record<string, unknown>>;

const OWNER = { principal: "test", signal: new CallAborter() };
const KEY = "kqueuey.deduplicationId";
const ALL = { AttributeNames: ["All"], MessageAttributeNames: ["All"] };

let sqs: SqsCaller;
beforeEach(async () => {
  sqs = new SqsCaller();
  await sqs.createQueue("q");
});

function keyed(MessageBody: string, deduplicationId: string, more: Input = {}): Input {
  return { MessageBody, MessageSystemAttributes: jobOptions({ deduplicationId }), ...more };
}

function batch(QueueUrl: string, entries: readonly Input[]): Input {
  return { QueueUrl, Entries: entries.map((entry, at) => ({ Id: `e${at}`, ...entry })) };
}

/** The values of a member or system attribute in a successful response of either protocol. */
function valuesOf({ status, text }: SqsReply, name: string): (string | undefined)[] {
  expect(status, text).toBe(200);
  const pattern = new RegExp(`"${name}":"(.*?)"|(?:<${name}>|>${name}</Name><Value>)(.*?)<`, "g");
  return [...text.matchAll(pattern)].map(([, json, xml]) => json ?? xml);
}

async function drain(queue: string): Promise<string[]> {
  const bodies = (await receive(sqs, queue)).map(({ Body }) => String(Body));
  return bodies.length === 0 ? [] : [...bodies, ...(await drain(queue))].sort();
}

/** Fails the next message of `q` as a native worker does, and returns that delivery's fencing token. */
async function failOnce(failure: string): Promise<number> {
  const delivery = await sqs.node.broker.receive(OWNER, "q", { maxMessages: 1 });
  const { receiptHandle, fencingToken } = must(delivery.messages[0], "a message is available");
  delivery.written();
  await sqs.node.broker.release(OWNER, "q", [{ receiptHandle, delayMs: 0, failure }]);
  return fencingToken;
}

describe.each<[string, (action: string, input: Input) => Promise<SqsReply>]>([
  ["JSON", (action, input) => sqs.call(action, input)],
  ["Query", (action, input) => sqs.query(queryForm(action, input))],
])("system attributes over the %s protocol", (_protocol, call) => {
  test("children in a FIFO queue need no deduplication id, and their parent outlasts the retention period", async () => {
    await sqs.createQueue("parents", { MessageRetentionPeriod: "60" });
    await sqs.createQueue("q.fifo", { FifoQueue: "true" });
    const MessageSystemAttributes = jobOptions({ children: "1" });
    const parent = {
      QueueUrl: "parents",
      MessageBody: "p",
      DelaySeconds: 0,
      MessageSystemAttributes,
    };
    const sent = await call("SendMessage", parent);
    // The digest of "kqueuey.children", the type "String" and the value "1", by the rules of Amazon SQS.
    expect(valuesOf(sent, "MD5OfMessageSystemAttributes")).toEqual([
      "471c7975290af032c24a58def67a1bfa",
    ]);
    const child = (place: string): Input => ({
      MessageBody: "child",
      MessageGroupId: "g",
      MessageSystemAttributes: jobOptions({ parent: `parents ${place}` }),
    });
    const place = `${valuesOf(sent, "MessageId")[0]} 0`;
    const entries = [child(place), child(place), child("no index")];
    const reply = await call("SendMessageBatch", batch("q.fifo", entries));
    expect(new Set(valuesOf(reply, "MessageId")).size).toBe(1);
    expect(valuesOf(reply, "Code")).toEqual(["InvalidParameterValue"]);
    sqs.clock.advance(120_000);
    const ReceiptHandle = await sqs.receiveHandle("q.fifo");
    await ok(sqs, "DeleteMessage", { QueueUrl: "q.fifo", ReceiptHandle });
    sqs.clock.advance(30_000);
    const received = await call("ReceiveMessage", {
      QueueUrl: "parents",
      AttributeNames: ["kqueuey.*"],
    });
    expect(valuesOf(received, "kqueuey.childrenDone")).toEqual(["1"]);
  });

  test.each([
    [{ children: "100001" }, "a whole number from 0 to 100000"],
    [{ children: "-1" }, "a whole number from 0 to 100000"],
    [{ children: "1", allowFailures: "yes" }, "true or false"],
    [{ parent: "q id" }, "separated by spaces"],
    [{ parent: "q id 0" }, "the id of a parent"],
  ])("the fan-in options %j are refused", async (options, text) => {
    const MessageSystemAttributes = jobOptions(options);
    const reply = await call("SendMessage", {
      QueueUrl: "q",
      MessageBody: "x",
      MessageSystemAttributes,
    });
    expect([reply.status, reply.text]).toEqual([400, expect.stringContaining(text)]);
  });

  test.each<[string, Record<string, string>, Input]>([
    ["standard", {}, {}],
    ["partitioned", { Partitions: "4" }, {}],
    ["ordered.fifo", { FifoQueue: "true" }, { MessageGroupId: "g" }],
  ])("a repeated key in the queue %s returns the first id", async (QueueUrl, attributes, more) => {
    await sqs.createQueue(QueueUrl, attributes);
    const sent = await call("SendMessage", { QueueUrl, ...keyed("a", "clé 1", more) });
    const entries = [keyed("b", "clé 1", more), keyed("c", "2", more), keyed("d", "2", more)];
    const withInvalidEntry = batch(QueueUrl, [...entries, keyed("e", "two\nlines", more)]);
    const ids = valuesOf(await call("SendMessageBatch", withInvalidEntry), "MessageId");
    expect(ids).toEqual([...valuesOf(sent, "MessageId"), ids[1], ids[1]]);
    expect(await drain(QueueUrl)).toEqual(["a", "c"]);
  });

  test("the digests of a duplicate describe its own request, including every system attribute", async () => {
    const system = {
      ...jobOptions({ deduplicationId: "k" }),
      AWSTraceHeader: { DataType: "String", StringValue: "Root=1" },
    };
    await call("SendMessage", { QueueUrl: "q", ...keyed("original", "k") });
    const input = { QueueUrl: "q", MessageBody: "x", MessageSystemAttributes: system };
    const reply = await call("SendMessage", input);
    expect(valuesOf(reply, "MD5OfMessageBody")).toEqual(["9dd4e461268c8034f5c8564e155c67a6"]);
    expect(valuesOf(reply, "MD5OfMessageSystemAttributes")).toEqual([
      "8048c892927ea4064e81d10ac0209898",
    ]);
    expect(valuesOf(reply, "MD5OfMessageAttributes")).toEqual([]);
  });

  test.each([[["kqueuey.fencingToken", "kqueuey.lastError"]], [["All", "kqueuey.*"]]])(
    "a receive that selects %j gets the next fencing token and the last error",
    async (AttributeNames) => {
      await sqs.sendMessage("q", "x");
      const token = await failOnce("card declined\uffff");
      const reply = await call("ReceiveMessage", { QueueUrl: "q", AttributeNames });
      expect(valuesOf(reply, "kqueuey.fencingToken")).toEqual([String(token + 1)]);
      expect(valuesOf(reply, "kqueuey.lastError")).toEqual(["card declined\ufffd"]);
    },
  );
});

test("a consumer that receives All can forward ten attributes to the same queue", async () => {
  const names = ["fencingToken", "lastError", "key", ..."abcdefg"];
  const MessageAttributes = jobOptions(Object.fromEntries(names.map((name) => [name, "data"])));
  const sent = await ok(sqs, "SendMessage", {
    QueueUrl: "q",
    ...keyed("x", "k"),
    MessageAttributes,
  });
  await failOnce("card declined");
  const received = must((await receive(sqs, "q", ALL))[0], "the message is redelivered");
  expect(received["MessageAttributes"]).toEqual(MessageAttributes);
  expect(received["MD5OfMessageAttributes"]).toBe(sent["MD5OfMessageAttributes"]);
  expect(received["Attributes"]).toMatchObject({ MessageDeduplicationId: "k" });
  expect(JSON.stringify(received["Attributes"])).not.toContain("kqueuey.");
  await ok(sqs, "SendMessage", { QueueUrl: "q", MessageBody: "copy", MessageAttributes });
  expect(await drain("q")).toEqual(["copy"]);
});

test("SQS sends, follow-up messages and native sends share their keys", async () => {
  const native = { body: encodeUtf8("native"), attributes: [], deduplicationId: "k" };
  await sqs.node.broker.send(OWNER, "q", [native]);
  await ok(sqs, "SendMessage", { QueueUrl: "q", ...keyed("sqs", "k") });
  await sqs.sendMessage(await sqs.createQueue("source"), "job");
  const MessageAttributes = jobOptions({
    completes: `source ${await sqs.receiveHandle("source")}`,
  });
  await ok(sqs, "SendMessage", { QueueUrl: "q", ...keyed("follow-up", "k"), MessageAttributes });
  expect(await drain("q")).toEqual(["native"]);
});

test.each<[string, Input]>([
  ["is too long", keyed("x", "k".repeat(129))],
  ["is empty", keyed("x", "")],
  [
    "is binary",
    { MessageSystemAttributes: { [KEY]: { DataType: "Binary", BinaryValue: "aw==" } } },
  ],
  ["is misspelt", { MessageSystemAttributes: jobOptions({ key: "k" }) }],
  ["differs from MessageDeduplicationId", keyed("x", "k", { MessageDeduplicationId: "other" })],
])("a key that %s is refused, and the error names the attribute", async (_problem, input) => {
  const QueueUrl = await sqs.createQueue("q.fifo", { FifoQueue: "true" });
  const reply = await sqs.call("SendMessage", {
    QueueUrl,
    MessageBody: "x",
    MessageGroupId: "g",
    ...input,
  });
  expect(reply.headers["x-amzn-query-error"]).toContain("InvalidParameterValue");
  expect(reply.text).toContain(KEY);
  expect(await drain("q.fifo")).toEqual([]);
});
