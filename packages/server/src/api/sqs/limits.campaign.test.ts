/**
 * Tests every SQS limit of both profiles at and beyond its boundary, and the automatic creation of queues on first use.
 */
import { describe, expect, test } from "vitest";
import { SqsCaller, type SqsReply } from "../../../test/sqs/sqs-caller.ts";
import { SQS_LIMITS, type SqsLimits } from "./limits.ts";

const PROFILES = ["aws", "relaxed"] as const;

async function callerOf(limits: SqsLimits): Promise<SqsCaller> {
  const sqs = new SqsCaller({}, { limits });
  await sqs.createQueue("q", { VisibilityTimeout: "600" });
  return sqs;
}

function codeOf(reply: SqsReply): string {
  return reply.headers["x-amzn-query-error"]?.split(";")[0] ?? String(reply.status);
}

function entries(count: number, bytes = 1): unknown[] {
  const MessageBody = "x".repeat(bytes);
  return Array.from({ length: count }, (_, at) => ({ Id: String(at), MessageBody }));
}

describe.each(PROFILES)("SQS limits in the %s profile", (profile) => {
  const limits = SQS_LIMITS[profile];
  const { delaySeconds, visibilitySeconds, waitSeconds, receiveMessages } = limits;

  test.each([
    ["SendMessage", { MessageBody: "a" }, "DelaySeconds", delaySeconds],
    ["ReceiveMessage", {}, "MaxNumberOfMessages", receiveMessages],
    ["ReceiveMessage", {}, "VisibilityTimeout", visibilitySeconds],
  ] as const)(
    "%s %o accepts %s within its range and rejects it outside",
    async (action, input, name, { min, max }) => {
      const sqs = await callerOf(limits);
      const retention = { MessageRetentionPeriod: String(limits.retentionSeconds.max) };
      await sqs.call("SetQueueAttributes", { QueueUrl: "q", Attributes: retention });
      for (const value of [min, max]) {
        const reply = await sqs.call(action, { ...input, QueueUrl: "q", [name]: value });
        expect([value, codeOf(reply)]).toEqual([value, "200"]);
      }
      for (const value of [min - 1, max + 1]) {
        const reply = await sqs.call(action, { ...input, QueueUrl: "q", [name]: value });
        expect(codeOf(reply)).toBe("InvalidParameterValue");
        expect(reply.output["message"]).toContain(
          `Value ${value} for parameter ${name} is invalid.`,
        );
        expect(reply.output["message"]).toContain(String(max));
      }
    },
  );

  test("WaitTimeSeconds is accepted at its maximum and rejected above it", async () => {
    const sqs = await callerOf(limits);
    await sqs.sendMessage("q", "a");
    for (const WaitTimeSeconds of [waitSeconds.max, waitSeconds.max + 1]) {
      const reply = await sqs.call("ReceiveMessage", { QueueUrl: "q", WaitTimeSeconds });
      const isWithin = WaitTimeSeconds <= waitSeconds.max;
      expect(codeOf(reply)).toBe(isWithin ? "200" : "InvalidParameterValue");
    }
  });

  test.each([
    ["DelaySeconds", delaySeconds],
    ["MaximumMessageSize", limits.messageBytes],
    ["MessageRetentionPeriod", limits.retentionSeconds],
    ["ReceiveMessageWaitTimeSeconds", waitSeconds],
    ["VisibilityTimeout", visibilitySeconds],
  ])(
    "the queue attribute %s is accepted within its range and rejected outside",
    async (name, { min, max }) => {
      const sqs = await callerOf(limits);
      const set = async (value: number): Promise<string> => {
        const Attributes = { [name]: String(value) };
        return codeOf(await sqs.call("SetQueueAttributes", { QueueUrl: "q", Attributes }));
      };
      expect(await set(min)).toBe("200");
      expect(await set(max)).toBe("200");
      expect(await set(min - 1)).toBe("InvalidAttributeValue");
      expect(await set(max + 1)).toBe("InvalidAttributeValue");
    },
  );

  test("a batch is accepted at the entry limit and rejected above it", async () => {
    const sqs = await callerOf(limits);
    const send = async (count: number): Promise<SqsReply> =>
      sqs.call("SendMessageBatch", { QueueUrl: "q", Entries: entries(count) });
    expect(codeOf(await send(limits.batchEntriesMax))).toBe("200");
    const more = await send(limits.batchEntriesMax + 1);
    expect(codeOf(more)).toBe("AWS.SimpleQueueService.TooManyEntriesInBatchRequest");
    expect(more.output["message"]).toContain(`are ${limits.batchEntriesMax}. You have sent`);
  });

  test("a batch is accepted at the size limit and rejected above it", async () => {
    const sqs = await callerOf(limits);
    const send = async (more: number): Promise<SqsReply> => {
      const Entries = entries(8, limits.batchBytesMax / 8);
      Entries[0] = { Id: "0", MessageBody: "x".repeat(limits.batchBytesMax / 8 + more) };
      return sqs.call("SendMessageBatch", { QueueUrl: "q", Entries });
    };
    expect(codeOf(await send(0))).toBe("200");
    expect(codeOf(await send(1))).toBe("AWS.SimpleQueueService.BatchRequestTooLong");
  });
});

