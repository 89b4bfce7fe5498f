/**
 * Tests the native API's WebSocket stream: handshake, calls, receives whose response cannot be delivered, malformed
 * input, shutdown and keep-alive.
 */

import { create, fromBinary, toBinary } from "@bufbuild/protobuf";
import {
  CreateQueueRequestSchema,
  CreateQueueResponseSchema,
  DescribeQueueRequestSchema,
  DescribeQueueResponseSchema,
  decodeErrorPayload,
  decodeReceiptResponse,
  decodeSendResponse,
  ExtendRequestSchema,
  encodeSendRequest,
  encodeTombstoneRequest,
  FRAME_KIND,
  type Frame,
  KQueueyError,
  METHOD,
  PROTOCOL_VERSION,
  PROTOCOL_VERSION_MIN,
  ReleaseRequestSchema,
  StreamGoAwaySchema,
  StreamWelcomeSchema,
  type WireWriter,
} from "@kqueuey/contract";
import { afterEach, describe, expect, it } from "vitest";
import { startRpcServer } from "../../../../test/rpc/rpc-server.ts";
import { TestClient } from "../../../../test/rpc/stream-client.ts";
import { until } from "../../../../test/until.ts";
import { MemoryCluster } from "../../../testing/memory-cluster.ts";
import { type StreamLimits, SWEEPS_PER_HEARTBEAT } from "./stream-context.ts";

const utf8 = new TextEncoder();

function encodeEmptySend(w: WireWriter): void {
  encodeSendRequest(w, { queue: "q", messages: [], omitSuccesses: false, requestId: "" });
}

function errorOf(frame: Frame): KQueueyError {
  expect(frame.kind).toBe(FRAME_KIND.error);
  return decodeErrorPayload(frame.bytes, frame.payloadStart);
}

const cleanUps: (() => unknown)[] = [];
afterEach(async () => {
  for (const cleanUp of cleanUps.splice(0).reverse()) await cleanUp();
});

async function setUp(limits: Partial<StreamLimits> = {}) {
  let nowMs = 0;
  const clock = new MemoryCluster();
  const { broker, node } = clock;
  const server = await startRpcServer(broker, { limits, monotonicMs: () => nowMs });
  cleanUps.push(() => server[Symbol.asyncDispose]());
  const context = { principal: "test", signal: new AbortController().signal };
  await broker.createQueue(context, "q", { attributes: {}, extra: {}, tags: {} });
  const connect = () => new TestClient(server).opened();
  const client = await connect();
  const elapse = (ms: number): void => {
    nowMs += ms;
    server.stream.sweep();
  };
  return { broker, node, clock, server, client, connect, context, elapse };
}

describe("stream handshake", () => {
  it("the welcome frame reports the node, the leader and the connection's limits", async () => {
    const { client, server } = await setUp({ requestsInFlightMax: 7 });
    const frame = await client.hello();
    expect(frame.kind).toBe(FRAME_KIND.welcome);
    expect(fromBinary(StreamWelcomeSchema, frame.bytes.subarray(frame.payloadStart))).toMatchObject(
      {
        protocolVersion: PROTOCOL_VERSION_MIN,
        clusterId: "memory",
        nodeId: 1,
        leaderUrl: server.url,
        maxRequestsInFlight: 7,
        maxFrameBytes: 8_388_608,
      },
    );
  });

  it("a higher feature level is announced once", async () => {
    const { client, server, elapse } = await setUp();
    await client.hello();
    elapse(1_000);
    server.featureLevel = 10;
    elapse(1_000);
    elapse(1_000);
    const again = await client.next();
    expect(fromBinary(StreamWelcomeSchema, again.bytes.subarray(again.payloadStart))).toMatchObject(
      { featureLevel: 10 },
    );
    // The next frame is the response, so no further welcome was sent.
    client.send(1, ["x"]);
    expect((await client.next()).kind).toBe(FRAME_KIND.response);
  });

  it.each([
    [1, PROTOCOL_VERSION_MIN - 1],
    [PROTOCOL_VERSION + 1, PROTOCOL_VERSION + 2],
  ])("a client with the protocol versions %i to %i is rejected", async (min, max) => {
    const { client } = await setUp();
    const frame = await client.hello({ protocolVersion: max, protocolVersionMin: min });
    expect(errorOf(frame)).toMatchObject({
      code: "UNSUPPORTED",
      message: `the client supports protocol versions ${min} to ${max}, this node ${PROTOCOL_VERSION_MIN} to ${PROTOCOL_VERSION}; upgrade the older one`,
    });
    expect(await client.closed).toBe(1002);
  });

  it("a client that expects another cluster id is rejected", async () => {
    const { client } = await setUp();
    const frame = await client.hello(undefined, "other");
    expect(errorOf(frame).message).toBe("this node belongs to the cluster memory, not to other");
    expect(await client.closed).toBe(1002);
  });

  it("a client that sends no hello is disconnected after the handshake timeout", async () => {
    const { client, elapse } = await setUp();
    elapse(4_999);
    elapse(1);
    expect(errorOf(await client.next()).code).toBe("DEADLINE_EXCEEDED");
    expect(await client.closed).toBe(1008);
  });
});

