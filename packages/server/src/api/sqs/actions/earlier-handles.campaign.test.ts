/** Tests deletes with the handle of an earlier delivery, and the alphabet of receipt handles. */
import { expect, test } from "vitest";
import { SqsCaller } from "../../../../test/sqs/sqs-caller.ts";
import { CallAborter } from "../../../broker/call-signal.ts";
import { MemoryCluster } from "../../../testing/memory-cluster.ts";

const NATIVE = { principal: "tester", signal: new CallAborter() };
const QueueUrl = "q";

/** Sends messages, delivers each of them twice, and returns the handles of the first deliveries. */
async function redeliver(sqs: SqsCaller, count: number): Promise<string[]> {
  const handles: string[] = [];
  for (let i = 0; i < count; i++) {
    await sqs.sendMessage(QueueUrl, "job");
    handles.push(await sqs.receiveHandle(QueueUrl, { VisibilityTimeout: 0 }));
    await sqs.receiveHandle(QueueUrl);
  }
  return handles;
}

async function inFlight(sqs: SqsCaller): Promise<number> {
  return (await sqs.node.broker.describeQueue(NATIVE, QueueUrl)).inFlight;
}

test("a batch deletes with earlier and latest handles in all partitions, through every node", async () => {
  const sqs = new SqsCaller({ cluster: new MemoryCluster({ nodes: 3 }) });
  await sqs.createQueue(QueueUrl, { Partitions: "3" });
  for (const node of sqs.clock.nodes) {
    const earlier = await redeliver(sqs, 4);
    await sqs.sendMessage(QueueUrl, "job");
    const handles = ["garbage", await sqs.receiveHandle(QueueUrl), ...earlier];
    const Entries = handles.map((ReceiptHandle, at) => ({ Id: String(at), ReceiptHandle }));
    const caller = new SqsCaller({ cluster: sqs.clock, through: [node] });
    const headers = { "amz-sdk-invocation-id": `call-${node.id}` };
    for (let attempt = 0; attempt < 2; attempt++) {
      const { output } = await caller.call("DeleteMessageBatch", { QueueUrl, Entries }, headers);
      expect(output["Failed"]).toMatchObject([{ Id: "0" }]);
      expect(await inFlight(sqs)).toBe(0);
    }
  }
});

test("the native API reads an SQS handle, and refuses that of an earlier delivery", async () => {
  const sqs = new SqsCaller();
  await sqs.createQueue(QueueUrl);
  const results = await sqs.node.broker.tombstone(NATIVE, QueueUrl, await redeliver(sqs, 1));
  expect(results).toMatchObject([{ reason: "stale" }]);
});

test("a handle of a deleted queue ends no message of a new queue with its name", async () => {
  const sqs = new SqsCaller();
  await sqs.createQueue(QueueUrl);
  const [ReceiptHandle] = await redeliver(sqs, 1);
  await sqs.call("DeleteQueue", { QueueUrl });
  await sqs.createQueue(QueueUrl);
  await redeliver(sqs, 1);
  expect((await sqs.call("DeleteMessage", { QueueUrl, ReceiptHandle })).status).toBe(404);
  expect(await inFlight(sqs)).toBe(1);
});

test.each<[string, (handle: string) => string]>([
  ["URL-encoded", encodeURIComponent],
  ["without URL encoding", (handle) => handle],
  [
    "in the alphabet of release 0.6.0",
    (handle) => Buffer.from(handle, "base64").toString("base64url"),
  ],
])("handles are standard base64, and are accepted %s", async (_, write) => {
  const sqs = new SqsCaller();
  await sqs.createQueue(QueueUrl);
  const handles = await redeliver(sqs, 64);
  expect(handles.join()).toContain("+");
  for (const handle of handles) {
    expect(handle).toMatch(/^[A-Za-z0-9+/]{55}=$/);
    await sqs.query(`Action=DeleteMessage&QueueUrl=q&ReceiptHandle=${write(handle)}`);
  }
  expect(await inFlight(sqs)).toBe(0);
});