describe("in-flight message limit", () => {
  const few: SqsLimits = { ...SQS_LIMITS.aws, inFlightMax: 12 };

  async function filled(limits: SqsLimits): Promise<SqsCaller> {
    const sqs = await callerOf(limits);
    await sqs.call("SendMessageBatch", { QueueUrl: "q", Entries: entries(10) });
    await sqs.call("SendMessageBatch", { QueueUrl: "q", Entries: entries(10) });
    return sqs;
  }

  async function receive(sqs: SqsCaller, input = {}): Promise<SqsReply> {
    return sqs.call("ReceiveMessage", { QueueUrl: "q", MaxNumberOfMessages: 10, ...input });
  }

  function count({ output }: SqsReply): number {
    const { Messages: messages } = output;
    return Array.isArray(messages) ? messages.length : 0;
  }

  test("the in-flight limit is 120,000 in the aws profile and absent in the relaxed profile", () => {
    expect(SQS_LIMITS.aws.inFlightMax).toBe(120_000);
    expect(SQS_LIMITS.relaxed.inFlightMax).toBeUndefined();
  });

  test("receives return messages up to the in-flight limit and then fail with OverLimit", async () => {
    const sqs = await filled(few);
    expect(count(await receive(sqs))).toBe(10);
    expect(count(await receive(sqs))).toBe(2);
    const rejected = await receive(sqs);
    expect([rejected.status, codeOf(rejected)]).toEqual([403, "OverLimit"]);
  });

  test("a long poll at the in-flight limit returns empty, or gets a message once another is deleted", async () => {
    const sqs = await filled(few);
    await receive(sqs);
    const handle = await sqs.receiveHandle("q");
    await receive(sqs);
    const timingOut = receive(sqs, { WaitTimeSeconds: 2 });
    // Let the pending promises run, so that the poll is waiting.
    await new Promise(setImmediate);
    sqs.clock.advance(2_000);
    expect((await timingOut).output).toEqual({});
    const waiting = receive(sqs, { WaitTimeSeconds: 20 });
    await sqs.call("DeleteMessage", { QueueUrl: "q", ReceiptHandle: handle });
    sqs.clock.advance(1_000);
    expect(count(await waiting)).toBe(1);
  });
});

describe("automatic queue creation", () => {
  const missing = "AWS.SimpleQueueService.NonExistentQueue";

  test.each([
    ["GetQueueUrl", { QueueName: "new" }],
    ["ReceiveMessage", { QueueUrl: "new" }],
    ["SendMessage", { QueueUrl: "http://a/000000000000/new", MessageBody: "a" }],
    ["SendMessageBatch", { QueueUrl: "new", Entries: entries(1) }],
  ])("%s creates a missing queue only if createsQueuesOnUse is set", async (action, input) => {
    const withoutAutoCreate = new SqsCaller();
    expect(codeOf(await withoutAutoCreate.call(action, input))).toBe(missing);
    const withAutoCreate = new SqsCaller({}, { createsQueuesOnUse: true });
    expect(codeOf(await withAutoCreate.call(action, input))).toBe("200");
    const names = ["VisibilityTimeout", "DelaySeconds"];
    const shown = await withAutoCreate.call("GetQueueAttributes", {
      QueueUrl: "new",
      AttributeNames: names,
    });
    expect(shown.output["Attributes"]).toEqual({ VisibilityTimeout: "30", DelaySeconds: "0" });
  });

  test("a missing queue whose name ends in .fifo is created as a FIFO queue", async () => {
    const withAutoCreate = new SqsCaller({}, { createsQueuesOnUse: true });
    const send = { QueueUrl: "new.fifo", MessageBody: "a", MessageGroupId: "g" };
    expect(codeOf(await withAutoCreate.call("SendMessage", send))).toBe("InvalidParameterValue");
    const whole = { ...send, MessageDeduplicationId: "d" };
    expect(codeOf(await withAutoCreate.call("SendMessage", whole))).toBe("200");
    const AttributeNames = ["FifoQueue", "ContentBasedDeduplication"];
    const request = { QueueUrl: "new.fifo", AttributeNames };
    const { output } = await withAutoCreate.call("GetQueueAttributes", request);
    expect(output["Attributes"]).toEqual({ FifoQueue: "true", ContentBasedDeduplication: "false" });
  });

  test.each([
    ["DeleteMessage", { QueueUrl: "new", ReceiptHandle: "x" }],
    ["GetQueueAttributes", { QueueUrl: "new" }],
    ["PurgeQueue", { QueueUrl: "new" }],
    ["SendMessage", { QueueUrl: "not a queue name", MessageBody: "a" }],
  ])("%s %o does not create a missing queue", async (action, input) => {
    const sqs = new SqsCaller({}, { createsQueuesOnUse: true });
    expect(codeOf(await sqs.call(action, input))).toBe(missing);
    expect((await sqs.call("ListQueues", {})).output).toEqual({});
  });

  test("an invalid request does not create a missing queue", async () => {
    const sqs = new SqsCaller({}, { createsQueuesOnUse: true });
    await sqs.call("SendMessage", { QueueUrl: "new", MessageBody: "\u0000" });
    expect((await sqs.call("ListQueues", {})).output).toEqual({});
  });
});
