/**
 * Conformance rows for queues: creating, finding, listing, purging and deleting them, and their tags and permissions.
 */
import assert from "node:assert/strict";
import { QUEUES_URL } from "../sqs-caller.ts";
import { ATTRIBUTES } from "./attributes.ts";
import {
  ARN,
  assertRejected,
  attributes,
  type Behaviour,
  ok,
  receive,
  redriveTo,
} from "./behaviour.ts";

const CREATION: readonly Behaviour[] = [
  {
    action: "CreateQueue",
    behaviour: "a name of 1 to 80 letters, digits, hyphens and underscores",
    service: "accepted; other names are `InvalidParameterValue`",
    test: async (sqs) => {
      await ok(sqs, "CreateQueue", { QueueName: "x".repeat(80) });
      for (const name of ["x".repeat(81), "a b", "a.fifo"]) {
        const message = "Can only include alphanumeric characters, hyphens, or underscores.";
        await assertRejected(
          sqs.call("CreateQueue", { QueueName: name }),
          "InvalidParameterValue",
          message,
        );
      }
    },
  },
  {
    action: "CreateQueue",
    behaviour: "an existing queue, with no attributes or equal ones",
    service: "returns the queue's URL; tags are not compared",
    test: async (sqs) => {
      const url = await sqs.createQueue("q", { DelaySeconds: "5" });
      const input = { QueueName: "q", Attributes: { DelaySeconds: "5" }, tags: { a: "b" } };
      assert.deepEqual(await ok(sqs, "CreateQueue", input), { QueueUrl: url });
      assert.deepEqual(await ok(sqs, "CreateQueue", { QueueName: "q" }), { QueueUrl: url });
    },
  },
  {
    action: "CreateQueue",
    behaviour: "an existing queue, with a different attribute value",
    service: "`QueueAlreadyExists`, naming the attribute",
    test: async (sqs) => {
      await sqs.createQueue("q");
      const input = { QueueName: "q", Attributes: { DelaySeconds: "5" } };
      await assertRejected(
        sqs.call("CreateQueue", input),
        "QueueAlreadyExists",
        "attribute DelaySeconds",
      );
    },
  },
  {
    action: "CreateQueue",
    behaviour: "right after a queue of that name was deleted",
    service: "`QueueDeletedRecently` for 60 seconds",
    ours: "accepted, because deletion completes immediately",
    test: async (sqs) => {
      await sqs.createQueue("q");
      await ok(sqs, "DeleteQueue", { QueueUrl: "q" });
      await ok(sqs, "CreateQueue", { QueueName: "q" });
    },
  },
  {
    action: "CreateQueue",
    behaviour: "a FIFO queue",
    service: "created; its name must end in `.fifo`",
    test: async (sqs) => {
      const fifo = { FifoQueue: "true" };
      const input = { QueueName: "q.fifo", Attributes: fifo };
      await ok(sqs, "CreateQueue", input);
      await assertRejected(
        sqs.call("CreateQueue", { ...input, QueueName: "q" }),
        "InvalidParameterValue",
      );
    },
  },
  {
    action: "CreateQueue",
    behaviour: "`FifoQueue=false`",
    service: "`InvalidAttributeName`",
    test: async (sqs) => {
      const input = { QueueName: "q", Attributes: { FifoQueue: "false" } };
      await assertRejected(sqs.call("CreateQueue", input), "InvalidAttributeName", "FifoQueue.");
    },
  },
  {
    action: "DeleteQueue",
    behaviour: "a queue with messages",
    service: "deleted within 60 seconds",
    ours: "deleted immediately",
    test: async (sqs) => {
      await sqs.createQueue("q");
      await ok(sqs, "DeleteQueue", { QueueUrl: "q" });
      const again = sqs.call("DeleteQueue", { QueueUrl: "q" });
      await assertRejected(again, "AWS.SimpleQueueService.NonExistentQueue");
    },
  },
  {
    action: "GetQueueUrl",
    behaviour: "`QueueOwnerAWSAccountId`",
    service: "selects another account's queue",
    ours: "ignored, because a cluster has a single account",
    test: async (sqs) => {
      const url = await sqs.createQueue("q");
      const input = { QueueName: "q", QueueOwnerAWSAccountId: "111111111111" };
      assert.deepEqual(await ok(sqs, "GetQueueUrl", input), { QueueUrl: url });
    },
  },
  {
    action: "ListQueues",
    behaviour: "more queues than `MaxResults`",
    service: "returns a `NextToken`; without `MaxResults`, at most 1,000 queues and no token",
    test: async (sqs) => {
      for (const name of ["a", "b", "c"]) await sqs.createQueue(name);
      const first = await ok(sqs, "ListQueues", { MaxResults: 2 });
      const { NextToken: token } = first;
      const rest = await ok(sqs, "ListQueues", { MaxResults: 2, NextToken: token });
      assert.deepEqual(rest, { QueueUrls: [`${QUEUES_URL}/c`] });
    },
  },
  {
    action: "ListQueues",
    behaviour: "the order of the queues",
    service: "unspecified",
    ours: "sorted by name",
    test: async (sqs) => {
      for (const name of ["b", "a"]) await sqs.createQueue(name);
      const urls = ["a", "b"].map((name) => `${QUEUES_URL}/${name}`);
      assert.deepEqual(await ok(sqs, "ListQueues", {}), { QueueUrls: urls });
    },
  },
  {
    action: "ListDeadLetterSourceQueues",
    behaviour: "the source queues of a dead-letter queue",
    service: "returned in the member `queueUrls`",
    test: async (sqs) => {
      await sqs.createQueue("dead");
      await sqs.createQueue("q", { RedrivePolicy: redriveTo("dead", 3) });
      const output = await ok(sqs, "ListDeadLetterSourceQueues", { QueueUrl: "dead" });
      assert.deepEqual(output, { queueUrls: [`${QUEUES_URL}/q`] });
    },
  },
  {
    action: "PurgeQueue",
    behaviour: "twice within 60 seconds",
    service: "`PurgeQueueInProgress`, 403",
    test: async (sqs) => {
      await sqs.createQueue("q");
      await ok(sqs, "PurgeQueue", { QueueUrl: "q" });
      const code = "AWS.SimpleQueueService.PurgeQueueInProgress";
      await assertRejected(sqs.call("PurgeQueue", { QueueUrl: "q" }), code, "every 60 seconds.");
      sqs.clock.advance(60_000);
      await ok(sqs, "PurgeQueue", { QueueUrl: "q" });
    },
  },
  {
    action: "PurgeQueue",
    behaviour: "in-flight and delayed messages",
    service: "are also deleted",
    test: async (sqs) => {
      await sqs.createQueue("q", { VisibilityTimeout: "5" });
      await sqs.sendMessage("q", "a");
      await receive(sqs, "q");
      await ok(sqs, "PurgeQueue", { QueueUrl: "q" });
      sqs.clock.advance(5_000);
      assert.equal((await receive(sqs, "q")).length, 0);
    },
  },
];

