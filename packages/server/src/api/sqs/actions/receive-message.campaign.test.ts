/** Tests ReceiveMessage: parameter ranges, attribute selection, long polling and responses that are never delivered. */
import { encodeUtf8 } from "@kqueuey/base";
import { beforeEach, describe, expect, test } from "vitest";
import { queryForm } from "../../../../test/sqs/query-form.ts";
import { errorOutput, QUEUES_URL, SqsCaller } from "../../../../test/sqs/sqs-caller.ts";
import { nodeDigests } from "../../../host/digests.ts";
import { attributesDigest } from "../protocol/message-digest.ts";

const INVALID = "com.amazon.coral.service#InvalidParameterValueException";

let sqs: SqsCaller;
let url: string;

beforeEach(async () => {
  sqs = new SqsCaller();
  url = await sqs.createQueue("q");
});

async function receive(input: Record<string, unknown> = {}): Promise<unknown> {
  const { output } = await sqs.call("ReceiveMessage", { QueueUrl: url, ...input });
  return output["Messages"] ?? output;
}

function rejection(name: string, value: number, reason: string): Record<string, string> {
  return errorOutput(INVALID, `Value ${value} for parameter ${name} is invalid. Reason: ${reason}`);
}

describe("ReceiveMessage parameters", () => {
  test.each([0, -1, 11])("MaxNumberOfMessages %i is rejected", async (value) => {
    expect(await receive({ MaxNumberOfMessages: value })).toEqual(
      rejection("MaxNumberOfMessages", value, "Must be between 1 and 10, if provided."),
    );
  });

  test("ReceiveRequestAttemptId is rejected on a standard queue", async () => {
    expect(await receive({ ReceiveRequestAttemptId: "a" })).toEqual(
      errorOutput(
        INVALID,
        "Value a for parameter ReceiveRequestAttemptId is invalid. Reason: The request includes a parameter that is not valid for this queue type.",
      ),
    );
  });

  test.each([-1, 21])("WaitTimeSeconds %i is rejected", async (value) => {
    expect(await receive({ WaitTimeSeconds: value })).toEqual(
      rejection("WaitTimeSeconds", value, "Must be >= 0 and <= 20, if provided."),
    );
  });

  test.each([-1, 43_201])("VisibilityTimeout %i is rejected", async (value) => {
    expect(await receive({ VisibilityTimeout: value })).toEqual(
      rejection("VisibilityTimeout", value, "Must be >= 0 and <= 43200, if provided."),
    );
  });

  test.each([
    { MaxNumberOfMessages: 1 },
    { MaxNumberOfMessages: 10 },
    { WaitTimeSeconds: 0 },
    { VisibilityTimeout: 0 },
    { VisibilityTimeout: 43_200 },
  ])("ReceiveMessage accepts %j", async (input) => {
    expect(await receive(input)).toEqual({});
  });

  test("a missing queue is reported before an invalid receive parameter", async () => {
    const input = { QueueUrl: `${QUEUES_URL}/nowhere`, MaxNumberOfMessages: 11 };
    const reply = await sqs.call("ReceiveMessage", input);
    expect(reply.output["__type"]).toBe("com.amazonaws.sqs#QueueDoesNotExist");
  });
});

