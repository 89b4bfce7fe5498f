/** Tests the sqs-consumer library against a real cluster. */
import {
  CreateQueueCommand,
  GetQueueAttributesCommand,
  SendMessageBatchCommand,
  SQSClient,
} from "@aws-sdk/client-sqs";
import { Consumer } from "sqs-consumer";
import { expect, onTestFinished, test } from "vitest";
import { FIRST_DATA_GROUP } from "../harness/cluster.ts";
import { startCluster } from "../harness/fixture.ts";
import { until } from "../harness/until.ts";

const MESSAGES = 300;

test("sqs-consumer processes a whole queue although the leader is killed", async () => {
  const cluster = await startCluster();
  const oldLeader = await cluster.leader({ group: FIRST_DATA_GROUP });
  const client = new SQSClient({
    endpoint: cluster.url(cluster.otherThan(oldLeader)),
    region: "us-east-1",
    credentials: { accessKeyId: "test", secretAccessKey: "test" },
  });
  onTestFinished(() => client.destroy());
  const { QueueUrl = "" } = await client.send(
    new CreateQueueCommand({ QueueName: "jobs", Attributes: { VisibilityTimeout: "5" } }),
  );
  expect(await cluster.groupOf("jobs")).toBe(FIRST_DATA_GROUP);
  for (let first = 0; first < MESSAGES; first += 10) {
    const Entries = Array.from({ length: 10 }, (_, index) => ({
      Id: String(index),
      MessageBody: `job ${first + index}`,
    }));
    const { Successful } = await client.send(new SendMessageBatchCommand({ QueueUrl, Entries }));
    expect(Successful).toHaveLength(10);
  }

  const done = new Set<string>();
  const consumer = Consumer.create({
    queueUrl: QueueUrl,
    sqs: client,
    batchSize: 10,
    waitTimeSeconds: 1,
    pollingWaitTimeMs: 0,
    handleMessage: async (message) => {
      done.add(message.Body ?? "");
      return message;
    },
  });
  // The consumer emits errors during the election and keeps polling.
  consumer.on("error", () => undefined);
  consumer.on("processing_error", () => undefined);
  onTestFinished(() => consumer.stop({ abort: true }));
  consumer.start();
  await until(() => done.size >= MESSAGES / 3, { what: "a third of the jobs to complete" });
  await cluster.kill(oldLeader);
  await until(() => done.size === MESSAGES, { what: "all jobs to complete" });
  await until(
    async () => {
      const { Attributes } = await client.send(
        new GetQueueAttributesCommand({ QueueUrl, AttributeNames: ["All"] }),
      );
      const waiting = Number(Attributes?.["ApproximateNumberOfMessages"]);
      return waiting + Number(Attributes?.["ApproximateNumberOfMessagesNotVisible"]) === 0;
    },
    { what: "the queue to be empty" },
  );
});
