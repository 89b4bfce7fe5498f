/** Tests SendMessage and SendMessageBatch: bodies, attributes, sizes, digests and partial failure. */
import { KQueueyError } from "@kqueuey/contract";
import { beforeEach, describe, expect, test } from "vitest";
import { errorOutput, QUEUES_URL, SqsCaller } from "../../../../test/sqs/sqs-caller.ts";

const INVALID = "com.amazon.coral.service#InvalidParameterValueException";
const MISSING = "com.amazon.coral.service#MissingRequiredParameterException";
const CONTENTS = "com.amazonaws.sqs#InvalidMessageContents";
const UNSUPPORTED = "com.amazonaws.sqs#UnsupportedOperation";
const BAD_CHARACTERS =
  "Invalid characters found. Valid unicode characters are #x9 | #xA | #xD | #x20 to #xD7FF | #xE000 to #xFFFD | #x10000 to #x10FFFF";

let sqs: SqsCaller;
let url: string;

beforeEach(async () => {
  sqs = new SqsCaller();
  url = await sqs.createQueue("q");
});

async function send(input: Record<string, unknown>): Promise<unknown> {
  const members = { QueueUrl: url, MessageBody: "test", ...input };
  return (await sqs.call("SendMessage", members)).output;
}

const SENT = { MessageId: expect.stringMatching(/^[0-9a-f-]{36}$/) };
const TEST_MD5 = "098f6bcd4621d373cade4e832627b4f6";

describe("message bodies", () => {
  test("the send response has only the message id and the body digest", async () => {
    expect(await send({})).toEqual({ ...SENT, MD5OfMessageBody: TEST_MD5 });
  });

  test.each([
    ["a tab, line feed and carriage return", "\t\n\r"],
    ["the bounds of the first allowed range", " \ud7ff"],
    ["the bounds of the second allowed range", "\ue000\ufffd"],
    ["surrogate pairs", "\u{10000}\u{10ffff}"],
    ["a byte order mark", "\ufeffx"],
  ])("a body with %s is received unchanged", async (_what, body) => {
    await send({ MessageBody: body });
    const { output } = await sqs.call("ReceiveMessage", { QueueUrl: url });
    expect(output["Messages"]).toMatchObject([{ Body: body }]);
  });

  test.each([
    "\u0000",
    "\u0008",
    "\u000b",
    "\u001f",
    "a\ud800",
    "\udc00a",
    "\ud800\ud800",
    "\ufffe",
    "\uffff",
  ])("the body %j is rejected", async (body) => {
    expect(await send({ MessageBody: body })).toEqual(errorOutput(CONTENTS, BAD_CHARACTERS));
  });

  test.each([{ MessageBody: "" }, { MessageBody: undefined }, { MessageBody: null }])(
    "sending %j fails with a missing MessageBody",
    async (input) => {
      expect(await send(input)).toEqual(
        errorOutput(MISSING, "The request must contain the parameter MessageBody."),
      );
    },
  );

  test("a body that is not a string is rejected as malformed", async () => {
    expect(await send({ MessageBody: 7 })).toEqual(
      errorOutput(
        "com.amazon.coral.service#SerializationException",
        "The member MessageBody must be a string.",
      ),
    );
  });
});

describe("message delays", () => {
  test.each([0, 900, "900"])("DelaySeconds %j is accepted", async (seconds) => {
    expect(await send({ DelaySeconds: seconds })).toMatchObject(SENT);
  });

  test.each([-1, 901])("DelaySeconds %i is rejected as out of range", async (seconds) => {
    expect(await send({ DelaySeconds: seconds })).toEqual(
      errorOutput(
        INVALID,
        `Value ${seconds} for parameter DelaySeconds is invalid. Reason: DelaySeconds must be >= 0 and <= 900.`,
      ),
    );
  });

  test.each([1.5, "x", true, {}])("DelaySeconds %j is rejected as malformed", async (seconds) => {
    expect(await send({ DelaySeconds: seconds })).toMatchObject({
      message: "The member DelaySeconds must be an integer.",
    });
  });

  test("a message's delay overrides the queue's", async () => {
    const slow = await sqs.createQueue("slow", { DelaySeconds: "10" });
    await sqs.call("SendMessage", { QueueUrl: slow, MessageBody: "now", DelaySeconds: 0 });
    await sqs.sendMessage(slow, "later");
    const bodies = async (): Promise<unknown> => {
      const input = { QueueUrl: slow, MaxNumberOfMessages: 10, VisibilityTimeout: 60 };
      return (await sqs.call("ReceiveMessage", input)).output["Messages"];
    };
    expect(await bodies()).toMatchObject([{ Body: "now" }]);
    sqs.clock.advance(10_000);
    expect(await bodies()).toMatchObject([{ Body: "later" }]);
  });
});