describe("received messages", () => {
  test("a group id from the native API stays text in XML", async () => {
    const context = { principal: "producer", signal: new AbortController().signal };
    const message = { body: encodeUtf8("a"), attributes: [], groupId: "<Müller & Co>" };
    await sqs.node.broker.send(context, "q", [message]);
    const response = await sqs.query(
      queryForm("ReceiveMessage", { QueueUrl: url, AttributeNames: ["All"] }),
    );
    expect(response.text).toContain("<Value>&lt;Müller &amp; Co&gt;</Value>");
  });

  test("a dead-lettered message has its last error in the DeadLetterReason attribute", async () => {
    const { broker } = sqs.node;
    const context = { principal: "worker", signal: new AbortController().signal };
    await sqs.createQueue("dead");
    const deadLetter = { queue: "dead", maximumReceives: 5 };
    await broker.setQueueAttributes(context, "q", { attributes: { deadLetter }, extra: {} });
    await sqs.sendMessage(url, "order 7");
    sqs.clock.advance(1_000);
    const { messages } = await broker.receive(context, "q", { maxMessages: 1 });
    const receiptHandle = messages[0]?.receiptHandle ?? "";
    const entry = { receiptHandle, delayMs: 0, failure: "no such customer", isFinal: true };
    await broker.release(context, "q", [entry]);
    expect(
      await receive({
        QueueUrl: `${QUEUES_URL}/dead`,
        MessageAttributeNames: ["DeadLetterReason"],
      }),
    ).toMatchObject([
      {
        Body: "order 7",
        MessageAttributes: {
          DeadLetterReason: { DataType: "String", StringValue: "no such customer" },
        },
      },
    ]);
  });

  test("by default one message is returned, with only its id, handle, digest and body", async () => {
    await sqs.sendMessage(url, "message");
    await sqs.sendMessage(url, "another");
    expect(await receive()).toEqual([
      {
        MessageId: expect.stringMatching(/^[0-9a-f-]{36}$/),
        ReceiptHandle: expect.any(String),
        MD5OfBody: "78e731027d8fd50ed642340b7c9a63b3",
        Body: "message",
      },
    ]);
  });

  test("an empty receive omits the Messages member", async () => {
    expect((await sqs.call("ReceiveMessage", { QueueUrl: url })).text).toBe("{}");
  });

  test("the request's visibility timeout overrides the queue's", async () => {
    await sqs.sendMessage(url, "a");
    await receive({ VisibilityTimeout: 5 });
    sqs.clock.advance(4_999);
    expect(await receive()).toEqual({});
    sqs.clock.advance(1);
    expect(await receive({ VisibilityTimeout: 0 })).toMatchObject([{ Body: "a" }]);
    expect(await receive()).toMatchObject([{ Body: "a" }]);
  });

  test("a body that is not UTF-8 arrives in base64, with an attribute that says so even if none was requested", async () => {
    const call = { principal: "native", signal: new AbortController().signal };
    await sqs.node.broker.send(call, "q", [{ body: new Uint8Array([0x61, 0xff]), attributes: [] }]);
    const mark = { name: "kqueuey.bodyEncoding", type: "String", value: encodeUtf8("base64") };
    expect(await receive()).toMatchObject([
      {
        Body: "Yf8=",
        MD5OfBody: nodeDigests.md5(encodeUtf8("Yf8=")),
        MessageAttributes: { [mark.name]: { DataType: "String", StringValue: "base64" } },
        MD5OfMessageAttributes: attributesDigest(nodeDigests, [mark]),
      },
    ]);
  });

  test("only a body that the node has encoded has the system attribute of its encoding", async () => {
    const call = { principal: "native", signal: new AbortController().signal };
    const name = "kqueuey.bodyEncoding";
    const attributes = [{ name, type: "String", value: encodeUtf8("base64") }];
    const selection = { MessageSystemAttributeNames: [name] };
    await sqs.node.broker.send(call, "q", [{ body: new Uint8Array([0xff]), attributes: [] }]);
    expect(await receive(selection)).toMatchObject([{ Attributes: { [name]: "base64" } }]);
    await sqs.node.broker.send(call, "q", [{ body: encodeUtf8("done"), attributes }]);
    const copied = await receive(selection);
    expect(copied).toMatchObject([{ Body: "done" }]);
    expect(copied).not.toHaveProperty("0.Attributes");
  });

  test.each([
    ["JSON", "String", new Uint8Array([0x61, 0xff])],
    ["XML", "String", encodeUtf8("a\u0001")],
    ["XML", "String.\u0001", encodeUtf8("a")],
    ["XML", "Binary.\u0001", encodeUtf8("a")],
  ])(
    "an attribute that %s cannot carry (type %j) keeps its value, and the digest covers the result",
    async (format, type, value) => {
      const call = { principal: "native", signal: new AbortController().signal };
      const attributes = [{ name: "k", type, value }];
      await sqs.node.broker.send(call, "q", [{ body: encodeUtf8("a"), attributes }]);
      const names = { QueueUrl: "q", MessageAttributeNames: ["All"] };
      const { text } =
        format === "XML"
          ? await sqs.query(queryForm("ReceiveMessage", names))
          : await sqs.call("ReceiveMessage", names);
      const shownType = value.length === 1 ? type.replace("\u0001", "\ufffd") : "Binary.String";
      const shown = { name: "k", type: shownType, value };
      expect(text).toContain(shown.type);
      expect(text).toContain(attributesDigest(nodeDigests, [shown]));
    },
  );
});

describe("system attributes", () => {
  const all = {
    SenderId: "anonymous",
    SentTimestamp: "1700000000000",
    ApproximateReceiveCount: "1",
    ApproximateFirstReceiveTimestamp: "1700000000250",
  };

  beforeEach(async () => {
    await sqs.sendMessage(url, "a");
    sqs.clock.advance(250);
  });

  test.each([
    [{ MessageSystemAttributeNames: ["All"] }, all],
    [{ AttributeNames: ["All"] }, all],
    [{ AttributeNames: ["SenderId"] }, { SenderId: "anonymous" }],
    [
      { AttributeNames: ["All"], MessageSystemAttributeNames: ["SenderId"] },
      { SenderId: "anonymous" },
    ],
    [{ AttributeNames: ["All"], MessageSystemAttributeNames: [] }, all],
    [{ MessageSystemAttributeNames: ["SequenceNumber", "Foobar"] }, undefined],
    [{ MessageSystemAttributeNames: ["all"] }, undefined],
    [{}, undefined],
  ])("receiving with %j returns the system attributes %j", async (input, attributes) => {
    const [message] = Object.values(Object(await receive(input)));
    expect(Object(message)["Attributes"]).toEqual(attributes);
  });
});