describe("stream calls", () => {
  it("a stream client can send, receive, extend, release and delete messages", async () => {
    const { client } = await setUp();
    await client.hello();
    client.send(1, ["a", new Uint8Array([0xff]), ""]);
    const sent = await client.next();
    expect(sent).toMatchObject({ requestId: 1, kind: FRAME_KIND.response, method: METHOD.send });
    expect(decodeSendResponse(sent.bytes, sent.payloadStart)).toMatchObject([
      { ok: true, sequence: 1 },
      { ok: true, sequence: 2 },
      { ok: false, index: 2, error: { code: "INVALID_MESSAGE" } },
    ]);
    client.receive(2, { visibilityTimeoutMs: 5_000 });
    const [first, second] = await client.received();
    expect(first).toMatchObject({ body: Buffer.from("a"), receiveCount: 1, sender: "anonymous" });
    expect(second).toMatchObject({ body: Buffer.from([0xff]), leaseRemainingMs: 5_000 });
    const handles = [first?.receiptHandle ?? "", second?.receiptHandle ?? ""];
    const [handle = ""] = handles;
    const common = { queue: "q", omitSuccesses: false, requestId: "" };
    const extend = create(ExtendRequestSchema, {
      ...common,
      entries: handles.map((receiptHandle) => ({ receiptHandle, visibilityTimeoutMs: 9_000 })),
    });
    client.request(3, METHOD.extend, (w) => w.raw(toBinary(ExtendRequestSchema, extend)));
    const release = create(ReleaseRequestSchema, {
      ...common,
      entries: [{ receiptHandle: handle }],
    });
    client.request(4, METHOD.release, (w) => w.raw(toBinary(ReleaseRequestSchema, release)));
    client.request(5, METHOD.tombstone, (w) =>
      encodeTombstoneRequest(w, { ...common, receiptHandles: handles, runs: [] }),
    );
    const outcomes: unknown[] = [];
    for (let i = 0; i < 3; i++) {
      const frame = await client.next();
      outcomes[frame.requestId - 3] = decodeReceiptResponse(frame.bytes, frame.payloadStart);
    }
    expect(outcomes).toMatchObject([
      [{ effective: true }, { effective: true }],
      [{ effective: true }],
      // The message has not been redelivered since its release, so its last receipt can still delete it.
      [{ effective: true }, { effective: true }],
    ]);
  });

  it("a stream client can create and describe queues with protobuf messages", async () => {
    const { client } = await setUp();
    await client.hello();
    const createQueue = create(CreateQueueRequestSchema, { queue: "new" });
    client.request(1, METHOD.createQueue, (w) =>
      w.raw(toBinary(CreateQueueRequestSchema, createQueue)),
    );
    const created = await client.next();
    expect(
      fromBinary(CreateQueueResponseSchema, created.bytes.subarray(created.payloadStart)).created,
    ).toBe(true);
    const describeQueue = create(DescribeQueueRequestSchema, { queue: "new" });
    client.request(2, METHOD.describeQueue, (w) =>
      w.raw(toBinary(DescribeQueueRequestSchema, describeQueue)),
    );
    const frame = await client.next();
    expect(
      fromBinary(DescribeQueueResponseSchema, frame.bytes.subarray(frame.payloadStart)),
    ).toMatchObject({ queue: "new", attributes: { visibilityTimeoutMs: 30_000 } });
  });

  it("responses are sent in completion order, so a long poll does not block later calls", async () => {
    const { client } = await setUp();
    await client.hello();
    client.receive(1, { waitMs: 20_000 });
    for (let id = 2; id <= 101; id++) client.request(id, METHOD.send, encodeEmptySend);
    const ids: number[] = [];
    for (let id = 2; id <= 101; id++) ids.push((await client.next()).requestId);
    expect(ids).not.toContain(1);
    client.send(102, ["a"]);
    expect([(await client.next()).requestId, (await client.next()).requestId].sort()).toEqual([
      1, 102,
    ]);
  });

  it("a response carries the leader's URL only when this node is not the leader", async () => {
    const { client, server } = await setUp();
    await client.hello();
    server.leaderUrl = "http://10.0.0.2:9324";
    client.send(1, ["a"]);
    expect((await client.next()).leaderUrl).toBe("http://10.0.0.2:9324");
    server.leaderUrl = server.url;
    client.send(2, ["a"]);
    expect((await client.next()).leaderUrl).toBeUndefined();
  });

  it("calls beyond the in-flight limit are throttled", async () => {
    const { client, node, server } = await setUp({ requestsInFlightMax: 2 });
    await client.hello();
    for (const id of [1, 2, 3]) client.receive(id, { waitMs: 20_000 });
    const frame = await client.next();
    expect(frame.requestId).toBe(3);
    expect(errorOf(frame)).toMatchObject({ code: "THROTTLED", retryable: true });
    expect(server.refusals).toEqual([errorOf(frame).message]);
    expect(node.waiting).toBe(2);
    node.endPolls();
    expect(await client.received()).toEqual([]);
  });

  it("broker errors reach the stream client with their details", async () => {
    const { client, node } = await setUp();
    await client.hello();
    const details = { retryAfterMs: 250, bytes: 7 };
    node.failWith(new KQueueyError("THROTTLED", "the node is overloaded", { details }));
    client.send(1, ["a"]);
    const error = errorOf(await client.next());
    expect(error).toMatchObject({ code: "THROTTLED", message: "the node is overloaded" });
    expect(error.details).toEqual({ retryAfterMs: 250, bytes: "7" });
  });

  it("the message of an unexpected error is logged and not sent on the stream", async () => {
    const { client, broker, server } = await setUp();
    await client.hello();
    broker.send = () => Promise.reject(new Error("secret path /etc"));
    client.send(1, ["a"]);
    const error = errorOf(await client.next());
    expect(error.message).toBe("internal error; see the node's log for details");
    expect(server.faults).toHaveLength(1);
  });
});

