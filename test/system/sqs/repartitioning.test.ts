/** Tests changing the partitions of a FIFO queue that is under load from the AWS SDK, while a leader is killed. */
import {
  CreateQueueCommand,
  DeleteMessageBatchCommand,
  GetQueueAttributesCommand,
  ReceiveMessageCommand,
  SendMessageBatchCommand,
  SetQueueAttributesCommand,
  SQSClient,
} from "@aws-sdk/client-sqs";
import { createClient } from "@kqueuey/client";
import { expect, onTestFinished, test } from "vitest";
import { startCluster } from "../harness/fixture.ts";
import { until } from "../harness/until.ts";
import { CREDENTIALS } from "../sdk/scenario.ts";

const SENDERS = 4;
const GROUPS_PER_SENDER = 6;
const RECEIVERS = 6;
/** The number of messages that are acknowledged between two steps of the test. */
const MESSAGES_PER_STEP = 240;

/** Senders and receivers that share one FIFO queue, and record what they see. */
class Load {
  /** The number of confirmed messages by message group. Each message's body is its position in its group. */
  readonly sent = new Map<string, number>();
  /** The bodies of each message group's deliveries, including redeliveries. */
  readonly received = new Map<string, number[]>();
  acknowledged = 0;
  isSending = true;
  isReceiving = true;
  readonly #sqs: SQSClient;
  readonly #url: string;

  constructor(sqs: SQSClient, url: string) {
    this.#sqs = sqs;
    this.#url = url;
  }

  /** Each batch has one message for each of the sender's groups, so it spans partitions. */
  async send(sender: number): Promise<void> {
    const groups = Array.from({ length: GROUPS_PER_SENDER }, (_, at) => `g${sender}-${at}`);
    for (let position = 0; this.isSending; position++) {
      const MessageBody = String(position);
      const Entries = groups.map((Id) => ({
        Id,
        MessageGroupId: Id,
        MessageDeduplicationId: `${Id}:${position}`,
        MessageBody,
      }));
      const command = new SendMessageBatchCommand({ QueueUrl: this.#url, Entries });
      expect((await this.#sqs.send(command)).Failed ?? []).toEqual([]);
      for (const group of groups) this.sent.set(group, position + 1);
    }
  }

  async receive(): Promise<void> {
    const QueueUrl = this.#url;
    const input = { QueueUrl, MaxNumberOfMessages: 10, WaitTimeSeconds: 1, VisibilityTimeout: 10 };
    while (this.isReceiving) {
      const { Messages = [] } = await this.#sqs.send(
        new ReceiveMessageCommand({ ...input, MessageSystemAttributeNames: ["MessageGroupId"] }),
      );
      for (const { Body, Attributes: { MessageGroupId: group = "" } = {} } of Messages) {
        this.received.set(group, [...(this.received.get(group) ?? []), Number(Body)]);
      }
      if (Messages.length === 0) continue;
      const Entries = Messages.map(({ ReceiptHandle }, at) => ({ Id: `d${at}`, ReceiptHandle }));
      const deleted = await this.#sqs.send(new DeleteMessageBatchCommand({ QueueUrl, Entries }));
      this.acknowledged += deleted.Successful?.length ?? 0;
    }
  }
}

test("a FIFO queue under load goes from 1 to 8 to 2 partitions while a leader is killed, in order and without loss", async () => {
  const cluster = await startCluster();
  // The victim leads group 0, which coordinates the change, and like every node it gets some of the partitions.
  const victim = await cluster.leader();
  const endpoint = cluster.url(cluster.otherThan(victim));
  const sqs = new SQSClient({
    endpoint,
    region: "eu-west-1",
    credentials: CREDENTIALS,
    maxAttempts: 20,
  });
  onTestFinished(() => sqs.destroy());
  await using client = createClient({ endpoints: [endpoint] });
  const { QueueUrl = "" } = await sqs.send(
    new CreateQueueCommand({ QueueName: "orders.fifo", Attributes: { FifoQueue: "true" } }),
  );
  const set = (Attributes: Record<string, string>) =>
    sqs.send(new SetQueueAttributesCommand({ QueueUrl, Attributes }));
  const load = new Load(sqs, QueueUrl);
  const senders = Promise.all(Array.from({ length: SENDERS }, (_, sender) => load.send(sender)));
  const all = Promise.all([senders, ...Array.from({ length: RECEIVERS }, () => load.receive())]);
  const whileLoaded = (condition: () => boolean | Promise<boolean>, what: string) =>
    Promise.race([all, until(condition, { what })]);
  const progress = (): Promise<unknown> => {
    const goal = load.acknowledged + MESSAGES_PER_STEP;
    return whileLoaded(() => load.acknowledged >= goal, "more messages to be acknowledged");
  };
  try {
    await progress();
    await set({ Partitions: "8", DeduplicationScope: "messageGroup" });
    await whileLoaded(async () => {
      const { partitions = [] } = await client.describeQueue("orders.fifo");
      const used = partitions.filter(
        (each) => !each.isDraining && each.available + each.inFlight > 0,
      );
      return used.length > 1;
    }, "several of the eight partitions to hold messages");
    await progress();
    await Promise.all([set({ Partitions: "2" }), cluster.kill(victim)]);
    await progress();
    load.isSending = false;
    await senders;
    await whileLoaded(async () => {
      const { available, inFlight } = await client.describeQueue("orders.fifo");
      return available + inFlight === 0;
    }, "the queue to be empty");
  } finally {
    load.isSending = false;
    load.isReceiving = false;
    await all;
  }

  const { Attributes } = await sqs.send(
    new GetQueueAttributesCommand({ QueueUrl, AttributeNames: ["All"] }),
  );
  expect(Attributes).toMatchObject({ Partitions: "2", DeduplicationScope: "messageGroup" });
  expect(load.sent.size).toBe(SENDERS * GROUPS_PER_SENDER);
  for (const [group, count] of load.sent) {
    // A lease that expires during the failover causes a redelivery, so only first deliveries are compared.
    const firstDeliveries = [...new Set(load.received.get(group))];
    expect(firstDeliveries, group).toEqual(
      Array.from({ length: count }, (_, position) => position),
    );
  }
  const total = [...load.sent.values()].reduce((sum, count) => sum + count, 0);
  expect(load.acknowledged).toBeLessThanOrEqual(total);
});
