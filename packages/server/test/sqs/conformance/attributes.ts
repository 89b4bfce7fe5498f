/**
 * Conformance rows for queue attributes: which values are accepted, which are returned, and when a change takes effect.
 */
import assert from "node:assert/strict";
import {
  assertRejected,
  attributes,
  type Behaviour,
  ok,
  receive,
  redriveTo,
  set,
} from "./behaviour.ts";

export const ATTRIBUTES: readonly Behaviour[] = [
  {
    action: "GetQueueAttributes",
    behaviour: "`All` on a new queue; no names; an unknown name",
    service: "twelve attributes; none; `InvalidAttributeName`",
    test: async (sqs) => {
      await sqs.createQueue("q");
      assert.equal(Object.keys(Object(await attributes(sqs, "q", "All"))).length, 12);
      assert.equal(await attributes(sqs, "q"), undefined);
      const input = { QueueUrl: "q", AttributeNames: ["Foobar"] };
      const code = "InvalidAttributeName";
      await assertRejected(
        sqs.call("GetQueueAttributes", input),
        code,
        "Unknown Attribute Foobar.",
      );
    },
  },
  {
    action: "GetQueueAttributes",
    behaviour: "`ApproximateNumberOfMessages` and related counts",
    service: "approximate, up to a minute old",
    ours: "exact at the time of the call",
    test: async (sqs) => {
      await sqs.createQueue("q");
      await sqs.sendMessage("q", "a");
      const shown = await attributes(sqs, "q", "ApproximateNumberOfMessages");
      assert.deepEqual(shown, { ApproximateNumberOfMessages: "1" });
    },
  },
  {
    action: "SetQueueAttributes",
    behaviour: "when a change takes effect",
    service: "within 60 seconds, retention within 15 minutes",
    ours: "immediately, retention within a second",
    test: async (sqs) => {
      await sqs.createQueue("q");
      await sqs.sendMessage("q", "a");
      await set(sqs, "q", { VisibilityTimeout: "0" });
      await receive(sqs, "q");
      assert.equal((await receive(sqs, "q")).length, 1);
    },
  },
  {
    action: "SetQueueAttributes",
    behaviour: "a call on any node that depends on a change just made",
    service: "may use the old value for 60 seconds",
    ours: "uses the new value",
    test: async (sqs) => {
      const send = (queue: string, length: number, more = {}) =>
        sqs.call("SendMessage", { QueueUrl: queue, MessageBody: "x".repeat(length), ...more });
      await sqs.createQueue("q");
      for (let round = 0; round < 3; round++) {
        await set(sqs, "q", { MaximumMessageSize: "1024" });
        await assertRejected(send("q", 1_025), "InvalidParameterValue", "shorter than 1024 bytes.");
        await set(sqs, "q", { MaximumMessageSize: "2048" });
        assert.equal((await send("q", 1_025)).status, 200);
      }
      await sqs.createQueue("q.fifo", { FifoQueue: "true" });
      const group = { MessageGroupId: "g" };
      for (let round = 0; round < 3; round++) {
        await set(sqs, "q.fifo", { ContentBasedDeduplication: "true" });
        assert.equal((await send("q.fifo", 1, group)).status, 200);
        await set(sqs, "q.fifo", { ContentBasedDeduplication: "false" });
        await assertRejected(
          send("q.fifo", 1, group),
          "InvalidParameterValue",
          "MessageDeduplicationId",
        );
      }
      await sqs.createQueue("empty");
      await set(sqs, "empty", { ReceiveMessageWaitTimeSeconds: "20" });
      const received = receive(sqs, "empty");
      await sqs.sendMessage("empty", "a");
      assert.equal((await received).length, 1);
    },
  },
  {
    action: "SetQueueAttributes",
    behaviour:
      "a `Policy` with 8 actions in a statement, 51 principals or 11 conditions; with 21 statements or 8,193 bytes",
    service: "`OverLimit`; `InvalidAttributeValue`",
    test: async (sqs) => {
      await sqs.createQueue("q");
      const statement = { Effect: "Allow", Principal: "*", Action: "sqs:*" };
      const policy = (...statements: object[]): Record<string, string> => {
        return {
          Policy: JSON.stringify({
            Statement: statements.map((each) => ({ ...statement, ...each })),
          }),
        };
      };
      const names = (count: number): string[] => Array.from({ length: count }, (_, at) => `a${at}`);
      const conditions = { StringEquals: Object.fromEntries(names(11).map((name) => [name, "x"])) };
      await assertRejected(set(sqs, "q", policy({ Action: names(8) })), "OverLimit");
      await assertRejected(set(sqs, "q", policy({ Principal: { AWS: names(51) } })), "OverLimit");
      await assertRejected(set(sqs, "q", policy({ Condition: conditions })), "OverLimit");
      const many = Array.from({ length: 21 }, () => statement);
      await assertRejected(set(sqs, "q", policy(...many)), "InvalidAttributeValue");
      await assertRejected(
        set(sqs, "q", policy({ Sid: "x".repeat(8_192) })),
        "InvalidAttributeValue",
      );
    },
  },
  {
    action: "SetQueueAttributes",
    behaviour: "an empty `Policy`, `RedrivePolicy` or `KmsMasterKeyId`",
    service: "removes the attribute",
    test: async (sqs) => {
      await sqs.createQueue("q", {
        KmsMasterKeyId: "k",
        Policy: '{"Statement":{"Effect":"Deny","Principal":"*","Action":"*"}}',
      });
      await set(sqs, "q", { KmsMasterKeyId: "", Policy: "", RedrivePolicy: "" });
      assert.equal(await attributes(sqs, "q", "KmsMasterKeyId", "Policy"), undefined);
    },
  },
  {
    action: "SetQueueAttributes",
    behaviour: "`SqsManagedSseEnabled` on a queue with a `KmsMasterKeyId`",
    service: "removes the KMS key, because only one encryption type can be active",
    test: async (sqs) => {
      const names = ["KmsMasterKeyId", "KmsDataKeyReusePeriodSeconds", "SqsManagedSseEnabled"];
      await sqs.createQueue("q", { KmsMasterKeyId: "k" });
      assert.deepEqual(await attributes(sqs, "q", ...names), {
        KmsMasterKeyId: "k",
        KmsDataKeyReusePeriodSeconds: "300",
        SqsManagedSseEnabled: "false",
      });
      await set(sqs, "q", { SqsManagedSseEnabled: "true" });
      assert.deepEqual(await attributes(sqs, "q", ...names), { SqsManagedSseEnabled: "true" });
    },
  },
  {
    action: "SetQueueAttributes",
    behaviour: "`KmsDataKeyReusePeriodSeconds` without a KMS key",
    service: "accepted, but not returned",
    test: async (sqs) => {
      await sqs.createQueue("q");
      assert.equal((await set(sqs, "q", { KmsDataKeyReusePeriodSeconds: "60" })).status, 200);
      assert.equal(await attributes(sqs, "q", "KmsDataKeyReusePeriodSeconds"), undefined);
    },
  },
  {
    action: "SetQueueAttributes",
    behaviour: "`KmsMasterKeyId`",
    service: "messages are encrypted with that key; `SqsManagedSseEnabled` becomes false",
    ours: "stored and returned by the same rules, but without effect: use disk encryption for encryption at rest",
    test: async (sqs) => {
      await sqs.createQueue("q", { KmsMasterKeyId: "k" });
      const shown = await attributes(sqs, "q", "SqsManagedSseEnabled");
      assert.deepEqual(shown, { SqsManagedSseEnabled: "false" });
      const both = { KmsMasterKeyId: "k", SqsManagedSseEnabled: "true" };
      await assertRejected(set(sqs, "q", both), "InvalidAttributeName", "You can use one type of");
    },
  },
  {
    action: "SetQueueAttributes",
    behaviour: "`RedrivePolicy` whose target does not exist or does not allow the source",
    service: "`InvalidParameterValue`",
    test: async (sqs) => {
      await sqs.createQueue("q");
      const policy = { RedrivePolicy: redriveTo("dead", 3) };
      await assertRejected(set(sqs, "q", policy), "InvalidParameterValue", "does not exist");
      await sqs.createQueue("dead", { RedriveAllowPolicy: '{"redrivePermission":"denyAll"}' });
      await assertRejected(set(sqs, "q", policy), "InvalidParameterValue", "RedriveAllowPolicy");
    },
  },
  {
    action: "SetQueueAttributes",
    behaviour: "`RedrivePolicy` whose target has been deleted",
    service: "is still returned",
    ours: "is no longer returned, and messages stay in the source queue: set it again once a target exists",
    test: async (sqs) => {
      await sqs.createQueue("dead");
      await sqs.createQueue("q", { RedrivePolicy: redriveTo("dead", 1) });
      assert.notEqual(await attributes(sqs, "q", "RedrivePolicy"), undefined);
      await ok(sqs, "DeleteQueue", { QueueUrl: "dead" });
      assert.equal(await attributes(sqs, "q", "RedrivePolicy"), undefined);
    },
  },
  {
    action: "SetQueueAttributes",
    behaviour: "region and account in an ARN",
    service: "must be the queue's own",
    ours: "are ignored, so that policies written for Amazon SQS work unchanged",
    test: async (sqs) => {
      await sqs.createQueue("q");
      await sqs.createQueue("dead");
      const target = "arn:aws:sqs:mars-north-1:111111111111:dead";
      const text = JSON.stringify({ deadLetterTargetArn: target, maxReceiveCount: 3 });
      assert.equal((await set(sqs, "q", { RedrivePolicy: text })).status, 200);
    },
  },
];
