/** Tests that concurrent waits for results share requests, and that each caller keeps its own outcome. */
import { fromBinary } from "@bufbuild/protobuf";
import {
  beginFrame,
  decodeFrame,
  encodeErrorPayload,
  FRAME_KIND,
  GetResultRequestSchema,
  KQueueyError,
  METHOD,
  WireWriter,
} from "@kqueuey/contract";
import { expect, onTestFinished, test } from "vitest";
import { startJobCluster } from "../../test/job-cluster.ts";
import { createClient, type Transport } from "../index.ts";

const WAIT = { waitMs: 20_000 };

/** Sends `count` jobs. `requests` then records the number of ids in each request for results. */
async function start(count: number, { nodes = 1, refusals = 0 } = {}) {
  const { kq } = await startJobCluster({ partitions: nodes }, { nodes });
  const requests: number[] = [];
  const connect: Transport["connect"] = (url, events) => {
    const socket = kq.transport.connect(url, events);
    const send = socket.send.bind(socket);
    socket.send = (bytes, release) => {
      const { kind, method, payloadStart, requestId } = decodeFrame(bytes);
      if (kind === FRAME_KIND.request && method === METHOD.getResult) {
        const { messageIds } = fromBinary(GetResultRequestSchema, bytes.subarray(payloadStart));
        requests.push(Math.max(1, messageIds.length));
        if (requests.length <= refusals) {
          const writer = new WireWriter();
          beginFrame(writer, { kind: FRAME_KIND.error, requestId });
          writer.raw(encodeErrorPayload(new KQueueyError("THROTTLED", "overloaded")));
          queueMicrotask(() => events.received(writer.take()));
          return;
        }
      }
      send(bytes, release);
    };
    return socket;
  };
  const client = createClient({ endpoints: kq.endpoints, transport: { ...kq.transport, connect } });
  onTestFinished(() => client.close());
  const queue = client.queue("q");
  const ids: string[] = [];
  while (ids.length < count)
    ids.push((await queue.send({ body: "job", keepResultMs: 60_000 })).messageId);
  return { kq, queue, ids, requests };
}

test("the results of 100 jobs that end together take two requests", async () => {
  const { kq, queue, ids, requests } = await start(100);
  const waits = Promise.all(ids.map((id) => queue.result(id, WAIT)));
  await kq.advance(10);
  await queue.tombstone(await queue.receive({ maxMessages: 100 }));
  expect(await waits).toMatchObject(ids.map(() => ({ status: "done" })));
  expect(requests).toEqual([64, 36]);
});

test("throttled waits stay in one request, which is repeated after a pause", async () => {
  const { kq, queue, ids, requests } = await start(20, { refusals: 2 });
  await queue.tombstone(await queue.receive({ maxMessages: 20 }));
  const waits = Promise.all(ids.map((id) => queue.result(id, WAIT)));
  await kq.advance(500);
  expect(requests).toEqual([20]);
  await kq.advance(5_000);
  expect(await waits).toMatchObject(ids.map(() => ({ status: "done" })));
  expect(requests).toEqual([20, 20, 20]);
});

test("jobs that end one at a time return at once, and each is in at most three requests", async () => {
  const { kq, queue, ids, requests } = await start(100);
  const results: unknown[] = [];
  for (const id of ids) void queue.result(id, WAIT).then(({ data }) => results.push([id, data]));
  for (const message of await queue.receive({ maxMessages: 100 })) {
    await queue.complete(message, { result: message.id });
    await kq.advance(0);
    expect(results.splice(0)).toEqual([[message.id, message.id]]);
  }
  expect(requests.reduce((sum, count) => sum + count)).toBeLessThanOrEqual(300);
});

test.each([
  ["signal", {}, { code: "CANCELLED" }],
  ["timeout", { timeoutMs: 100 }, { code: "DEADLINE_EXCEEDED" }],
  ["shorter wait", { waitMs: 100 }, { status: "waiting" }],
])("the %s of one caller ends only its own wait", async (_, options, outcome) => {
  const { kq, queue, ids, requests } = await start(3);
  const stop = new AbortController();
  const others = Promise.all(ids.map((id) => queue.result(id, WAIT)));
  const own = queue
    .result(ids[0] ?? "", { ...WAIT, ...options, signal: stop.signal })
    .catch((error: unknown) => error);
  await kq.advance(200);
  stop.abort();
  expect(await own).toMatchObject(outcome);
  queue.work(({ id }) => id);
  expect((await others).map(({ data }) => data)).toEqual(ids);
  expect(requests[0]).toBe(3);
});

test("an invalid id fails only its own wait", async () => {
  const { queue, ids } = await start(1);
  const waits = Promise.allSettled(["invalid", ...ids].map((id) => queue.result(id, WAIT)));
  queue.work(() => 7);
  expect(await waits).toMatchObject([
    { reason: { code: "INVALID_ARGUMENT" } },
    { value: { data: 7 } },
  ]);
});

test("shared waits on a partitioned queue outlast several long polls and a failover", async () => {
  const { kq, queue, ids, requests } = await start(9, { nodes: 3 });
  const waits = Promise.all(ids.map((id) => queue.result(id, { waitMs: 60_000 })));
  await kq.advance("25s");
  await kq.killLeader();
  queue.work(({ id }) => id);
  await kq.advance("10s");
  expect((await waits).map(({ data }) => data)).toEqual(ids);
  expect(requests[0]).toBe(9);
});
