/** Defines the SQS receipt handles of the fixtures from feature level 7. */
import assert from "node:assert/strict";
import { listAt, textAt } from "../../harness/rpc.ts";
import { DAY_MS, drain, type Feature, type Instance, takeOne } from "./feature.ts";

/**
 * Two messages that have been delivered twice. The receipt handle of the first delivery has deleted one of them,
 * whose lease still occupies its slot. The other message has replaced an older one, and its first handle is unused.
 */
export const EARLIER_RECEIPTS: Feature = {
  async write(instance) {
    await instance.client.createQueue(instance.name);
    const queue = instance.client.queue(instance.name);
    const { messageId } = await queue.send({ body: "deleted", slot: "a", keepResultMs: DAY_MS });
    const usedHandle = await receiveWithoutLease(instance);
    const running = await takeOne(queue);
    await callSqs(instance, "DeleteMessage", { ReceiptHandle: usedHandle });
    await queue.send({ body: "old", slot: "b" });
    await queue.send({ body: "new", slot: "b" });
    const unusedHandle = await receiveWithoutLease(instance);
    await (await takeOne(queue)).release({ delayMs: DAY_MS / 2 });
    return [messageId, running.receiptHandle, unusedHandle];
  },

  async check(instance) {
    const { client, name, notes, isRestored } = instance;
    const [messageId = "", runningHandle = "", unusedHandle] = notes;
    const queue = client.queue(name);
    assert.equal((await client.describeQueue(name)).delayed, 1);
    if (!isRestored) {
      assert.deepEqual(await queue.extend([runningHandle], 60_000), [
        { outcome: "effective", isCancelled: true },
      ]);
      await queue.release([runningHandle]);
      await callSqs(instance, "DeleteMessage", { ReceiptHandle: unusedHandle });
      assert.equal((await client.describeQueue(name)).delayed, 0);
    }
    await drain(queue, 0);
    assert.equal((await queue.result(messageId)).status, "done");
  },
};

/** Receives a message that stays available, and returns its receipt handle. */
async function receiveWithoutLease(instance: Instance): Promise<string> {
  const options = { VisibilityTimeout: 0, WaitTimeSeconds: 20 };
  const [message] = listAt(await callSqs(instance, "ReceiveMessage", options), "Messages");
  return textAt(message, "ReceiptHandle");
}

async function callSqs({ url, name }: Instance, action: string, fields: object): Promise<unknown> {
  const response = await fetch(url, {
    method: "POST",
    headers: {
      "content-type": "application/x-amz-json-1.0",
      "x-amz-target": `AmazonSQS.${action}`,
    },
    body: JSON.stringify({ QueueUrl: `${url}/000000000000/${name}`, ...fields }),
  });
  const text = await response.text();
  assert.ok(response.ok, `${action} failed: ${text}`);
  return text === "" ? undefined : JSON.parse(text);
}