describe("stream deliveries", () => {
  it("a cancelled long poll receives no message", async () => {
    const { client, node } = await setUp();
    await client.hello();
    client.receive(1, { waitMs: 20_000 });
    await until(() => node.waiting === 1);
    client.frame({ requestId: 1, kind: FRAME_KIND.cancel });
    expect(errorOf(await client.next()).code).toBe("CANCELLED");
    expect(node.waiting).toBe(0);
    client.send(2, ["a"]);
    await client.next();
    client.receive(3);
    expect(await client.received()).toMatchObject([{ receiveCount: 1 }]);
  });

  it("a receive that is cancelled just after leasing a message is undone, and the client gets CANCELLED", async () => {
    const { client, broker, context } = await setUp();
    await client.hello();
    await broker.send(context, "q", [{ body: utf8.encode("a"), attributes: [] }]);
    const receive = broker.receive.bind(broker);
    broker.receive = async (...call) => {
      const delivery = await receive(...call);
      client.frame({ requestId: 1, kind: FRAME_KIND.cancel });
      await until(() => call[0].signal.aborted);
      return delivery;
    };
    client.receive(1);
    const frame = await client.next();
    expect([frame.requestId, errorOf(frame).code]).toEqual([1, "CANCELLED"]);
    broker.receive = receive;
    client.receive(2);
    expect(await client.received()).toMatchObject([{ receiveCount: 1 }]);
  });

  it("the long poll of a disconnected client receives no message", async () => {
    const { client, node, connect } = await setUp();
    await client.hello();
    client.receive(1, { waitMs: 20_000 });
    await until(() => node.waiting === 1);
    client.socket.terminate();
    await until(() => node.waiting === 0);
    const other = await connect();
    await other.hello();
    other.send(1, ["a"]);
    await other.next();
    other.receive(2);
    expect(await other.received()).toMatchObject([{ receiveCount: 1 }]);
  });

  it("a receive whose client disconnects just after leasing a message is undone, and the receive count is restored", async () => {
    const { client, broker, context } = await setUp();
    await client.hello();
    await broker.send(context, "q", [{ body: utf8.encode("a"), attributes: [] }]);
    const receive = broker.receive.bind(broker);
    let granted = false;
    broker.receive = async (...call) => {
      const delivery = await receive(...call);
      granted = true;
      await client.closed;
      await until(() => call[0].signal.aborted);
      return delivery;
    };
    client.receive(1);
    await until(() => granted);
    client.socket.terminate();
    await client.closed;
    broker.receive = receive;
    await until(async () => (await broker.describeQueue(context, "q")).available === 1);
    const again = await broker.receive(context, "q", { maxMessages: 1 });
    expect(again.messages).toMatchObject([{ receiveCount: 1 }]);
  });

  it("a receive with too little lease time left is undone and returns no messages", async () => {
    const { client, broker, clock, context } = await setUp();
    await client.hello();
    await broker.send(context, "q", [{ body: utf8.encode("a"), attributes: [] }]);
    const receive = broker.receive.bind(broker);
    broker.receive = async (...call) => {
      const delivery = await receive(...call);
      clock.advance(20_000);
      return delivery;
    };
    client.receive(1);
    expect(await client.received()).toEqual([]);
    broker.receive = receive;
    client.receive(2);
    expect(await client.received()).toMatchObject([{ receiveCount: 1 }]);
  });

  it("receives of a client that does not read are undone, and the client is eventually disconnected", async () => {
    const limits = { sendBufferBytesMax: 1_000_000 };
    const { client, broker, server, context, elapse } = await setUp(limits);
    await client.hello();
    const body = new Uint8Array(1_000_000);
    for (let i = 0; i < 40; i++) await broker.send(context, "q", [{ body, attributes: [] }]);
    client.socket.pause();
    for (let id = 1; id <= 40; id++) client.receive(id, { maxMessages: 1 });
    // Keep sending requests until the unread responses fill every buffer.
    let id = 41;
    await until(() => {
      client.receive(id++, { maxMessages: 1 });
      elapse(1_000);
      return server.stream.connections === 0;
    });
    const { available, inFlight } = await broker.describeQueue(context, "q");
    expect(available).toBeGreaterThan(0);
    expect(available + inFlight).toBe(40);
    client.socket.terminate();
  });
});