describe("message sizes", () => {
  test("a message at the size limit is stored and one byte more is rejected, counting attributes", async () => {
    const small = await sqs.createQueue("small", { MaximumMessageSize: "1024" });
    const reply = (body: string, attributes = {}) =>
      sqs.call("SendMessage", {
        QueueUrl: small,
        MessageBody: body,
        MessageAttributes: attributes,
      });
    const tooLong = errorOutput(
      INVALID,
      "One or more parameters are invalid. Reason: Message must be shorter than 1024 bytes.",
    );
    expect((await reply("x".repeat(1024))).status).toBe(200);
    expect((await reply("x".repeat(1025))).output).toEqual(tooLong);
    // "k", "String" and "x" add up to eight bytes.
    const attributes = { k: { DataType: "String", StringValue: "x" } };
    expect((await reply("x".repeat(1016), attributes)).status).toBe(200);
    expect((await reply("x".repeat(1017), attributes)).output).toEqual(tooLong);
  });

  test("the message size is counted in bytes, up to one mebibyte", async () => {
    expect(await send({ MessageBody: "ä".repeat(524_288) })).toMatchObject(SENT);
    expect(await send({ MessageBody: `${"ä".repeat(524_288)}x` })).toEqual(
      errorOutput(
        INVALID,
        "One or more parameters are invalid. Reason: Message must be shorter than 1048576 bytes.",
      ),
    );
  });
});