const TAGS_AND_PERMISSIONS: readonly Behaviour[] = [
  {
    action: "TagQueue",
    behaviour: "an existing tag key; more than fifty tags",
    service: "overwritten; rejected",
    test: async (sqs) => {
      await sqs.createQueue("q");
      await ok(sqs, "TagQueue", { QueueUrl: "q", Tags: { a: "1" } });
      await ok(sqs, "TagQueue", { QueueUrl: "q", Tags: { a: "2" } });
      assert.deepEqual(await ok(sqs, "ListQueueTags", { QueueUrl: "q" }), { Tags: { a: "2" } });
      const many = Object.fromEntries(Array.from({ length: 50 }, (_, at) => [`k${at}`, ""]));
      const code = "InvalidParameterValue";
      await assertRejected(
        sqs.call("TagQueue", { QueueUrl: "q", Tags: many }),
        code,
        "Too many tags",
      );
    },
  },
  {
    action: "TagQueue",
    behaviour: "the total size of a queue's tags",
    service: "limited only by the length of each tag",
    ours: "at most 24,576 bytes, which fits fifty full-length ASCII tags",
    test: async (sqs) => {
      await sqs.createQueue("q");
      const tags = (letter: string): Record<string, string> =>
        Object.fromEntries(
          Array.from({ length: 50 }, (_, at) => [
            `${100 + at}${"k".repeat(125)}`,
            letter.repeat(256),
          ]),
        );
      await ok(sqs, "TagQueue", { QueueUrl: "q", Tags: tags("v") });
      const input = { QueueUrl: "q", Tags: tags("é") };
      await assertRejected(sqs.call("TagQueue", input), "InvalidParameterValue", "24576 bytes");
    },
  },
  {
    action: "UntagQueue",
    behaviour: "unknown tag keys",
    service: "ignored",
    test: async (sqs) => {
      await sqs.createQueue("q");
      await ok(sqs, "UntagQueue", { QueueUrl: "q", TagKeys: ["x"] });
    },
  },
  {
    action: "ListQueueTags",
    behaviour: "a queue without tags",
    service: "`Tags` is omitted",
    test: async (sqs) => {
      await sqs.createQueue("q");
      assert.deepEqual(await ok(sqs, "ListQueueTags", { QueueUrl: "q" }), {});
    },
  },
  {
    action: "AddPermission",
    behaviour: "a statement in the queue's policy",
    service: "stored, returned and enforced",
    ours: "stored, returned, and enforced when authentication is on; an account number refers to the access key with that id ([policies](../operate/security.md#queue-policies))",
    test: async (sqs) => {
      await sqs.createQueue("q");
      const grant = { AWSAccountIds: ["111111111111"], Actions: ["SendMessage"] };
      await ok(sqs, "AddPermission", { QueueUrl: "q", Label: "l", ...grant });
      const shown = JSON.stringify(await attributes(sqs, "q", "Policy"));
      assert.ok(shown.includes("SQS:SendMessage") && shown.includes(`${ARN}:q/SQSDefaultPolicy`));
    },
  },
  {
    action: "AddPermission",
    behaviour: "more than seven actions",
    service: "`OverLimit`",
    test: async (sqs) => {
      await sqs.createQueue("q");
      const Actions = Array.from({ length: 8 }, () => "SendMessage");
      const input = { QueueUrl: "q", Label: "l", AWSAccountIds: ["111111111111"], Actions };
      await assertRejected(sqs.call("AddPermission", input), "OverLimit", "maximum allowed is 7.");
    },
  },
  {
    action: "RemovePermission",
    behaviour: "removing the last statement",
    service: "also removes the policy",
    test: async (sqs) => {
      await sqs.createQueue("q");
      const grant = { AWSAccountIds: ["111111111111"], Actions: ["*"] };
      await ok(sqs, "AddPermission", { QueueUrl: "q", Label: "l", ...grant });
      await ok(sqs, "RemovePermission", { QueueUrl: "q", Label: "l" });
      assert.equal(await attributes(sqs, "q", "Policy"), undefined);
      const again = sqs.call("RemovePermission", { QueueUrl: "q", Label: "l" });
      await assertRejected(again, "InvalidParameterValue", "can't find label.");
    },
  },
];

export const QUEUES: readonly Behaviour[] = [...CREATION, ...ATTRIBUTES, ...TAGS_AND_PERMISSIONS];
