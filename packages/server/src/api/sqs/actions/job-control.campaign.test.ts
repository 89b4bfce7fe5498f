/** Tests job control through SQS: the `kqueuey.*` and `KQueuey.*` attributes, and the handles of slots. */
import { beforeEach, describe, expect, test, vi } from "vitest";
import { attributes, receive } from "../../../../test/sqs/conformance/behaviour.ts";
import { jobOptions } from "../../../../test/sqs/conformance/jobs.ts";
import { queryForm } from "../../../../test/sqs/query-form.ts";
import { SqsCaller, type SqsReply } from "../../../../test/sqs/sqs-caller.ts";
import { CallAborter } from "../../../broker/call-signal.ts";

type Input = Readonly<Record<string, unknown>>;
type Options = Readonly<Record<string, string>>;

const OWNER = { principal: "test", signal: new CallAborter() };
const FIFO = { FifoQueue: "true", ContentBasedDeduplication: "true" };
const IN_FLIGHT = "ApproximateNumberOfMessagesNotVisible";

let sqs: SqsCaller;
beforeEach(async () => {
  sqs = new SqsCaller();
  for (const name of ["q", "source"]) await sqs.createQueue(name);
});

function message(MessageBody: string, options: Options = {}, more: Input = {}): Input {
  return { MessageBody, MessageAttributes: jobOptions(options), ...more };
}

function batch(entries: readonly Input[], QueueUrl = "q"): Input {
  return { QueueUrl, Entries: entries.map((entry, at) => ({ Id: `e${at}`, ...entry })) };
}

async function bodies(queue = "q"): Promise<unknown[]> {
  return (await receive(sqs, queue)).map(({ Body }) => Body);
}

/** Receives a new message from `source`, and returns the value of `kqueuey.completes` for it. */
async function delivery(): Promise<string> {
  await sqs.sendMessage("source", "job");
  return `source ${await sqs.receiveHandle("source")}`;
}

/** The error code of a response in either protocol. */
function codeOf({ status, headers, text }: SqsReply): string | undefined {
  if (status === 200) return undefined;
  return headers["x-amzn-query-error"]?.split(";")[0] ?? /<Code>(.*?)</.exec(text)?.[1];
}

/** The error codes of the failed entries of a batch response in either protocol, by entry id. */
function failuresOf({ status, text }: SqsReply): Record<string, string | undefined> {
  expect(status, text).toBe(200);
  const json = /"Id":"(\w+)","SenderFault":\w+,"Code":"([\w.]+)"/g;
  const xml = /<BatchResultErrorEntry>.*?<Id>(\w+)<.*?<Code>([\w.]+)</gs;
  const found = [...text.matchAll(json), ...text.matchAll(xml)];
  return Object.fromEntries(found.map(([, id, code]) => [id, code]));
}

