/** Tests job control against a node that introduces itself as release 0.4.0, and would ignore unknown fields. */
import { fromBinary, toBinary } from "@bufbuild/protobuf";
import { decodeFrame, FRAME_KIND, StreamWelcomeSchema } from "@kqueuey/contract";
import { expect, onTestFinished, test } from "vitest";
import { type JobCluster, startJobCluster, textsIn } from "../../test/job-cluster.ts";
import { createClient, RetryLater, type Transport } from "../index.ts";

function asEarlierRelease(bytes: Uint8Array): Uint8Array {
  const { kind, payloadStart } = decodeFrame(bytes);
  if (kind !== FRAME_KIND.welcome) return bytes;
  const welcome = fromBinary(StreamWelcomeSchema, bytes.subarray(payloadStart));
  welcome.protocolVersion = 15;
  welcome.featureLevel = 4;
  return Buffer.concat([bytes.subarray(0, payloadStart), toBinary(StreamWelcomeSchema, welcome)]);
}

async function startEarlierCluster(): Promise<JobCluster> {
  const { kq } = await startJobCluster();
  const transport: Transport = {
    ...kq.transport,
    connect: (url, events, authorization) =>
      kq.transport.connect(
        url,
        { ...events, received: (bytes) => events.received(asEarlierRelease(bytes)) },
        authorization,
      ),
  };
  const client = createClient({ endpoints: kq.endpoints, transport });
  onTestFinished(() => client.close());
  return { kq, client, queue: client.queue("q") };
}

const UNSUPPORTED = {
  code: "UNSUPPORTED",
  message: expect.stringContaining("kqueuey cluster upgrade"),
};

test("calls about topics fail with UNSUPPORTED on an earlier node", async () => {
  const { client, queue } = await startEarlierCluster();
  const calls = [
    client.topic("t").publish("a"),
    client.topic("t").publishBatch(["a"]),
    client.topic("t").subscribe(queue),
    client.listTopics(),
    queue.complete("handle", { publish: [{ topic: "t", message: "a" }] }),
  ];
  const reason = { ...UNSUPPORTED, details: { feature: "topics" } };
  expect(await Promise.allSettled(calls)).toMatchObject(calls.map(() => ({ reason })));
});

test("job control calls fail with UNSUPPORTED on an earlier node, and other sends of their batch succeed", async () => {
  const { client, queue } = await startEarlierCluster();
  const plain = queue.send("plain");
  const calls = [
    queue.send({ body: "a", ttlMs: 5 }),
    queue.sendBatch([{ body: "a", priority: "high" }]),
    queue.call("a"),
    queue.cancel("id"),
    queue.result("id"),
    queue.release(["handle"], { holdGroupMs: 5 }),
    queue.listSchedules(),
    client.createQueue("new", { attributes: { maxMessages: 5 } }),
    client.ensureQueue("q", { attributes: { limit: { inFlight: 1 } } }),
    client.queueHistory(),
  ];
  await Promise.all(calls.map((call) => expect(call).rejects.toMatchObject(UNSUPPORTED)));
  await plain;
  expect(await textsIn(client, "q")).toEqual(["plain"]);
  expect((await client.listQueues()).queues).toEqual(["other", "q"]);
});

test("a worker on an earlier cluster reports a hold and a long delay, and retries after 15 minutes", async () => {
  const { kq, client, queue } = await startEarlierCluster();
  const { messageId } = await queue.send({ body: "a", groupId: "g" });
  const errors: unknown[] = [];
  const later = new RetryLater("busy", { delayMs: 86_400_000, holdGroupMs: 5_000 });
  queue.work(() => Promise.reject(later), { onError: (error) => void errors.push(error) });
  await kq.until(async () => (await client.describeQueue("q")).delayed === 1, "1m");
  expect(errors).toMatchObject([
    later,
    { code: "INVALID_ARGUMENT", message: UNSUPPORTED.message },
    UNSUPPORTED,
  ]);
  const { remainingMs = 0 } = await client.explainMessage("q", messageId);
  expect(Math.round(remainingMs / 60_000)).toBe(15);
});