describe("malformed stream input", () => {
  it.each<readonly [title: string, send: (client: TestClient) => void, close: number]>([
    ["text", (client) => client.socket.send("hello"), 1003],
    ["nothing", (client) => client.socket.send(new Uint8Array(0)), 1002],
    ["a truncated frame", (client) => client.socket.send(new Uint8Array(5)), 1002],
    ["an unknown frame kind", (client) => client.socket.send(new Uint8Array(8).fill(99)), 1002],
    ["a welcome frame", (client) => client.frame({ requestId: 0, kind: FRAME_KIND.welcome }), 1002],
    [
      "a duplicate request id",
      (client) => {
        client.receive(1, { waitMs: 20_000 });
        client.receive(1, { waitMs: 20_000 });
      },
      1002,
    ],
  ])(
    "sending %s causes MALFORMED_REQUEST and closes the connection",
    async (_title, send, close) => {
      const { client, node } = await setUp();
      await client.hello();
      send(client);
      expect(errorOf(await client.next()).code).toBe("MALFORMED_REQUEST");
      expect(await client.closed).toBe(close);
      await until(() => node.waiting === 0);
    },
  );

  it("a request before the hello closes the connection", async () => {
    const { client } = await setUp();
    client.send(1, ["a"]);
    expect(errorOf(await client.next()).message).toContain("the first frame must be a hello");
    expect(await client.closed).toBe(1002);
  });

  it("an undecodable payload fails only its own call", async () => {
    const { client } = await setUp();
    await client.hello();
    for (const method of Object.values(METHOD)) {
      client.request(method, method, (w) => w.raw(new Uint8Array([0x0a, 0xff, 0xff, 0xff])));
      const frame = await client.next();
      expect(frame).toMatchObject({ requestId: method, method });
      expect(errorOf(frame).code).toBe("MALFORMED_REQUEST");
    }
    client.frame({ requestId: 1, kind: FRAME_KIND.request });
    expect(errorOf(await client.next()).code).toBe("UNSUPPORTED");
    client.send(2, ["a"]);
    expect((await client.next()).kind).toBe(FRAME_KIND.response);
  });

  it("an oversized frame closes the connection", async () => {
    const { client } = await setUp();
    await client.hello();
    client.socket.send(new Uint8Array(8_388_609));
    expect(await client.closed).toBe(1009);
  });

  it("random bytes cause no internal error, and the node keeps serving", async () => {
    const { server, connect } = await setUp();
    let seed = 1;
    const random = (): number => {
      seed = (seed * 1_103_515_245 + 12_345) % 0x8000_0000;
      return seed;
    };
    for (let round = 0; round < 50; round++) {
      const client = await connect();
      if (round % 2 === 0) await client.hello();
      const bytes = new Uint8Array(random() % 200);
      for (let i = 0; i < bytes.length; i++) bytes[i] = random() >> 8;
      if (round % 4 === 0 && bytes.length > 5)
        bytes.set([FRAME_KIND.request, (random() % 6) + 1], 4);
      client.socket.send(bytes);
      client.socket.close();
      await client.closed;
    }
    const client = await connect();
    expect((await client.hello()).kind).toBe(FRAME_KIND.welcome);
    expect(server.faults).toEqual([]);
  });
});