describe.each<[string, (action: string, input: Input) => Promise<SqsReply>]>([
  ["JSON", (action, input) => sqs.call(action, input)],
  ["Query", (action, input) => sqs.query(queryForm(action, input))],
])("job control over the %s protocol", (_protocol, call) => {
  const send = (body: string, options: Options, more: Input = {}): Promise<SqsReply> =>
    call("SendMessage", { QueueUrl: "q", ...message(body, options, more) });

  test("message options reach the broker in milliseconds, and receivers still see them as attributes", async () => {
    const sent = vi.spyOn(sqs.node.broker, "send");
    const options = {
      priority: "high",
      ttlSeconds: "60",
      slot: "s",
      maxDelaySeconds: "0",
      keepResultSeconds: "86400",
      cost: "12000",
    };
    const reply = await send("x", options);
    expect(sent.mock.calls[0]?.[2][0]?.job).toEqual({
      priority: "high",
      ttlMs: 60_000,
      slot: "s",
      maxDelayMs: 0,
      keepResultMs: 86_400_000,
      cost: 12_000,
    });
    const [received] = await receive(sqs, "q", { MessageAttributeNames: ["All"] });
    expect(received?.["MessageAttributes"]).toEqual(jobOptions(options));
    expect(reply.text).toContain(received?.["MD5OfMessageAttributes"]);
  });

  test.each<Options>([
    { priority: "HIGH" },
    { Priority: "high" },
    { ttlMs: "5000" },
    { keep_result: "60" },
    { delaySeconds: "3600" },
    { ttlSeconds: "0" },
    { ttlSeconds: "1.5" },
    { ttlSeconds: "4294968" },
    { keepResultSeconds: "86401" },
    { cost: "0" },
    { cost: "1.5" },
    { cost: "1000001" },
    { slot: "two\nlines" },
    { slot: "s".repeat(129) },
    { maxDelaySeconds: "5" },
    { uniqueSlot: "a", slot: "a" },
    { completes: "source" },
    { completes: "no/queue! handle" },
    { completes: "source handle more" },
  ])("the bad option %j is InvalidParameterValue and is named in the error", async (options) => {
    const reply = await send("x", options);
    expect(codeOf(reply)).toBe("InvalidParameterValue");
    expect(reply.text).toContain(`kqueuey.${Object.keys(options)[0]}`);
    expect(await bodies()).toEqual([]);
  });

  test("a unique slot keeps its first message, and a similar name is an ordinary attribute", async () => {
    for (const body of ["first", "duplicate"]) await send(body, { uniqueSlot: "s" });
    await send("plain", { unique_slot: "s" });
    expect(await bodies()).toEqual(["first", "plain"]);
  });

  test("an option may have the type Number, but not Binary", async () => {
    const withTtl = (value: Input): Promise<SqsReply> =>
      send("x", {}, { MessageAttributes: { "kqueuey.ttlSeconds": value } });
    const binary = await withTtl({ DataType: "Binary", BinaryValue: btoa("1") });
    expect(codeOf(binary)).toBe("InvalidParameterValue");
    expect(codeOf(await withTtl({ DataType: "Number", StringValue: "1" }))).toBeUndefined();
    sqs.clock.advance(2_000);
    expect(await bodies()).toEqual([]);
  });

  test("a bad option fails only its own entry, and one that a FIFO queue lacks fails the batch", async () => {
    const entries = [
      message("a", { priority: "low" }),
      message("b", { ttlSeconds: "x" }),
      message("c"),
    ];
    expect(failuresOf(await call("SendMessageBatch", batch(entries)))).toEqual({
      e1: "InvalidParameterValue",
    });
    expect(await bodies()).toEqual(["c", "a"]);

    await sqs.createQueue("q.fifo", FIFO);
    const options: readonly Options[] = [{ priority: "high" }, { slot: "s" }, { ttlSeconds: "9" }];
    const grouped = options.map((each, at) => message(`m${at}`, each, { MessageGroupId: "g" }));
    const codes: unknown[] = [];
    for (const from of [0, 1, 2]) {
      codes.push(codeOf(await call("SendMessageBatch", batch(grouped.slice(from), "q.fifo"))));
    }
    expect(codes).toEqual(["InvalidParameterValue", "InvalidParameterValue", undefined]);
    expect(await bodies("q.fifo")).toEqual(["m2"]);
  });

  test("a delete batch may mix slots and receipt handles, each with its own result", async () => {
    await sqs.sendMessage("q", "plain");
    const handle = await sqs.receiveHandle("q");
    for (const slot of ["a", "b", "c"]) await send(slot, { slot });
    const handles = ["slot:a", handle, "slot:", "nonsense", "slot:c", "slot:unused", "slot:a"];
    const reply = await call(
      "DeleteMessageBatch",
      batch(handles.map((ReceiptHandle) => ({ ReceiptHandle }))),
    );
    expect(failuresOf(reply)).toEqual({
      e2: "InvalidParameterValue",
      e3: "ReceiptHandleIsInvalid",
    });
    expect(await attributes(sqs, "q", IN_FLIGHT)).toEqual({ [IN_FLIGHT]: "0" });
    expect(await bodies()).toEqual(["b"]);
  });

  test("a completing send hides the receipt handle from receivers, and a later delete succeeds", async () => {
    const completes = await delivery();
    const sent = await send("next", { completes, priority: "high" });
    const ReceiptHandle = completes.split(" ")[1];
    expect(
      codeOf(await call("DeleteMessage", { QueueUrl: "source", ReceiptHandle })),
    ).toBeUndefined();
    const [received] = await receive(sqs, "q", { MessageAttributeNames: ["All"] });
    expect(received?.["MessageAttributes"]).toEqual(jobOptions({ priority: "high" }));
    expect(sent.text).toContain(received?.["MessageId"]);
  });

  test("of two workers that hold the same message, only the current one sends its follow-up", async () => {
    const stale = await delivery();
    sqs.clock.advance(31_000);
    const current = `source ${await sqs.receiveHandle("source")}`;
    expect(codeOf(await send("stale", { completes: stale }))).toBe("InvalidParameterValue");
    expect(codeOf(await send("current", { completes: current }))).toBeUndefined();
    expect(await bodies()).toEqual(["current"]);
  });

  test("batch entries that complete the same message succeed or fail together", async () => {
    const [good, spoiled] = [await delivery(), await delivery()];
    const entries = [
      message("good 1", { completes: good }),
      message("spoiled 1", { completes: spoiled }),
      message("plain"),
      message("good 2", { completes: good }),
      message("spoiled 2", { completes: spoiled }, { DelaySeconds: 901 }),
      message("unknown", { completes: "source nonsense" }),
    ];
    expect(failuresOf(await call("SendMessageBatch", batch(entries)))).toEqual({
      e1: "InvalidParameterValue",
      e4: "InvalidParameterValue",
      e5: "ReceiptHandleIsInvalid",
    });
    expect(new Set(await bodies())).toEqual(new Set(["good 1", "good 2", "plain"]));
    expect(await attributes(sqs, "source", IN_FLIGHT)).toEqual({ [IN_FLIGHT]: "1" });
  });

  test("a completing batch for a missing queue fails as a whole and acknowledges nothing", async () => {
    const entries = [message("a", { completes: await delivery() }), message("b")];
    const reply = await call("SendMessageBatch", batch(entries, "missing"));
    expect(codeOf(reply)).toBe("AWS.SimpleQueueService.NonExistentQueue");
    expect(await attributes(sqs, "source", IN_FLIGHT)).toEqual({ [IN_FLIGHT]: "1" });
  });

  test("a full queue refuses a send and a whole batch with OverLimit", async () => {
    await call("SetQueueAttributes", { QueueUrl: "q", Attributes: { "KQueuey.MaxMessages": "2" } });
    await send("a", {});
    const reply = await call("SendMessageBatch", batch([message("b"), message("c")]));
    expect(codeOf(reply)).toBe("OverLimit");
    await send("d", {});
    expect(codeOf(await send("e", {}))).toBe("OverLimit");
    expect(await bodies()).toEqual(["a", "d"]);
  });

  test("a rate in costs charges the cost of a message", async () => {
    const Attributes = {
      "KQueuey.Limit": '{"rate":{"count":1,"perMs":1000,"burst":9,"unit":"cost"}}',
    };
    await call("SetQueueAttributes", { QueueUrl: "q", Attributes });
    expect(await attributes(sqs, "q", "KQueuey.Limit")).toEqual(Attributes);
    for (const cost of ["3", "12000", "2"]) await send(cost, { cost });
    expect(await bodies()).toEqual(["3", "12000"]);
  });

  test("queue attributes are returned by name with their defaults, and an empty string turns them off", async () => {
    const Attributes = {
      "KQueuey.RetryPolicy": '{"initialMs": 500}',
      "KQueuey.Limit": '{"rate": {"count": 10}}',
      "KQueuey.GroupLimit": '{"inFlight": 1}',
      "KQueuey.GroupOverrides": '{"b": {"inFlight": 3}, "a": {}}',
      "KQueuey.MaxMessages": "007",
      "KQueuey.DeadLetterExpired": "True",
      "KQueuey.StrictPriority": "true",
    };
    const names = Object.keys(Attributes);
    expect(codeOf(await call("CreateQueue", { QueueName: "jobs", Attributes }))).toBeUndefined();
    expect(await attributes(sqs, "jobs", "All", ...names)).toMatchObject({
      VisibilityTimeout: "30",
      "KQueuey.RetryPolicy": '{"initialMs":500,"maxMs":3600000,"factor":2,"jitterPercent":20}',
      "KQueuey.Limit": '{"rate":{"count":10,"perMs":1000,"burst":1}}',
      "KQueuey.GroupLimit": '{"inFlight":1}',
      "KQueuey.GroupOverrides": '{"a":{},"b":{"inFlight":3}}',
      "KQueuey.MaxMessages": "7",
      "KQueuey.DeadLetterExpired": "true",
      "KQueuey.StrictPriority": "true",
    });
    const get = (AttributeNames: readonly string[]): Promise<SqsReply> =>
      call("GetQueueAttributes", { QueueUrl: "jobs", AttributeNames });
    expect((await get(["All"])).text).not.toContain("KQueuey");
    expect((await get(["KQueuey.Limit"])).text).toContain("burst");
    const off = Object.fromEntries(names.map((name) => [name, ""]));
    await call("SetQueueAttributes", { QueueUrl: "jobs", Attributes: off });
    expect(await attributes(sqs, "jobs", ...names)).toBeUndefined();
  });
});

