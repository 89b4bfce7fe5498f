/** Tests that the nodes of a cluster agree on durations that do not fit in 32 bits. */
import { expect, test } from "vitest";
import { SqsCaller } from "../../../../test/sqs/sqs-caller.ts";
import { MemoryCluster } from "../../../testing/memory-cluster.ts";
import { SQS_LIMITS } from "../limits.ts";

const DAY_SECONDS = 86_400;

test("with relaxed limits, every node reports and honours a retention of 100 days", async () => {
  const cluster = new MemoryCluster({ nodes: 3 });
  const Attributes = { MessageRetentionPeriod: String(100 * DAY_SECONDS) };
  for (const node of cluster.nodes) {
    const sqs = new SqsCaller({ cluster, through: [node] }, { limits: SQS_LIMITS.relaxed });
    const QueueUrl = await sqs.createQueue("reminders", Attributes);
    const read = await sqs.call("GetQueueAttributes", { QueueUrl, AttributeNames: ["All"] });
    expect(read.output).toMatchObject({ Attributes });
    const message = { QueueUrl, MessageBody: "x", DelaySeconds: 60 * DAY_SECONDS };
    expect((await sqs.call("SendMessage", message)).status).toBe(200);
  }
});