describe("stream shutdown", () => {
  it("shutdown sends a go-away, lets calls finish and closes the connection", async () => {
    const { client, server, node } = await setUp();
    await client.hello();
    client.receive(1, { waitMs: 20_000 });
    await until(() => node.waiting === 1);
    server.stream.goAway("the node is stopping");
    const frame = await client.next();
    expect(frame.kind).toBe(FRAME_KIND.goAway);
    expect(fromBinary(StreamGoAwaySchema, frame.bytes.subarray(frame.payloadStart)).reason).toBe(
      "the node is stopping",
    );
    const stopped = server.stream.stop(60_000);
    node.endPolls();
    expect(await client.received()).toEqual([]);
    expect(await client.closed).toBe(1001);
    await stopped;
    expect(server.stream.connections).toBe(0);
  });

  it("a client that connects after shutdown has begun also gets a go-away frame", async () => {
    const { client, connect, server, node } = await setUp();
    await client.hello();
    server.stream.goAway("the node is stopping");
    const late = await connect();
    await late.hello();
    late.receive(1, { waitMs: 20_000 });
    await until(() => node.waiting === 1);
    const stopped = server.stream.stop(60_000);
    expect((await late.next()).kind).toBe(FRAME_KIND.goAway);
    node.endPolls();
    expect(await late.received()).toEqual([]);
    expect((await client.next()).kind).toBe(FRAME_KIND.goAway);
    expect(await client.closed).toBe(1001);
    await stopped;
  });

  it("calls that outlast the grace period are terminated", async () => {
    const { client, server, node } = await setUp();
    await client.hello();
    client.receive(1, { waitMs: 20_000 });
    await until(() => node.waiting === 1);
    await server.stream.stop(0);
    expect(await client.closed).toBe(1006);
    expect(node.waiting).toBe(0);
  });
});

describe("stream keep-alive", () => {
  it("a waiting client gets heartbeats", async () => {
    const { client, elapse } = await setUp();
    await client.hello();
    client.receive(1, { waitMs: 20_000 });
    client.receive(2, { waitMs: 0 });
    await client.next();
    for (let sweep = 0; sweep < SWEEPS_PER_HEARTBEAT; sweep++) elapse(0);
    expect(await client.next()).toMatchObject({ kind: FRAME_KIND.heartbeat, requestId: 0 });
  });

  it("a node with many connections tells each new client how far to spread its reconnection", async () => {
    const { client, connect } = await setUp({ unspreadConnectionsMax: 1 });
    await client.hello();
    client.receive(1, { waitMs: 0 });
    expect((await client.next()).kind).toBe(FRAME_KIND.response);
    const second = await connect();
    await second.hello();
    expect(await second.next()).toMatchObject({ kind: FRAME_KIND.heartbeat, requestId: 2 });
  });

  it("a client without a call in flight hears the spread again whenever it has more than doubled", async () => {
    const { client, connect, elapse } = await setUp({ unspreadConnectionsMax: 1 });
    await client.hello();
    for (let others = 1; others <= 3; others++) {
      await (await connect()).hello();
      elapse(0);
    }
    expect(await client.next()).toMatchObject({ kind: FRAME_KIND.heartbeat, requestId: 2 });
    expect(await client.next()).toMatchObject({ kind: FRAME_KIND.heartbeat, requestId: 6 });
  });

  it("an idle client that responds to pings stays connected", async () => {
    const { client, server, elapse } = await setUp({ pingAfterMs: 100, idleTimeoutMs: 200 });
    await client.hello();
    for (let i = 0; i < 5; i++) {
      const pinged = new Promise((resolve) => client.socket.once("ping", resolve));
      elapse(150);
      await pinged;
      // The pong is sent before this request, so the server has seen it once the response arrives.
      client.receive(1);
      await client.next();
    }
    expect(server.stream.connections).toBe(1);
  });

  it("an idle client that does not respond to pings is disconnected", async () => {
    const { client, server, elapse } = await setUp({ pingAfterMs: 100, idleTimeoutMs: 200 });
    await client.hello();
    client.socket.pause();
    elapse(150);
    elapse(150);
    await until(() => server.stream.connections === 0);
    client.socket.terminate();
  });
});