test.each([
  ["KQueuey.Limit", "five", "InvalidAttributeValue"],
  ["KQueuey.Limit", '{"rate": {"count": 5, "unit": "tokens"}}', "InvalidAttributeValue"],
  ["KQueuey.Limit", '{"inflight": 5}', "InvalidAttributeValue"],
  ["KQueuey.Limit", '{"inFlight": 1000001}', "InvalidAttributeValue"],
  ["KQueuey.GroupOverrides", "[]", "InvalidAttributeValue"],
  ["KQueuey.MaxMessages", "-1", "InvalidAttributeValue"],
  ["KQueuey.StrictPriority", "1", "InvalidAttributeValue"],
  ["KQueuey.Unknown", "1", "InvalidAttributeName"],
])("setting %s to %s fails with %s", async (name, value, code) => {
  const reply = await sqs.call("SetQueueAttributes", {
    QueueUrl: "q",
    Attributes: { [name]: value },
  });
  expect(codeOf(reply)).toBe(code);
});

test("creating an existing queue compares the named job attributes by meaning", async () => {
  const create = async (limit: string): Promise<SqsReply> =>
    sqs.call("CreateQueue", {
      QueueName: "jobs.fifo",
      // The broker sees a difference in the omitted ContentBasedDeduplication, which SQS must ignore.
      Attributes: { FifoQueue: "true", "KQueuey.Limit": limit },
    });
  await sqs.createQueue("jobs.fifo", { ...FIFO, "KQueuey.Limit": '{"rate":{"count":5}}' });
  expect(codeOf(await create('{"rate":{"count":5}}'))).toBeUndefined();
  expect(codeOf(await create('{"rate":{"perMs":1000,"count":5}}'))).toBeUndefined();
  for (const limit of ['{"rate":{"count":6}}', ""]) {
    expect((await create(limit)).text).toContain("different value for attribute KQueuey.Limit");
  }
});