describe("message attributes", () => {
  function text(name: string, type: string, value: string): Record<string, unknown> {
    return { MessageAttributes: { [name]: { DataType: type, StringValue: value } } };
  }

  test("the send response has the digest of the attributes", async () => {
    expect(
      await send({
        MessageAttributes: {
          Hello: { DataType: "String", StringValue: "There" },
          General: { DataType: "String", StringValue: "Kenobi" },
        },
      }),
    ).toEqual({
      ...SENT,
      MD5OfMessageBody: TEST_MD5,
      MD5OfMessageAttributes: "fca026605781cb4126a1e9044df24232",
    });
  });

  test("a binary attribute is received unchanged, with the digest recorded from Amazon SQS", async () => {
    const raw = "traceparent\u001e00-774062d6c37081a5a0b9b5b88e30627c-2d2482211f6489da-01";
    const attr1 = { DataType: "Binary", BinaryValue: Buffer.from(raw).toString("base64") };
    await send({ MessageAttributes: { attr1 } });
    const { output } = await sqs.call("ReceiveMessage", {
      QueueUrl: url,
      MessageAttributeNames: ["All"],
    });
    expect(output["Messages"]).toMatchObject([
      {
        MD5OfMessageAttributes: "8cbe4db156db8a94db8b801b7addb984",
        MessageAttributes: { attr1 },
      },
    ]);
  });

  test.each(["a", "A-b_c.9", "x".repeat(256), "ø", "awsome", "AWS", "a.b"])(
    "the attribute name %s is accepted",
    async (name) => {
      expect(await send(text(name, "String", "v"))).toMatchObject(SENT);
    },
  );

  test.each([
    "",
    "x".repeat(257),
    "a b",
    "a/b",
    "AWS.x",
    "aws.x",
    "Amazon.x",
    "AMAZON.x",
    ".a",
    "a.",
    "a..b",
  ])("the attribute name %j is rejected", async (name) => {
    expect(await send(text(name, "String", "v"))).toMatchObject({ __type: INVALID });
  });

  test.each(["String", "String.label", "String.", `String.${"x".repeat(249)}`])(
    "the attribute type %s is accepted",
    async (type) => {
      expect(await send(text("a", type, "v"))).toMatchObject(SENT);
    },
  );

  test.each(["string", "Strings", "Text", " String", `String.${"x".repeat(250)}`])(
    "the attribute type %s is rejected",
    async (type) => {
      expect(await send(text("a", type, "v"))).toEqual(
        errorOutput(
          INVALID,
          "The message attribute 'a' has an invalid message attribute type, the set of supported type prefixes is Binary, Number, and String.",
        ),
      );
    },
  );

  test("an attribute without a type is rejected", async () => {
    expect(await send({ MessageAttributes: { a: { StringValue: "v" } } })).toEqual(
      errorOutput(
        INVALID,
        "The message attribute 'a' must contain non-empty message attribute type.",
      ),
    );
  });

  test.each([
    ["String", { StringValue: "" }],
    ["String", {}],
    ["String", { BinaryValue: "YQ==" }],
    ["Number", { StringValue: "" }],
    ["Binary", { BinaryValue: "" }],
    ["Binary", { StringValue: "YQ==" }],
  ])("a %s attribute without a value is rejected: %j", async (type, value) => {
    expect(await send({ MessageAttributes: { a: { DataType: `${type}.x`, ...value } } })).toEqual(
      errorOutput(
        INVALID,
        `Message (user) attribute 'a' must contain a non-empty value of type '${type}'.`,
      ),
    );
  });

  test.each([
    "0",
    "-0.0",
    "1493147359900",
    "+1",
    "1.",
    ".5",
    "1e126",
    "1E-128",
    "-1e126",
    "9".repeat(38),
    `0.${"0".repeat(127)}1`,
    `1${"0".repeat(60)}`,
  ])("%s is accepted as a Number attribute", async (value) => {
    expect(await send(text("a", "Number", value))).toMatchObject(SENT);
  });

  test.each([
    "x",
    "",
    ".",
    "1e",
    "0x10",
    "1,5",
    " 1",
    "NaN",
    "1.1e126",
    "1e127",
    "1e-129",
    "9".repeat(39),
  ])("%j is rejected as a Number attribute", async (value) => {
    expect(await send(text("a", "Number", value))).toMatchObject({ __type: INVALID });
  });

  test("a Number attribute with a million digits is rejected without excessive backtracking", async () => {
    const length = 1_000_000;
    const [ones, zeros] = ["1".repeat(length), "0".repeat(length)];
    for (const value of [`${ones}x`, `${ones}.${ones}e`, `1${zeros}1`, `${zeros}x`]) {
      expect(await send(text("a", "Number", value))).toMatchObject({ __type: INVALID });
    }
  });

  test("a forbidden character in an attribute fails with InvalidParameterValue", async () => {
    expect(await send(text("a", "String", "\u0000"))).toMatchObject({ __type: INVALID });
  });

  test("a binary attribute that is not base64 is rejected", async () => {
    const a = { DataType: "Binary", BinaryValue: "*" };
    expect(await send({ MessageAttributes: { a } })).toMatchObject({
      __type: "com.amazon.coral.service#SerializationException",
    });
  });

  test("a message can have ten attributes but not eleven", async () => {
    const many = (count: number): Record<string, unknown> => ({
      MessageAttributes: Object.fromEntries(
        Array.from({ length: count }, (_, at) => [
          `a${at}`,
          { DataType: "String", StringValue: "v" },
        ]),
      ),
    });
    expect(await send(many(10))).toMatchObject(SENT);
    expect(await send(many(11))).toEqual(
      errorOutput(INVALID, "Number of message attributes [11] exceeds the allowed maximum [10]."),
    );
  });

  test("list values are unsupported, and empty lists are ignored", async () => {
    const a = { DataType: "String", StringValue: "v", StringListValues: ["w"] };
    expect(await send({ MessageAttributes: { a } })).toMatchObject({ __type: UNSUPPORTED });
    const b = { DataType: "String", StringValue: "v", StringListValues: [], BinaryListValues: [] };
    expect(await send({ MessageAttributes: { b } })).toMatchObject(SENT);
  });
});

describe("trace headers", () => {
  const root = "Root=1-5759e988-bd862e3fe1be46a994272793;Parent=53995c3f42cd8ad8;Sampled=1";

  async function received(): Promise<unknown> {
    const input = { QueueUrl: url, MessageSystemAttributeNames: ["AWSTraceHeader"] };
    return (await sqs.call("ReceiveMessage", input)).output["Messages"];
  }

  test("the AWSTraceHeader system attribute has its own digest", async () => {
    const AWSTraceHeader = { DataType: "String", StringValue: root };
    expect(await send({ MessageSystemAttributes: { AWSTraceHeader } })).toEqual({
      ...SENT,
      MD5OfMessageBody: TEST_MD5,
      MD5OfMessageSystemAttributes: "5ae4d5d7636402d80f4eb6d213245a88",
    });
    expect(await received()).toMatchObject([{ Attributes: { AWSTraceHeader: root } }]);
  });

  test("the HTTP trace header stands in for a missing AWSTraceHeader and has no digest", async () => {
    const input = { QueueUrl: url, MessageBody: "test" };
    const reply = await sqs.call("SendMessage", input, { "x-amzn-trace-id": root });
    expect(reply.output).toEqual({ ...SENT, MD5OfMessageBody: TEST_MD5 });
    expect(await received()).toMatchObject([{ Attributes: { AWSTraceHeader: root } }]);
  });

  test.each([
    [1024, 200],
    [1025, 400],
  ])("an AWSTraceHeader of %i bytes gets status %i", async (bytes, status) => {
    const AWSTraceHeader = { DataType: "String", StringValue: "x".repeat(bytes) };
    const input = { QueueUrl: url, MessageBody: "a", MessageSystemAttributes: { AWSTraceHeader } };
    expect((await sqs.call("SendMessage", input)).status).toBe(status);
  });

  test("system attributes other than AWSTraceHeader are rejected", async () => {
    const SenderId = { DataType: "String", StringValue: "me" };
    expect(await send({ MessageSystemAttributes: { SenderId } })).toMatchObject({
      __type: INVALID,
    });
  });
});

