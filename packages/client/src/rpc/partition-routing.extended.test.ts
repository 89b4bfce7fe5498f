/**
 * Tests where the client sends the calls of a partitioned queue. A wrapper around the in-process cluster's transport
 * decides which node leads each partition, writes the leader hints, and can make a partition stop responding.
 */
import {
  beginFrame,
  decodeFrame,
  decodeReceiveRequest,
  decodeSendRequest,
  decodeTombstoneRequest,
  describeUnavailablePartition,
  FRAME_KIND,
  type Frame,
  groupOfReceipt,
  KQueueyError,
  METHOD,
  routeOfRequestId,
  WireWriter,
} from "@kqueuey/contract";
import { expect, onTestFinished, test } from "vitest";
import type { Transport } from "../api/transport.ts";
import { createClient } from "../client.ts";
import { streamUrl } from "../connections/endpoint.ts";
import { createTestCluster, startTestCluster } from "../testing/index.ts";

const COUNT = 3;
const FIFO = { deduplicationScope: "messageGroup", contentBasedDeduplication: true } as const;

/** A call and the slot that it belongs to: the index on its route, or its receipts' Raft group modulo `COUNT`. */
interface SeenCall {
  readonly method: number;
  readonly slot: number;
  readonly isDirect: boolean;
  readonly messages: number;
}

function classify({ method, bytes, payloadStart }: Frame): Omit<SeenCall, "isDirect"> | undefined {
  if (method === METHOD.tombstone) {
    const { runs, receiptHandles } = decodeTombstoneRequest(bytes, payloadStart);
    const slot = groupOfReceipt(runs[0]?.head ?? receiptHandles[0] ?? "") % COUNT;
    return { method, slot, messages: 0 };
  }
  if (method === METHOD.receive) {
    const { requestId } = decodeReceiveRequest(bytes, payloadStart);
    return { method, slot: routeOfRequestId(requestId) % COUNT, messages: 0 };
  }
  if (method !== METHOD.send) return undefined;
  const { requestId, messages } = decodeSendRequest(bytes, payloadStart);
  return { method, slot: routeOfRequestId(requestId) % COUNT, messages: messages.length };
}

async function start(name: string) {
  const kq = await startTestCluster({ nodes: COUNT });
  const calls: SeenCall[] = [];
  /** The slots whose requests are dropped. */
  const silent = new Set<number>();
  const transport: Transport = {
    ...kq.transport,
    connect: (url, events) => {
      const hints = new Map<number, string>();
      const received = (bytes: Uint8Array): void => {
        const { requestId, kind, payloadStart } = decodeFrame(bytes);
        if (kind !== FRAME_KIND.response) {
          events.received(bytes);
          return;
        }
        // The cluster's own hints are dropped, because they name other leaders than this wrapper has chosen.
        const leaderUrl = hints.get(requestId);
        const hint = leaderUrl === undefined ? {} : { leaderUrl, partitions: COUNT };
        const writer = new WireWriter();
        beginFrame(writer, { requestId, kind, ...hint });
        writer.raw(bytes.subarray(payloadStart));
        events.received(writer.take());
      };
      const socket = kq.transport.connect(url, { ...events, received });
      const send = (bytes: Uint8Array): void => {
        const frame = decodeFrame(bytes);
        const call = frame.kind === FRAME_KIND.request ? classify(frame) : undefined;
        if (call !== undefined) {
          const leaderUrl = kq.endpoints[call.slot] ?? "";
          const isDirect = streamUrl(leaderUrl) === url;
          calls.push({ isDirect, ...call });
          if (!isDirect) hints.set(frame.requestId, leaderUrl);
          if (silent.has(call.slot)) return;
        }
        socket.send(bytes);
      };
      return {
        send,
        ping: () => socket.ping(),
        terminate: () => socket.terminate(),
        bufferedBytes: () => socket.bufferedBytes(),
      };
    },
  };
  const client = createClient({ endpoints: kq.endpoints, transport });
  onTestFinished(async () => {
    let isClosed = false;
    void client.close().then(() => {
      isClosed = true;
    });
    await kq.until(() => isClosed);
    await kq.stop();
  });
  const fifo = name.endsWith(".fifo") ? { fifo: FIFO } : {};
  await client.createQueue(name, { attributes: { partitions: COUNT, ...fifo } });
  const queue = client.queue(name);
  /** Sends, receives and acknowledges one message in each of 30 message groups. */
  const exercise = async (round: string): Promise<void> => {
    for (let group = 0; group < 30; group++) {
      await queue.send({ body: round, groupId: `g${group}` });
      await queue.tombstone(await queue.receive({ waitMs: 0 }));
    }
  };
  await exercise("learn the leaders");
  calls.length = 0;
  return { kq, client, queue, calls, silent, exercise };
}