describe("message attributes", () => {
  const text = (value: string): unknown => ({ StringValue: value, DataType: "String" });
  const sent = {
    General: text("Kenobi"),
    Hello: text("There"),
    "Help.Me": text("Me"),
  };
  const { General, Hello } = sent;
  const HelpMe = { "Help.Me": sent["Help.Me"] };

  beforeEach(async () => {
    await sqs.call("SendMessage", { QueueUrl: url, MessageBody: "a", MessageAttributes: sent });
  });

  test.each([
    [["All"], sent, "4c360f3fdafd970e05fae2f149d997f5"],
    [[".*"], sent, "4c360f3fdafd970e05fae2f149d997f5"],
    [["*"], sent, "4c360f3fdafd970e05fae2f149d997f5"],
    [["Hello"], { Hello }, "a311262e065454b75da111d535b8dacd"],
    [["Hello", "General"], { General, Hello }, "fca026605781cb4126a1e9044df24232"],
    [["Hel.*"], { Hello, ...HelpMe }, expect.any(String)],
    [["Help.*"], HelpMe, expect.any(String)],
    [["Hel*"], undefined, undefined],
    [["hello"], undefined, undefined],
    [["AWS.", "..foo", "AWS.*"], undefined, undefined],
    [[], undefined, undefined],
  ])(
    "selecting %j returns the matching attributes and their digest",
    async (names, attributes, digest) => {
      const [message] = Object.values(Object(await receive({ MessageAttributeNames: names })));
      expect(Object(message)["MessageAttributes"]).toEqual(attributes);
      expect(Object(message)["MD5OfMessageAttributes"]).toEqual(digest);
    },
  );
});

describe("long polling", () => {
  test("a long poll returns as soon as the first message arrives", async () => {
    const poll = receive({ WaitTimeSeconds: 20, MaxNumberOfMessages: 10 });
    await sqs.sendMessage(url, "a");
    expect(await poll).toMatchObject([{ Body: "a" }]);
  });

  test("a long poll returns empty when its wait time expires", async () => {
    const poll = receive({ WaitTimeSeconds: 20 });
    await Promise.resolve();
    sqs.clock.advance(20_000);
    expect(await poll).toEqual({});
  });

  test("a long poll returns empty when its queue is deleted, and the next one fails", async () => {
    const poll = receive({ WaitTimeSeconds: 20 });
    await sqs.call("GetQueueAttributes", { QueueUrl: url });
    await sqs.call("DeleteQueue", { QueueUrl: url });
    expect(await poll).toEqual({});
    expect(await receive({ WaitTimeSeconds: 20 })).toMatchObject({
      __type: expect.stringContaining("QueueDoesNotExist"),
    });
  });

  test("the queue's wait time is the default, and WaitTimeSeconds 0 overrides it", async () => {
    const slow = await sqs.createQueue("slow", { ReceiveMessageWaitTimeSeconds: "20" });
    expect((await sqs.call("ReceiveMessage", { QueueUrl: slow, WaitTimeSeconds: 0 })).text).toBe(
      "{}",
    );
    const poll = sqs.call("ReceiveMessage", { QueueUrl: slow });
    await sqs.sendMessage(slow, "a");
    expect((await poll).output["Messages"]).toMatchObject([{ Body: "a" }]);
  });

  test("a long poll whose client disconnects receives no message", async () => {
    const hangUp = new AbortController();
    const input = { QueueUrl: url, WaitTimeSeconds: 20 };
    const poll = sqs.call("ReceiveMessage", input, {}, hangUp.signal);
    hangUp.abort();
    await poll;
    await sqs.sendMessage(url, "a");
    expect(await receive({ MessageSystemAttributeNames: ["All"] })).toMatchObject([
      { Attributes: { ApproximateReceiveCount: "1" } },
    ]);
  });
});

describe("delivery tracking", () => {
  const counted = { MessageSystemAttributeNames: ["ApproximateReceiveCount"] };

  test("a receive whose response is not delivered is undone, and the receive count is restored", async () => {
    await sqs.sendMessage(url, "a");
    const reply = await sqs.call("ReceiveMessage", { QueueUrl: url });
    reply.response.deliveryHooks?.undelivered();
    // The undo goes through the Raft log, so a long poll is needed to wait for it.
    expect(await receive({ WaitTimeSeconds: 1, ...counted })).toMatchObject([
      { Body: "a", Attributes: { ApproximateReceiveCount: "1" } },
    ]);
  });

  test("a receive response is replaced by an empty one when less than half of the visibility timeout is left", async () => {
    await sqs.sendMessage(url, "a");
    const { response } = await sqs.call("ReceiveMessage", { QueueUrl: url });
    expect(response.deliveryHooks?.stillFresh()).toBe(true);
    sqs.clock.advance(15_001);
    expect(response.deliveryHooks?.stillFresh()).toBe(false);
    expect(response.deliveryHooks?.stale).toMatchObject({ status: 200, body: "{}" });
  });

  test("an empty response needs no delivery tracking", async () => {
    const { response } = await sqs.call("ReceiveMessage", { QueueUrl: url });
    expect(response.deliveryHooks).toBeUndefined();
  });
});