describe("FIFO parameters on a standard queue", () => {
  test("MessageDeduplicationId is rejected on a standard queue", async () => {
    expect(await send({ MessageDeduplicationId: "X" })).toEqual(
      errorOutput(
        INVALID,
        "Value X for parameter MessageDeduplicationId is invalid. Reason: The request includes a parameter that is not valid for this queue type.",
      ),
    );
  });

  test("MessageGroupId is stored and returned on a standard queue", async () => {
    expect(await send({ MessageGroupId: "x".repeat(128) })).toMatchObject(SENT);
    const request = { QueueUrl: url, AttributeNames: ["All"] };
    const { Messages: messages } = (await sqs.call("ReceiveMessage", request)).output;
    expect(messages).toMatchObject([{ Attributes: { MessageGroupId: "x".repeat(128) } }]);
  });

  test.each(["", "a b", "x".repeat(129)])("the MessageGroupId %j is rejected", async (group) => {
    expect(await send({ MessageGroupId: group })).toEqual(
      errorOutput(
        INVALID,
        `Value ${group} for parameter MessageGroupId is invalid. Reason: MessageGroupId can only include alphanumeric and punctuation characters. 1 to 128 in length.`,
      ),
    );
  });
});

describe("SendMessageBatch", () => {
  async function batch(entries: unknown): Promise<unknown> {
    return (await sqs.call("SendMessageBatch", { QueueUrl: url, Entries: entries })).output;
  }

  function entry(id: string, body = "test"): Record<string, unknown> {
    return { Id: id, MessageBody: body };
  }

  test("a batch of ten entries is stored in order", async () => {
    const entries = Array.from({ length: 10 }, (_, at) => entry(`id-${at}`, `body ${at}`));
    expect(await batch(entries)).toEqual({
      Successful: entries.map(({ Id }) => ({
        Id,
        ...SENT,
        MD5OfMessageBody: expect.stringMatching(/^[0-9a-f]{32}$/),
      })),
    });
    const input = { QueueUrl: url, MaxNumberOfMessages: 10 };
    const received = (await sqs.call("ReceiveMessage", input)).output["Messages"];
    expect(received).toMatchObject(entries.map(({ MessageBody }) => ({ Body: MessageBody })));
  });

  test.each([
    [undefined, "EmptyBatchRequest"],
    [[], "EmptyBatchRequest"],
  ])("Entries %j is rejected as an empty batch", async (entries, shape) => {
    expect(await batch(entries)).toEqual(
      errorOutput(
        `com.amazonaws.sqs#${shape}`,
        "There should be at least one SendMessageBatchRequestEntry in the request.",
      ),
    );
  });

  test.each([11, 20])("a batch of %i entries is rejected as too large", async (count) => {
    expect(await batch(Array.from({ length: count }, (_, at) => entry(`${at}`)))).toEqual(
      errorOutput(
        "com.amazonaws.sqs#TooManyEntriesInBatchRequest",
        `Maximum number of entries per request are 10. You have sent ${count}.`,
      ),
    );
  });

  test.each(["", "a b", "a.b", "ä", "x".repeat(81)])(
    "the batch entry id %j is rejected",
    async (id) => {
      expect(await batch([entry(id)])).toEqual(
        errorOutput(
          "com.amazonaws.sqs#InvalidBatchEntryId",
          "A batch entry id can only contain alphanumeric characters, hyphens and underscores. It can be at most 80 letters long.",
        ),
      );
    },
  );

  test("an entry id of 80 characters is accepted, and a missing one is reported by position", async () => {
    expect(await batch([entry("x".repeat(80))])).toMatchObject({ Successful: [{}] });
    expect(await batch([entry("a"), { MessageBody: "b" }])).toEqual(
      errorOutput(
        MISSING,
        "The request must contain the parameter SendMessageBatchRequestEntry.2.Id.",
      ),
    );
  });

  test("the error for duplicate entry ids names the first repetition", async () => {
    const ids = ["id_1", "id_2", "id_2", "id_1"];
    expect(await batch(ids.map((id) => entry(id)))).toEqual(
      errorOutput("com.amazonaws.sqs#BatchEntryIdsNotDistinct", "Id id_2 repeated."),
    );
  });

  test("the entries of a batch may total at most one mebibyte", async () => {
    const half = "x".repeat(524_288);
    expect(await batch([entry("a", half), entry("b", half)])).toMatchObject({
      Successful: [{}, {}],
    });
    expect(await batch([entry("a", half), entry("b", `${half}x`)])).toEqual(
      errorOutput(
        "com.amazonaws.sqs#BatchRequestTooLong",
        "Batch requests cannot be longer than 1048576 bytes. You have sent 1048577 bytes.",
      ),
    );
    // An invalid entry also counts towards the total.
    const bad = { ...entry("b", `${half}x`), DelaySeconds: 901 };
    expect(await batch([entry("a", half), bad])).toMatchObject({
      __type: "com.amazonaws.sqs#BatchRequestTooLong",
    });
  });

  test("an invalid entry fails without affecting the others", async () => {
    const small = await sqs.createQueue("small", { MaximumMessageSize: "1024" });
    const Entries = [
      entry("good"),
      entry("characters", "\u0000"),
      { ...entry("delay"), DelaySeconds: 901 },
      entry("long", "x".repeat(1025)),
      { Id: "empty" },
      { ...entry("group"), MessageGroupId: "a b" },
    ];
    const { output } = await sqs.call("SendMessageBatch", { QueueUrl: small, Entries });
    const failed = (Id: string, Code: string, Message: string): unknown => ({
      Id,
      SenderFault: true,
      Code,
      Message,
    });
    expect(output).toEqual({
      Successful: [{ Id: "good", ...SENT, MD5OfMessageBody: TEST_MD5 }],
      Failed: [
        failed("characters", "InvalidMessageContents", BAD_CHARACTERS),
        failed(
          "delay",
          "InvalidParameterValue",
          "Value 901 for parameter DelaySeconds is invalid. Reason: DelaySeconds must be >= 0 and <= 900.",
        ),
        failed(
          "long",
          "InvalidParameterValue",
          "One or more parameters cannot be validated. Reason: Message must be shorter than 1024 bytes.",
        ),
        failed(
          "empty",
          "EmptyValue",
          "No Value Found for SendMessageBatchRequestEntry.5.MessageBody.",
        ),
        failed(
          "group",
          "InvalidParameterValue",
          "Value a b for parameter MessageGroupId is invalid. Reason: MessageGroupId can only include alphanumeric and punctuation characters. 1 to 128 in length.",
        ),
      ],
    });
  });

  test("stored and oversized entries are both reported even if the queue cannot be described", async () => {
    const attributes = { MaximumMessageSize: "1024" };
    await sqs.call("SetQueueAttributes", { QueueUrl: url, Attributes: attributes });
    const { broker } = sqs.node;
    broker.describeQueue = () => Promise.reject(new KQueueyError("UNAVAILABLE", "no leader"));
    const entries = [entry("a"), { Id: "long", MessageBody: "x".repeat(1_025) }];
    const reply = await sqs.call("SendMessageBatch", { QueueUrl: url, Entries: entries });
    expect(reply.output).toMatchObject({ Successful: [{ Id: "a" }], Failed: [{ Id: "long" }] });
  });

  test("without a leader the whole batch fails with a retryable 503", async () => {
    sqs.node.failWith(new KQueueyError("UNAVAILABLE", "no leader"));
    const reply = await sqs.call("SendMessageBatch", { QueueUrl: url, Entries: [entry("a")] });
    expect(reply.status).toBe(503);
  });

  test("a missing queue is reported before invalid or missing entries", async () => {
    const input = { QueueUrl: `${QUEUES_URL}/nowhere`, Entries: [{ Id: "a", MessageBody: "" }] };
    const gone = { __type: "com.amazonaws.sqs#QueueDoesNotExist" };
    expect((await sqs.call("SendMessageBatch", input)).output).toMatchObject(gone);
    const empty = { ...input, Entries: [] };
    expect((await sqs.call("SendMessageBatch", empty)).output).toMatchObject(gone);
  });
});
