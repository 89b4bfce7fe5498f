/**
 * Conformance rows for queue attributes: which values are accepted, which are returned, and when a change takes effect.
 */
import assert from "node:assert/strict";
import { attributes, type Behaviour, ok, receive, redriveTo, refused, set } from "./behaviour.ts";

export const ATTRIBUTES: readonly Behaviour[] = [
  {
    action: "GetQueueAttributes",
    behaviour: "`All` of a fresh queue; no names; an unknown name",
    service: "twelve attributes; none; `InvalidAttributeName`",
    test: async (sqs) => {
      await sqs.createQueue("q");
      assert.equal(Object.keys(Object(await attributes(sqs, "q", "All"))).length, 12);
      assert.equal(await attributes(sqs, "q"), undefined);
      const input = { QueueUrl: "q", AttributeNames: ["Foobar"] };
      const code = "InvalidAttributeName";
      await refused(sqs.call("GetQueueAttributes", input), code, "Unknown Attribute Foobar.");
    },
  },
  {
    action: "GetQueueAttributes",
    behaviour: "`ApproximateNumberOfMessages` and the like",
    service: "approximate, a minute behind",
    ours: "exact, as of the call",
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
    ours: "at once",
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
    behaviour: "a call right after it that depends on it, at any node",
    service: "may be judged by the old value for 60 seconds",
    ours: "is judged by the new one",
    test: async (sqs) => {
      const send = (queue: string, length: number, more = {}) =>
        sqs.call("SendMessage", { QueueUrl: queue, MessageBody: "x".repeat(length), ...more });
      await sqs.createQueue("q");
      for (let turn = 0; turn < 3; turn++) {
        await set(sqs, "q", { MaximumMessageSize: "1024" });
        await refused(send("q", 1_025), "InvalidParameterValue", "shorter than 1024 bytes.");
        await set(sqs, "q", { MaximumMessageSize: "2048" });
        assert.equal((await send("q", 1_025)).status, 200);
      }
      await sqs.createQueue("q.fifo", { FifoQueue: "true" });
      const group = { MessageGroupId: "g" };
      for (let turn = 0; turn < 3; turn++) {
        await set(sqs, "q.fifo", { ContentBasedDeduplication: "true" });
        assert.equal((await send("q.fifo", 1, group)).status, 200);
        await set(sqs, "q.fifo", { ContentBasedDeduplication: "false" });
        await refused(send("q.fifo", 1, group), "InvalidParameterValue", "MessageDeduplicationId");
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
      "a `Policy` of 8 actions in a statement, 51 principals, 11 conditions; of 21 statements or 8,193 bytes",
    service: "`OverLimit`; `InvalidAttributeValue`",
    test: async (sqs) => {
      await sqs.createQueue("q");
      const right = { Effect: "Allow", Principal: "*", Action: "sqs:*" };
      const policy = (...statements: object[]): Record<string, string> => {
        return {
          Policy: JSON.stringify({ Statement: statements.map((each) => ({ ...right, ...each })) }),
        };
      };
      const names = (count: number): string[] => Array.from({ length: count }, (_, at) => `a${at}`);
      const conditions = { StringEquals: Object.fromEntries(names(11).map((name) => [name, "x"])) };
      await refused(set(sqs, "q", policy({ Action: names(8) })), "OverLimit");
      await refused(set(sqs, "q", policy({ Principal: { AWS: names(51) } })), "OverLimit");
      await refused(set(sqs, "q", policy({ Condition: conditions })), "OverLimit");
      const many = Array.from({ length: 21 }, () => right);
      await refused(set(sqs, "q", policy(...many)), "InvalidAttributeValue");
      await refused(set(sqs, "q", policy({ Sid: "x".repeat(8_192) })), "InvalidAttributeValue");
    },
  },
  {
    action: "SetQueueAttributes",
    behaviour: "an empty `Policy`, `RedrivePolicy`, `KmsMasterKeyId`",
    service: "removes it",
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
    service: "takes the key's place: one kind of encryption at a time",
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
    behaviour: "`KmsDataKeyReusePeriodSeconds` without a key",
    service: "taken, and not shown",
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
    ours: "stored and shown with the same rules; encryption at rest is the disk's business",
    test: async (sqs) => {
      await sqs.createQueue("q", { KmsMasterKeyId: "k" });
      const shown = await attributes(sqs, "q", "SqsManagedSseEnabled");
      assert.deepEqual(shown, { SqsManagedSseEnabled: "false" });
      const both = { KmsMasterKeyId: "k", SqsManagedSseEnabled: "true" };
      await refused(set(sqs, "q", both), "InvalidAttributeName", "You can use one type of");
    },
  },
  {
    action: "SetQueueAttributes",
    behaviour: "`RedrivePolicy` whose target is not there, or does not allow it",
    service: "`InvalidParameterValue`",
    test: async (sqs) => {
      await sqs.createQueue("q");
      const policy = { RedrivePolicy: redriveTo("dead", 3) };
      await refused(set(sqs, "q", policy), "InvalidParameterValue", "does not exist");
      await sqs.createQueue("dead", { RedriveAllowPolicy: '{"redrivePermission":"denyAll"}' });
      await refused(set(sqs, "q", policy), "InvalidParameterValue", "RedriveAllowPolicy");
    },
  },
  {
    action: "SetQueueAttributes",
    behaviour: "`RedrivePolicy` whose target was deleted since",
    service: "stays as a text",
    ours: "is not shown any more, and its messages stay where they are: set it again once there is a target",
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
    ours: "are ignored, so that policies written for a hosted queue can be used as they are",
    test: async (sqs) => {
      await sqs.createQueue("q");
      await sqs.createQueue("dead");
      const target = "arn:aws:sqs:mars-north-1:111111111111:dead";
      const text = JSON.stringify({ deadLetterTargetArn: target, maxReceiveCount: 3 });
      assert.equal((await set(sqs, "q", { RedrivePolicy: text })).status, 200);
    },
  },
];
