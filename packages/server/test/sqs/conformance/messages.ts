/** Conformance rows for messages: sending, receiving, changing visibility, deleting and dead-lettering. */
import assert from "node:assert/strict";
import { SQS_LIMITS } from "../../../src/api/sqs/limits.ts";
import {
  assertRejected,
  attributes,
  type Behaviour,
  ok,
  receive,
  redriveTo,
  set,
} from "./behaviour.ts";
import { MOVE_TASKS } from "./move-tasks.ts";

const SENDING: readonly Behaviour[] = [
  {
    action: "SendMessage",
    behaviour: "the digests of the body, attributes and system attributes",
    service: "each is returned if the message has that part",
    test: async (sqs) => {
      await sqs.createQueue("q");
      const MessageAttributes = { k: { DataType: "String", StringValue: "x" } };
      const input = { QueueUrl: "q", MessageBody: "test", MessageAttributes };
      const sent = await ok(sqs, "SendMessage", input);
      assert.equal(sent["MD5OfMessageBody"], "098f6bcd4621d373cade4e832627b4f6");
      assert.equal(sent["MD5OfMessageAttributes"], "a45daa70926828a2f0a1db3418e6feb4");
      assert.ok(!("MD5OfMessageSystemAttributes" in sent));
    },
  },
  {
    action: "SendMessage",
    behaviour: "a message of exactly the queue's maximum size; one byte more",
    service: "accepted; `InvalidParameterValue`",
    test: async (sqs) => {
      await sqs.createQueue("q", { MaximumMessageSize: "1024" });
      await ok(sqs, "SendMessage", { QueueUrl: "q", MessageBody: "x".repeat(1_024) });
      const longer = sqs.sendMessage("q", "x".repeat(1_025));
      await assertRejected(
        longer,
        "InvalidParameterValue",
        "Message must be shorter than 1024 bytes.",
      );
    },
  },
  {
    action: "SendMessage",
    behaviour: "characters that XML does not allow",
    service: "`InvalidMessageContents`",
    test: async (sqs) => {
      await sqs.createQueue("q");
      await assertRejected(sqs.sendMessage("q", "\u0000"), "InvalidMessageContents");
      await assertRejected(sqs.sendMessage("q", "\ud800"), "InvalidMessageContents");
      await ok(sqs, "SendMessage", { QueueUrl: "q", MessageBody: "\t\r\n\u{10ffff}" });
    },
  },
  {
    action: "SendMessage",
    behaviour: "consecutive periods in an attribute name",
    service: "documented as invalid",
    ours: "`InvalidParameterValue`",
    test: async (sqs) => {
      await sqs.createQueue("q");
      const MessageAttributes = { "a..b": { DataType: "String", StringValue: "x" } };
      const input = { QueueUrl: "q", MessageBody: "x", MessageAttributes };
      await assertRejected(sqs.call("SendMessage", input), "InvalidParameterValue", "a..b");
    },
  },
  {
    action: "SendMessage",
    behaviour: "`AWSTraceHeader`",
    service: "taken from the system attribute, or else from the `X-Amzn-Trace-Id` header",
    test: async (sqs) => {
      await sqs.createQueue("q");
      const headers = { "x-amzn-trace-id": "Root=1" };
      await sqs.call("SendMessage", { QueueUrl: "q", MessageBody: "a" }, headers);
      const [message] = await receive(sqs, "q", { AttributeNames: ["AWSTraceHeader"] });
      assert.deepEqual(message?.["Attributes"], { AWSTraceHeader: "Root=1" });
    },
  },
  {
    action: "SendMessage",
    behaviour: "`MessageGroupId` on a standard queue",
    service: "validated, stored and returned",
    test: async (sqs) => {
      await sqs.createQueue("q");
      const input = { QueueUrl: "q", MessageBody: "a", MessageGroupId: "g" };
      await ok(sqs, "SendMessage", input);
      const [message] = await receive(sqs, "q", { AttributeNames: ["MessageGroupId"] });
      assert.deepEqual(message?.["Attributes"], { MessageGroupId: "g" });
      const bad = { ...input, MessageGroupId: "a b" };
      await assertRejected(
        sqs.call("SendMessage", bad),
        "InvalidParameterValue",
        "MessageGroupId can only",
      );
    },
  },
  {
    action: "ReceiveMessage",
    behaviour:
      "a group of a standard queue has at least 30 messages in flight and more than 10 % of all those in flight (fair queues)",
    service: "quiet groups are served first; recent processing time also counts",
    ours: "groups always take turns. A group with more than 10 % of the messages in flight lets up to two deliveries pass for each of them, so it is slowed down but never starved. Processing time does not count",
    test: async (sqs) => {
      await sqs.createQueue("q");
      const send = async (group: string): Promise<void> => {
        const input = { QueueUrl: "q", MessageBody: "a", MessageGroupId: group };
        await ok(sqs, "SendMessage", input);
      };
      const next = async (): Promise<unknown> => {
        const [message] = await receive(sqs, "q", {
          AttributeNames: ["MessageGroupId"],
          MaxNumberOfMessages: 1,
        });
        return message?.["Attributes"];
      };
      for (let i = 0; i < 10; i++) await send("noisy");
      for (let i = 0; i < 7; i++) await send("quiet");
      const turns = Array.from({ length: 4 }, () => ["noisy", "quiet"]).flat();
      // The tenth delivery would take the oldest message, but its group is waiting for its turn by then.
      for (const MessageGroupId of [...turns, "noisy", "quiet"])
        assert.deepEqual(await next(), { MessageGroupId });
    },
  },
  {
    action: "SendMessageBatch",
    behaviour: "an invalid entry",
    service: "only that entry fails, and is reported by its id",
    test: async (sqs) => {
      await sqs.createQueue("q");
      const entries = [
        { Id: "a", MessageBody: "x" },
        { Id: "b", MessageBody: "x", DelaySeconds: 901 },
      ];
      const output = await ok(sqs, "SendMessageBatch", { QueueUrl: "q", Entries: entries });
      assert.match(JSON.stringify(output["Successful"]), /^\[\{"Id":"a",/);
      assert.match(JSON.stringify(output["Failed"]), /^\[\{"Id":"b","SenderFault":true,/);
    },
  },
  {
    action: "SendMessageBatch",
    behaviour: "no entries; eleven entries; an invalid id; a duplicate id; more than 1 MiB",
    service: "the whole batch is rejected; the checks run in this order",
    test: async (sqs) => {
      await sqs.createQueue("q");
      const send = (entries: readonly Record<string, unknown>[]) =>
        sqs.call("SendMessageBatch", { QueueUrl: "q", Entries: entries });
      const entry = (id: string, length = 1) => ({ Id: id, MessageBody: "x".repeat(length) });
      const eleven = Array.from({ length: 11 }, () => entry("!"));
      const code = (name: string) => `AWS.SimpleQueueService.${name}`;
      await assertRejected(send([]), code("EmptyBatchRequest"));
      await assertRejected(send(eleven), code("TooManyEntriesInBatchRequest"), "You have sent 11.");
      await assertRejected(send([entry("!")]), code("InvalidBatchEntryId"));
      await assertRejected(
        send([entry("a"), entry("a")]),
        code("BatchEntryIdsNotDistinct"),
        "Id a repeated.",
      );
      const long = [entry("a", 1_048_575), entry("b", 2)];
      await assertRejected(send(long), code("BatchRequestTooLong"), "You have sent 1048577 bytes.");
    },
  },
];

const RECEIVING: readonly Behaviour[] = [
  {
    action: "ReceiveMessage",
    behaviour: "ranges of `MaxNumberOfMessages`, `WaitTimeSeconds`, `VisibilityTimeout`",
    service: "1 to 10, 0 to 20, 0 to 43,200",
    test: async (sqs) => {
      await sqs.createQueue("q");
      const wrong = [
        { MaxNumberOfMessages: 11 },
        { WaitTimeSeconds: 21 },
        { VisibilityTimeout: 43_201 },
      ];
      for (const input of wrong) {
        const reply = sqs.call("ReceiveMessage", { QueueUrl: "q", ...input });
        await assertRejected(reply, "InvalidParameterValue", "is invalid. Reason: Must be");
      }
      await receive(sqs, "q", { MaxNumberOfMessages: 10, VisibilityTimeout: 43_200 });
    },
  },
  {
    action: "ReceiveMessage",
    behaviour: "message order in a standard queue",
    service: "best effort",
    ours: "arrival order, unless a message is redelivered; do not rely on it",
    test: async (sqs) => {
      await sqs.createQueue("q");
      for (const body of ["a", "b", "c"]) await sqs.sendMessage("q", body);
      const bodies = (await receive(sqs, "q")).map((message) => message["Body"]);
      assert.deepEqual(bodies, ["a", "b", "c"]);
    },
  },
  {
    action: "ReceiveMessage",
    behaviour: "how many messages a receive returns",
    service: "may omit available messages (short polling)",
    ours: "all available messages, up to the requested number; of a partitioned queue, those of one partition",
    test: async (sqs) => {
      await sqs.createQueue("q");
      for (let at = 0; at < 10; at++) await sqs.sendMessage("q", "a");
      assert.equal((await receive(sqs, "q")).length, 10);
    },
  },
  {
    action: "ReceiveMessage",
    behaviour: "no messages are available",
    service: "`Messages` is omitted; the XML result is empty",
    test: async (sqs) => {
      await sqs.createQueue("q");
      assert.deepEqual(await ok(sqs, "ReceiveMessage", { QueueUrl: "q" }), {});
      const { text } = await sqs.query({ Action: "ReceiveMessage", QueueUrl: "q" });
      assert.match(text, /<ReceiveMessageResult\/>/);
    },
  },
  {
    action: "ReceiveMessage",
    behaviour: "the queue is deleted during a long poll; and then recreated",
    service: "an empty response; the next call gets `NonExistentQueue`",
    test: async (sqs) => {
      const input = { QueueUrl: "q", WaitTimeSeconds: 20 };
      const gone = "AWS.SimpleQueueService.NonExistentQueue";
      await sqs.createQueue("q");
      // In a cluster of three, this puts one poll on each node.
      const polls = [1, 2, 3].map(() => sqs.call("ReceiveMessage", input));
      // These short polls, which take the same paths, and this write give the long polls time to reach the leader.
      await Promise.all(polls.map(() => receive(sqs, "q")));
      await sqs.createQueue("other");
      // Over real connections the write can overtake a poll. There, time advances only once every poll is waiting.
      sqs.clock.advance(0);
      await ok(sqs, "DeleteQueue", { QueueUrl: "q" });
      for (const poll of polls) assert.equal((await poll).text, "{}");
      await assertRejected(sqs.call("ReceiveMessage", input), gone);
      await sqs.createQueue("q");
      const poll = sqs.call("ReceiveMessage", input);
      await ok(sqs, "DeleteQueue", { QueueUrl: "q" });
      await sqs.createQueue("q");
      await sqs.sendMessage("q", "a");
      const { status, text } = await poll;
      assert.match(text, status === 200 ? /^\{\}$|"Body":"a"/ : /QueueDoesNotExist/);
    },
  },
  {
    action: "ReceiveMessage",
    behaviour: "selecting message attributes",
    service: "`All`, `.*`, `*`, names, `prefix.*`; the digest covers what is returned",
    test: async (sqs) => {
      await sqs.createQueue("q", { VisibilityTimeout: "0" });
      const text = (value: string) => ({ DataType: "String", StringValue: value });
      const MessageAttributes = { Hello: text("There"), General: text("Kenobi") };
      await ok(sqs, "SendMessage", { QueueUrl: "q", MessageBody: "a", MessageAttributes });
      const digest = async (name: string): Promise<unknown> => {
        const [message] = await receive(sqs, "q", { MessageAttributeNames: [name] });
        return message?.["MD5OfMessageAttributes"];
      };
      assert.equal(await digest("Hel.*"), "a311262e065454b75da111d535b8dacd");
      assert.equal(await digest("*"), "fca026605781cb4126a1e9044df24232");
      assert.equal(await digest("x"), undefined);
    },
  },
  {
    action: "ReceiveMessage",
    behaviour: "the client disconnects before the response is written",
    service: "the messages stay hidden until their visibility timeout expires",
    ours: "the messages are available again immediately, and the receive is not counted",
    test: async (sqs) => {
      await sqs.createQueue("q");
      await sqs.sendMessage("q", "a");
      const { response } = await sqs.call("ReceiveMessage", { QueueUrl: "q" });
      response.deliveryHooks?.undelivered();
      // The undo goes through the Raft log, so a long poll is needed to wait for it.
      const input = { AttributeNames: ["ApproximateReceiveCount"], WaitTimeSeconds: 20 };
      const [message] = await receive(sqs, "q", input);
      assert.deepEqual(message?.["Attributes"], { ApproximateReceiveCount: "1" });
    },
  },
  {
    action: "ReceiveMessage",
    behaviour: "too many messages in flight",
    service: "`OverLimit` above about 120,000; a long poll gets an empty response instead",
    ours: "the same, at exactly 120,000; no limit with `limits: relaxed`",
    test: async (sqs) => {
      assert.equal(SQS_LIMITS.aws.inFlightMax, 120_000);
      await sqs.createQueue("q");
      for (let at = 0; at < 100; at++) await sqs.sendMessage("q", "a");
      for (let at = 0; at < 10; at++) assert.equal((await receive(sqs, "q")).length, 10);
    },
  },
];

const RECEIPTS: readonly Behaviour[] = [
  {
    action: "DeleteMessage",
    behaviour: "deleting twice; deleting after the visibility timeout has expired",
    service: "succeeds, and the message is deleted",
    test: async (sqs) => {
      await sqs.createQueue("q", { VisibilityTimeout: "1" });
      await sqs.sendMessage("q", "a");
      const ReceiptHandle = await sqs.receiveHandle("q");
      sqs.clock.advance(1_000);
      await ok(sqs, "DeleteMessage", { QueueUrl: "q", ReceiptHandle });
      await ok(sqs, "DeleteMessage", { QueueUrl: "q", ReceiptHandle });
      assert.equal((await receive(sqs, "q")).length, 0);
    },
  },
  {
    action: "DeleteMessage",
    behaviour: "an old receipt handle, after the message was redelivered to another consumer",
    service: "succeeds; the message may be deleted",
    ours: "[always deletes the message](#receipt-handles) of a standard queue",
    test: async (sqs) => {
      await sqs.createQueue("q", { VisibilityTimeout: "1" });
      await sqs.sendMessage("q", "a");
      const ReceiptHandle = await sqs.receiveHandle("q");
      sqs.clock.advance(1_000);
      await receive(sqs, "q");
      await ok(sqs, "DeleteMessage", { QueueUrl: "q", ReceiptHandle });
      sqs.clock.advance(1_000);
      assert.equal((await receive(sqs, "q")).length, 0);
    },
  },
  {
    action: "DeleteMessage",
    behaviour: "a malformed receipt handle",
    service: "`ReceiptHandleIsInvalid`, 404",
    test: async (sqs) => {
      await sqs.createQueue("q");
      const reply = await sqs.call("DeleteMessage", { QueueUrl: "q", ReceiptHandle: "garbage" });
      assert.equal(reply.status, 404);
      await assertRejected(
        reply,
        "ReceiptHandleIsInvalid",
        '"garbage" is not a valid receipt handle.',
      );
    },
  },
  {
    action: "DeleteMessageBatch",
    behaviour: "a malformed receipt handle among valid ones",
    service: "only its entry fails",
    test: async (sqs) => {
      await sqs.createQueue("q");
      await sqs.sendMessage("q", "a");
      const ReceiptHandle = await sqs.receiveHandle("q");
      const entries = [
        { Id: "a", ReceiptHandle },
        { Id: "b", ReceiptHandle: "x" },
      ];
      const output = await ok(sqs, "DeleteMessageBatch", { QueueUrl: "q", Entries: entries });
      assert.deepEqual(output["Successful"], [{ Id: "a" }]);
      assert.match(JSON.stringify(output["Failed"]), /"Code":"ReceiptHandleIsInvalid"/);
    },
  },
  {
    action: "ChangeMessageVisibility",
    behaviour: "a timeout of zero; more than twelve hours in total since the receive",
    service: "the message is available immediately; `InvalidParameterValue`",
    test: async (sqs) => {
      await sqs.createQueue("q");
      await sqs.sendMessage("q", "a");
      const change = async (VisibilityTimeout: number) => {
        const ReceiptHandle = await sqs.receiveHandle("q");
        sqs.clock.advance(1_000);
        const input = { QueueUrl: "q", ReceiptHandle, VisibilityTimeout };
        return sqs.call("ChangeMessageVisibility", input);
      };
      assert.equal((await change(0)).status, 200);
      await assertRejected(
        change(43_200),
        "InvalidParameterValue",
        "beyond the limit [43200 seconds]",
      );
    },
  },
  {
    action: "ChangeMessageVisibility",
    behaviour: "after the visibility timeout has expired, before a redelivery",
    service: "hides the message again",
    test: async (sqs) => {
      await sqs.createQueue("q", { VisibilityTimeout: "1" });
      await sqs.sendMessage("q", "a");
      const ReceiptHandle = await sqs.receiveHandle("q");
      sqs.clock.advance(1_000);
      const input = { QueueUrl: "q", ReceiptHandle, VisibilityTimeout: 60 };
      await ok(sqs, "ChangeMessageVisibility", input);
      assert.equal((await receive(sqs, "q")).length, 0);
    },
  },
  {
    action: "ChangeMessageVisibility",
    behaviour: "an old receipt handle, after the message was redelivered to another consumer",
    service: "may change the timeout",
    ours: "`InvalidParameterValue`, without effect, because another consumer is processing the message",
    test: async (sqs) => {
      await sqs.createQueue("q", { VisibilityTimeout: "1" });
      await sqs.sendMessage("q", "a");
      const ReceiptHandle = await sqs.receiveHandle("q");
      sqs.clock.advance(1_000);
      await receive(sqs, "q", { VisibilityTimeout: 60 });
      const input = { QueueUrl: "q", ReceiptHandle, VisibilityTimeout: 0 };
      await assertRejected(sqs.call("ChangeMessageVisibility", input), "InvalidParameterValue");
      assert.equal((await receive(sqs, "q")).length, 0);
    },
  },
  {
    action: "ChangeMessageVisibility",
    behaviour: "a message that was deleted",
    service: "`InvalidParameterValue`",
    test: async (sqs) => {
      await sqs.createQueue("q");
      await sqs.sendMessage("q", "a");
      const ReceiptHandle = await sqs.receiveHandle("q");
      await ok(sqs, "DeleteMessage", { QueueUrl: "q", ReceiptHandle });
      const input = { QueueUrl: "q", ReceiptHandle, VisibilityTimeout: 60 };
      const part = "Message does not exist or is not available for visibility timeout change.";
      await assertRejected(
        sqs.call("ChangeMessageVisibility", input),
        "InvalidParameterValue",
        part,
      );
    },
  },
  {
    action: "ChangeMessageVisibilityBatch",
    behaviour: "an entry with a timeout out of range",
    service: "only that entry fails",
    test: async (sqs) => {
      await sqs.createQueue("q");
      const entries = [{ Id: "a", ReceiptHandle: "x", VisibilityTimeout: 43_201 }];
      const input = { QueueUrl: "q", Entries: entries };
      const output = await ok(sqs, "ChangeMessageVisibilityBatch", input);
      assert.match(JSON.stringify(output["Failed"]), /"Id":"a".*"Code":"InvalidParameterValue"/);
    },
  },
];

const DEAD_LETTERING: readonly Behaviour[] = [
  {
    action: "Dead letters",
    behaviour: "a message received `maxReceiveCount` times",
    service:
      "is moved at the next receive, keeping its id, attributes, receive count and sent time",
    ours: "keeps the same data, but is moved as soon as its last visibility timeout expires, even if no consumer receives any more. The last receipt handle is then stale: a delete succeeds without removing the dead-lettered message, and a visibility change is `InvalidParameterValue`. (In a FIFO queue the message is moved at the next receive.)",
    test: async (sqs) => {
      await sqs.createQueue("dead");
      await sqs.createQueue("q", { VisibilityTimeout: "0", RedrivePolicy: redriveTo("dead", 1) });
      await sqs.sendMessage("q", "a");
      const [alive] = await receive(sqs, "q");
      assert.equal((await receive(sqs, "q")).length, 0);
      const [dead] = await receive(sqs, "dead", { AttributeNames: ["ApproximateReceiveCount"] });
      assert.equal(dead?.["MessageId"], alive?.["MessageId"]);
      assert.deepEqual(dead?.["Attributes"], { ApproximateReceiveCount: "2" });
      const shown = await attributes(sqs, "dead", "ApproximateNumberOfMessagesNotVisible");
      assert.deepEqual(shown, { ApproximateNumberOfMessagesNotVisible: "1" });
      await set(sqs, "q", { VisibilityTimeout: "5" });
      await sqs.sendMessage("q", "b");
      const handle = await sqs.receiveHandle("q");
      sqs.clock.advance(6_000);
      const late = { QueueUrl: "q", ReceiptHandle: handle };
      await ok(sqs, "DeleteMessage", late);
      const change = sqs.call("ChangeMessageVisibility", { ...late, VisibilityTimeout: 9 });
      await assertRejected(change, "InvalidParameterValue", "Message does not exist");
      assert.equal((await receive(sqs, "dead")).length, 1);
    },
  },
];

export const MESSAGES: readonly Behaviour[] = [
  ...SENDING,
  ...RECEIVING,
  ...RECEIPTS,
  ...DEAD_LETTERING,
  ...MOVE_TASKS,
];