test.each(["q", "q.fifo"])(
  "every call on %s goes to its partition's leader once that is known",
  async (name) => {
    const { calls, exercise } = await start(name);
    await exercise("again");
    expect(calls.filter(({ isDirect }) => !isDirect)).toEqual([]);
    expect(new Set(calls.map(({ method, slot }) => `${method} ${slot}`)).size).toBe(3 * COUNT);
  },
);

test("a standard queue's sends avoid a partition that does not respond", async () => {
  const { kq, queue, silent } = await start("q");
  silent.add(0).add(1);
  let stored = 0;
  for (let at = 0; at < 30; at++) {
    void queue.send("x").then(
      () => (stored += 1),
      () => undefined,
    );
    await kq.advance(50);
  }
  expect(stored).toBe(28);
});

test("a FIFO partition that does not respond delays only its own message groups", async () => {
  const { kq, client, queue, calls, silent } = await start("q.fifo");
  silent.add(0);
  let stored = 0;
  for (let at = 0; at < 300; at++) {
    const sent = queue.send({ body: String(at), groupId: `g${at % 30}` });
    void sent.then(
      () => (stored += 1),
      () => undefined,
    );
    if (at % 30 === 0) await kq.advance(50);
  }
  await kq.advance(50);
  const sentTo = (index: number): number =>
    calls.reduce((sum, { slot, messages }) => sum + (slot === index ? messages : 0), 0);
  const { partitions = [] } = await client.describeQueue("q.fifo");
  // The counts agree only if the client selects the same partition for a message group as the server.
  expect(partitions.map(({ available }) => available)).toEqual([0, sentTo(1), sentTo(2)]);
  expect(stored).toBe(sentTo(1) + sentTo(2));
  expect(stored).toBeGreaterThan(100);
  expect(stored % 10).toBe(0);
  expect(calls.filter(({ slot }) => slot === 0)).toHaveLength(1);
});

test("a sender that gets no leader hints batches by partition once an error names a partition", async () => {
  const failure = describeUnavailablePartition({ generation: 1, index: 0, group: 1 }, "no leader");
  let sends = 0;
  const cluster = createTestCluster({
    intercept: ({ method }) => {
      if (method !== "send") return "answer";
      sends += 1;
      return sends === 1 ? new KQueueyError("UNAVAILABLE", failure) : "answer";
    },
  });
  await using client = createClient({ endpoints: cluster.endpoints, transport: cluster.transport });
  await client.createQueue("q.fifo", { attributes: { partitions: COUNT, fifo: FIFO } });
  const queue = client.queue("q.fifo");
  const sendToAllGroups = (body: string) =>
    Promise.all(Array.from({ length: 30 }, (_, at) => queue.send({ body, groupId: `g${at}` })));
  await sendToAllGroups("first");
  await client.describeQueue("q.fifo");
  expect(sends).toBe(2);
  await sendToAllGroups("second");
  expect(sends).toBe(2 + COUNT);
});

test("a partition that does not respond holds back no acknowledgements of the others", async () => {
  const { kq, queue, silent } = await start("q");
  for (let at = 0; at < 30; at++) await queue.send("x");
  const messages = [];
  while (messages.length < 30) messages.push(...(await queue.receive({ waitMs: 0 })));
  silent.add(0);
  let acknowledged = 0;
  for (const message of messages)
    void queue.tombstone([message]).then(
      () => (acknowledged += 1),
      () => undefined,
    );
  await kq.advance(50);
  expect(acknowledged).toBe(20);
});

test("a receive is marked as a first attempt, and its retry is not", async () => {
  const verdicts = ["lose" as const];
  const cluster = createTestCluster({
    intercept: ({ method }) => (method === "receive" ? verdicts.pop() : undefined) ?? "answer",
  });
  const marks: unknown[] = [];
  const connect: Transport["connect"] = (url, events) => {
    const socket = cluster.transport.connect(url, events);
    const send = socket.send.bind(socket);
    socket.send = (bytes) => {
      const { method, payloadStart } = decodeFrame(bytes);
      if (method === METHOD.receive)
        marks.push(decodeReceiveRequest(bytes, payloadStart).firstAttempt);
      send(bytes);
    };
    return socket;
  };
  await using client = createClient({
    endpoints: cluster.endpoints,
    transport: { ...cluster.transport, connect },
  });
  await client.createQueue("q");
  await client.queue("q").receive({ waitMs: 0 });
  await client.queue("q").receive({ waitMs: 0 });
  expect(marks).toEqual([true, false, true]);
});