test("an SDK's retry of a completing batch gets the original response and sends nothing again", async () => {
  const entries = [
    message("a", { completes: await delivery() }),
    message("a", { completes: await delivery() }),
  ];
  const responses = new Set<string>();
  for (const attempt of [1, 2]) {
    const headers = { "amz-sdk-invocation-id": "one", "amz-sdk-request": `attempt=${attempt}` };
    const reply = await sqs.call("SendMessageBatch", batch(entries), headers);
    expect(failuresOf(reply)).toEqual({});
    responses.add(reply.text);
  }
  expect(responses.size).toBe(1);
  expect(await bodies()).toEqual(["a", "a"]);
});

test("DeleteMessage completes a message that keeps its result, with an empty result", async () => {
  const input = { QueueUrl: "q", ...message("x", { keepResultSeconds: "60" }) };
  const messageId = String((await sqs.call("SendMessage", input)).output["MessageId"]);
  await sqs.call("DeleteMessage", { QueueUrl: "q", ReceiptHandle: await sqs.receiveHandle("q") });
  const [result] = await sqs.node.broker.getResult(OWNER, "q", {
    messageIds: [messageId],
    waitMs: 0,
  });
  expect(result).toMatchObject({ status: "done", result: undefined });
});

test("other kqueuey.* names stay ordinary message attributes", async () => {
  const options = { tenant: "acme", urgency: "high", schedule: "mine" };
  await sqs.call("SendMessage", { QueueUrl: "q", ...message("x", options) });
  const received = await receive(sqs, "q", { MessageAttributeNames: ["All"] });
  expect(received).toMatchObject([{ MessageAttributes: jobOptions(options) }]);
});
