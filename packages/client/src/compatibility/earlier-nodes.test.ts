/** Tests the client against a node that introduces itself as an earlier release, and would ignore unknown fields. */
import { fromBinary, toBinary } from "@bufbuild/protobuf";
import { decodeFrame, FRAME_KIND, StreamWelcomeSchema } from "@kqueuey/contract";
import { expect, onTestFinished, test } from "vitest";
import { type JobCluster, startJobCluster, textsIn } from "../../test/job-cluster.ts";
import { batchHandler, createClient, Postpone, RetryLater, type Transport } from "../index.ts";

const RELEASES = {
  "0.4.0": { protocolVersion: 15, featureLevel: 4 },
  "0.5.0": { protocolVersion: 16, featureLevel: 5 },
  "1.0.0": { protocolVersion: 18, featureLevel: 7 },
};
type Release = keyof typeof RELEASES;

function asEarlierRelease(bytes: Uint8Array, release: Release): Uint8Array {
  const { kind, payloadStart } = decodeFrame(bytes);
  if (kind !== FRAME_KIND.welcome) return bytes;
  const welcome = fromBinary(StreamWelcomeSchema, bytes.subarray(payloadStart));
  Object.assign(welcome, RELEASES[release]);
  return Buffer.concat([bytes.subarray(0, payloadStart), toBinary(StreamWelcomeSchema, welcome)]);
}

async function startEarlierCluster(release: Release): Promise<JobCluster> {
  const { kq } = await startJobCluster();
  const transport: Transport = {
    ...kq.transport,
    connect: (url, events, authorization) =>
      kq.transport.connect(
        url,
        { ...events, received: (bytes) => events.received(asEarlierRelease(bytes, release)) },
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
  const { client, queue } = await startEarlierCluster("0.4.0");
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
  const { client, queue } = await startEarlierCluster("0.4.0");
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
  expect((await client.listQueues()).queues).toEqual(["other", "other.dead", "q", "q.dead"]);
});

test("a worker on an earlier cluster reports a hold and a long delay, and retries after 15 minutes", async () => {
  const { kq, client, queue } = await startEarlierCluster("0.4.0");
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

test("a node of release 0.5.0 receives job control calls, but no call with a later option", async () => {
  const { client, queue } = await startEarlierCluster("0.5.0");
  const { messageId } = await queue.send({ body: "a", priority: "high" });
  const calls = [
    client.listTopics(),
    client.setQueueAttributes("q", { attempts: 3 }),
    client.setQueueAttributes("q", { historyMs: 3_600_000 }),
    client.peekMessages("q", { state: "finished" }),
    queue.cancel({ key: "k" }),
    queue.release(["handle"], { postpone: true }),
  ];
  await Promise.all(calls.map((call) => expect(call).rejects.toMatchObject(UNSUPPORTED)));
  expect(await queue.cancel(messageId)).toBe("cancelled");
});

test("a worker on release 0.5.0 reports a postponement, which then counts as an attempt", async () => {
  const { kq, queue } = await startEarlierCluster("0.5.0");
  await queue.send("a");
  const errors: unknown[] = [];
  const deliveries: unknown[] = [];
  queue.work(
    ({ receiveCount, isLastAttempt }) => {
      if (deliveries.push([receiveCount, isLastAttempt]) === 1)
        throw new Postpone({ delayMs: 100 });
    },
    { onError: (error) => void errors.push(error) },
  );
  await kq.until(() => deliveries.length === 2, "1m");
  expect(deliveries).toEqual([
    [1, undefined],
    [2, undefined],
  ]);
  expect(errors).toMatchObject([UNSUPPORTED]);
});

test("a worker delays and splits a failed batch although the node stores no batch caps", async () => {
  const { kq, queue } = await startEarlierCluster("0.5.0");
  await queue.sendBatch(["a", "b"]);
  const calls: string[] = [];
  const handler = batchHandler((messages) => {
    calls.push(messages.map(({ text, attempt }) => `${text}${attempt}`).join());
    if (messages.length > 1) throw new RetryLater("busy", { delayMs: 500 });
  });
  queue.work(handler, { onError: () => undefined });
  await kq.advance(400);
  expect(calls).toEqual(["a1,b1"]);
  await kq.advance(400);
  expect(calls).toEqual(["a1,b1", "a1", "b1"]);
});

test("a unique job is refused on every path to an earlier node, and the other calls of its batch succeed", async () => {
  const { client, queue } = await startEarlierCluster("1.0.0");
  await queue.sendBatch(["1", "2", "3"]);
  const [first = "", second = "", third = ""] = await queue.receive({ maxMessages: 3 });
  const message = { body: "unique", slot: "s", replace: false };
  const accepted = [
    queue.send("before"),
    queue.complete(first, { send: [{ queue: "other", message: "next" }] }),
  ];
  const refused = [
    queue.send(message),
    queue.call(message),
    queue.sendBatch([message]),
    queue.sendBatch([message], { batchKey: { id: "key", createdAt: new Date() } }),
    queue.complete(second, { send: [{ queue: "other", message }] }),
    queue.complete(third, { publish: [{ topic: "t", message }] }),
    queue.putSchedule("s", { everyMs: 60_000, message }),
    queue.result({ slot: "s" }),
    client.topic("t").publish(message),
  ];
  accepted.push(queue.send({ body: "after", slot: "s", replace: true }));
  await Promise.all(refused.map((call) => expect(call).rejects.toMatchObject(UNSUPPORTED)));
  await Promise.all(accepted);
  expect(await textsIn(client, "q")).toEqual(["2", "3", "before", "after"]);
  expect(await textsIn(client, "other")).toEqual(["next"]);
});
