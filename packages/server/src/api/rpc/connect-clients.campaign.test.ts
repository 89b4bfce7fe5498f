/**
 * Tests the native API with generated Connect, gRPC and gRPC-Web clients. Also checks that a message counts as received
 * only if the response that carries it was written.
 */

import { connect as connectHttp2 } from "node:http2";
import { Code, ConnectError, createClient, type Transport } from "@connectrpc/connect";
import {
  createConnectTransport,
  createGrpcTransport,
  createGrpcWebTransport,
} from "@connectrpc/connect-node";
import {
  ClusterService,
  ErrorDetailSchema,
  InspectService,
  KQueueyError,
  QueueService,
} from "@kqueuey/contract";
import { describe, expect, it, vi } from "vitest";
import { startConnectFixture } from "../../../test/rpc/connect-fixture.ts";
import { until } from "../../../test/until.ts";
import { OVERLOADED, RequestScheduler } from "../../http/request-scheduler.ts";

async function failure(call: Promise<unknown>): Promise<{ code: Code; detail: string }> {
  try {
    await call;
  } catch (error) {
    const connectError = ConnectError.from(error);
    const [detail] = connectError.findDetails(ErrorDetailSchema);
    return { code: connectError.code, detail: `${detail?.code}: ${detail?.message}` };
  }
  throw new Error("expected the call to fail");
}

describe("native API with generated clients", () => {
  it.each([createConnectTransport, createGrpcTransport, createGrpcWebTransport])(
    "a send that has waited too long is throttled and not stored (transport %#)",
    async (connect) => {
      await using t = await startConnectFixture();
      const queues = createClient(
        QueueService,
        connect({ baseUrl: t.server.url, httpVersion: "1.1" }),
      );
      await queues.createQueue({ queue: "q" });
      using join = vi.spyOn(RequestScheduler.prototype, "join").mockResolvedValueOnce(false);
      const sent = queues.send({ queue: "q", messages: [{ body: { case: "text", value: "1" } }] });
      expect(await failure(sent)).toEqual({
        code: Code.ResourceExhausted,
        detail: `THROTTLED: ${OVERLOADED.message}`,
      });
      expect(join).toHaveBeenCalledWith("send", expect.any(Number));
      expect(t.server.refusals).toEqual([OVERLOADED.message]);
      expect(await queues.describeQueue({ queue: "q" })).toMatchObject({ available: 0 });
    },
  );

  it("a gRPC client can list statistics, peek and explain through InspectService", async () => {
    await using t = await startConnectFixture();
    const transport = createGrpcTransport({ baseUrl: t.server.url });
    const queues = createClient(QueueService, transport);
    await queues.createQueue({ queue: "q" });
    await queues.send({ queue: "q", messages: [{ body: { case: "text", value: "1" } }] });
    const inspect = createClient(InspectService, transport);
    const stats = {
      found: 2,
      queueCount: 2,
      queues: [{ queue: "q", available: 1 }, { queue: "q.dead" }],
    };
    expect(await inspect.listQueueStats({})).toMatchObject(stats);
    const { messages } = await inspect.peekMessages({ queue: "q" });
    expect(messages).toHaveLength(1);
    const messageId = messages[0]?.messageId ?? "";
    expect(await inspect.explainMessage({ queue: "q", messageId })).toMatchObject({
      reason: "ready",
    });
  });

  it.each<readonly [name: string, make: (baseUrl: string) => Transport]>([
    ["Connect", (baseUrl) => createConnectTransport({ baseUrl, httpVersion: "1.1" })],
    ["gRPC", (baseUrl) => createGrpcTransport({ baseUrl })],
    ["gRPC-Web", (baseUrl) => createGrpcWebTransport({ baseUrl, httpVersion: "1.1" })],
  ])(
    "a %s client can run the whole message lifecycle and gets typed errors",
    async (_name, make) => {
      await using t = await startConnectFixture();
      const transport = make(t.server.url);
      const queues = createClient(QueueService, transport);
      await queues.createQueue({
        queue: "q",
        attributes: { visibilityTimeoutMs: 60_000 },
        tags: { team: "a" },
      });
      await queues.send({ queue: "q", messages: [{ body: { case: "text", value: "1" } }] });
      const { messages } = await queues.receive({ queue: "q", maxMessages: 2, bodiesAsData: true });
      expect(messages[0]?.body).toEqual({ case: "data", value: new Uint8Array([0x31]) });
      expect(messages[0]?.fencingToken).toBe(1n);
      const receiptHandle = messages[0]?.receiptHandle ?? "";
      const extended = await queues.extend({
        queue: "q",
        entries: [
          { receiptHandle, visibilityTimeoutMs: 1_000 },
          { receiptHandle },
          { receiptHandle, visibilityTimeoutMs: 43_200_001 },
        ],
      });
      expect(extended.results.map((r) => r.error?.code ?? r.outcome)).toEqual([
        "effective",
        "INVALID_ARGUMENT",
        "INVALID_ARGUMENT",
      ]);
      const released = await queues.release({
        queue: "q",
        entries: [{ receiptHandle, delayMs: 5 }],
      });
      expect(released.results.map((r) => r.outcome)).toEqual(["effective"]);
      expect(await queues.describeQueue({ queue: "q" })).toMatchObject({
        available: 0,
        delayed: 1,
        inFlight: 0,
        tags: { team: "a" },
        attributes: { visibilityTimeoutMs: 60_000, retentionOff: true },
      });
      await queues.setQueueAttributes({ queue: "q", attributes: { delayMs: 7 } });
      await queues.createQueue({ queue: "other" });
      const started = { queue: "q", destination: "other", messagesPerSecond: 1 };
      const { taskId } = await queues.startMoveTask(started);
      expect(await queues.listMoveTasks({ queue: "q" })).toMatchObject({
        tasks: [
          { taskId, status: "running", destination: "other", messagesPerSecond: 1, moved: 0n },
        ],
      });
      expect(await queues.cancelMoveTask({ queue: "q", taskId })).toMatchObject({ moved: 0n });
      for (const wrong of [
        { destination: "q" },
        { messagesPerSecond: 0 },
        { destination: "a b" },
      ]) {
        await expect(queues.startMoveTask({ queue: "q", ...wrong })).rejects.toThrow();
      }
      await queues.deleteQueue({ queue: "other" });
      await queues.purgeQueue({ queue: "q" });
      expect(await queues.describeQueue({ queue: "q" })).toMatchObject({
        delayed: 0,
        attributes: { delayMs: 7 },
      });
      await queues.deleteQueue({ queue: "q" });
      expect(await failure(queues.describeQueue({ queue: "q" }))).toEqual({
        code: Code.NotFound,
        detail: "QUEUE_NOT_FOUND: queue q does not exist: create it first",
      });
      const status = await createClient(ClusterService, transport).status({});
      expect(status).toMatchObject({ clusterId: "memory", leader: 1, nodes: [{ role: "leader" }] });
    },
  );

  it("SetQueueAttributes accepts described attributes, but no period beside retention_off", async () => {
    await using t = await startConnectFixture();
    await t.queues.createQueue({ queue: "q" });
    const { attributes } = await t.queues.describeQueue({ queue: "q" });
    await t.queues.setQueueAttributes({ queue: "q", attributes });
    const both = { queue: "q", attributes: { retentionOff: true, retentionMs: 60_000 } };
    expect((await failure(t.queues.setQueueAttributes(both))).detail).toMatch(
      /^INVALID_ATTRIBUTE: retention_ms/,
    );
  });

  it("CreateQueue rejects tags that are invalid or exceed the limits", async () => {
    await using t = await startConnectFixture();
    const tagsOf = (count: number, value: string): Record<string, string> =>
      Object.fromEntries(Array.from({ length: count }, (_, at) => [`k${at}`, value]));
    for (const [tags, expected] of [
      [tagsOf(51, ""), "there are 51 tags; at most 50 are allowed"],
      [tagsOf(1, "x".repeat(257)), "its value has 257 characters; at most 256"],
      [{ "": "x" }, "its key has 0 characters; it must have 1 to 128"],
      [{ ["k".repeat(129)]: "x" }, "its key has 129 characters"],
      [{ k: "\0" }, "a character that is not allowed in XML"],
      [{ "AWS:k": "x" }, "keys that begin with aws:"],
      [tagsOf(50, "ä".repeat(256)), "bytes, including 7 bytes of overhead per tag; at most 24576"],
    ] as const) {
      const rejected = await failure(t.queues.createQueue({ queue: "q", tags }));
      expect(rejected).toMatchObject({
        code: Code.InvalidArgument,
        detail: expect.stringMatching(/^INVALID_ARGUMENT: /),
      });
      expect(rejected.detail).toContain(expected);
    }
    expect((await t.queues.listQueues({})).queues).toEqual([]);
    const tags = tagsOf(50, "x".repeat(256));
    await t.queues.createQueue({ queue: "q", tags });
    expect((await t.queues.describeQueue({ queue: "q" })).tags).toEqual(tags);
  });

  it("dead-letter queues and move destinations must have the same queue type as the source", async () => {
    await using t = await startConnectFixture();
    await t.queues.createQueue({ queue: "q" });
    await t.queues.createQueue({ queue: "q.fifo", attributes: { fifo: {} } });
    const deadLetterTo = (queue: string) => ({ deadLetter: { queue, maximumReceives: 1 } });
    const rejected = await Promise.all([
      failure(t.queues.createQueue({ queue: "r", attributes: deadLetterTo("q.fifo") })),
      failure(t.queues.setQueueAttributes({ queue: "q.fifo", attributes: deadLetterTo("q") })),
      failure(t.queues.startMoveTask({ queue: "q", destination: "q.fifo" })),
    ]);
    expect(rejected.map(({ detail }) => detail.split(":", 1)[0])).toEqual([
      "INVALID_ATTRIBUTE",
      "INVALID_ATTRIBUTE",
      "INVALID_ARGUMENT",
    ]);
    const namesAttempts = rejected.map(({ detail }) => detail.includes("set attempts"));
    expect(namesAttempts).toEqual([true, true, false]);
  });

  it("SetQueueAttributes rejects attributes that belong to the other queue type", async () => {
    await using t = await startConnectFixture();
    await t.queues.createQueue({ queue: "q" });
    await t.queues.createQueue({ queue: "q.fifo", attributes: { fifo: {} } });
    const fairness = { inFlightMin: 1, inFlightPercent: 1 };
    for (const [queue, attributes] of [
      ["q", { fifo: {} }],
      ["q.fifo", { fairness }],
    ] as const) {
      const { detail } = await failure(t.queues.setQueueAttributes({ queue, attributes }));
      expect(detail).toMatch(/^INVALID_ATTRIBUTE: .* queues.* omit/);
    }
  });

  it("ListQueues finds FIFO queues by a prefix that ends inside .fifo", async () => {
    await using t = await startConnectFixture();
    await t.queues.createQueue({ queue: "q.fifo", attributes: { fifo: {} } });
    for (const prefix of ["q", "q.", "q.fi", "q.fifo"]) {
      expect((await t.queues.listQueues({ prefix })).queues).toEqual(["q.fifo"]);
    }
    expect((await failure(t.queues.listQueues({ prefix: "q.x" }))).code).toBe(Code.InvalidArgument);
  });

  it("ListQueues paginates with limit and after", async () => {
    await using t = await startConnectFixture();
    for (const queue of ["a", "b-1", "b-2", "b-3"]) await t.queues.createQueue({ queue });
    const first = await t.queues.listQueues({ prefix: "b-", limit: 3 });
    expect(first).toMatchObject({ queues: ["b-1", "b-1.dead", "b-2"], nextAfter: "b-2" });
    const second = await t.queues.listQueues({ prefix: "b-", limit: 4, after: "b-2" });
    expect(second.queues).toEqual(["b-2.dead", "b-3", "b-3.dead"]);
    expect(second.nextAfter).toBeUndefined();
  });

  it("Send with omitSuccesses returns only the failed entries", async () => {
    await using t = await startConnectFixture();
    await t.queues.createQueue({ queue: "q" });
    const sent = await t.queues.send({
      queue: "q",
      messages: [{ body: { case: "text", value: "1" } }, {}],
      omitSuccesses: true,
    });
    expect(sent.results.map((r) => [r.index, r.error?.code])).toEqual([[1, "INVALID_MESSAGE"]]);
  });

  it("an UNAVAILABLE error reaches the client with its retry delay and leader URL", async () => {
    await using t = await startConnectFixture();
    const details = { retryAfterMs: 250, leaderUrl: "http://10.0.0.2:9324" };
    t.node.failWith(new KQueueyError("UNAVAILABLE", "an election is in progress", { details }));
    const error = await t.queues
      .listQueues({})
      .catch((reason: unknown) => ConnectError.from(reason));
    if (!(error instanceof ConnectError)) throw new Error("expected the call to fail");
    expect(error.code).toBe(Code.Unavailable);
    expect(error.findDetails(ErrorDetailSchema)).toMatchObject([
      {
        code: "UNAVAILABLE",
        retryable: true,
        retryAfterMs: 250,
        leaderUrl: "http://10.0.0.2:9324",
      },
    ]);
  });

  it("the message of an unexpected error is logged and not sent to the client", async () => {
    await using t = await startConnectFixture();
    t.broker.listQueues = () => Promise.reject(new Error("secret path /etc"));
    expect(await failure(t.queues.listQueues({}))).toEqual({
      code: Code.Internal,
      detail: "INTERNAL: internal error; see the node's log for details",
    });
    expect(t.server.faults).toHaveLength(1);
  });

  it("a call that reaches its own timeout fails with DEADLINE_EXCEEDED, not CANCELLED", async () => {
    await using t = await startConnectFixture();
    await t.queues.createQueue({ queue: "q" });
    const response = await t.post(
      "Receive",
      { queue: "q", waitMs: 20_000 },
      { "connect-timeout-ms": "30" },
    );
    expect(response.status).toBe(504);
    expect(await response.json()).toMatchObject({
      details: [{ debug: { code: "DEADLINE_EXCEEDED" } }],
    });
    expect(t.node.waiting).toBe(0);
  });
});

describe("deliveries over Connect", () => {
  it("a message counts as received once the response is written", async () => {
    await using t = await startConnectFixture();
    await t.queues.createQueue({ queue: "q" });
    await t.queues.send({ queue: "q", messages: [{ body: { case: "text", value: "1" } }] });
    const { messages } = await t.queues.receive({ queue: "q" });
    expect(messages).toHaveLength(1);
    t.clock.advance(30_000);
    expect((await t.queues.receive({ queue: "q" })).messages[0]?.receiveCount).toBe(2);
  });

  it("a long poll that was cancelled receives no message", async () => {
    await using t = await startConnectFixture();
    await t.queues.createQueue({ queue: "q" });
    const hangUp = new AbortController();
    const poll = t.queues.receive({ queue: "q", waitMs: 20_000 }, { signal: hangUp.signal });
    await until(() => t.node.waiting === 1);
    hangUp.abort();
    await expect(poll).rejects.toThrow();
    await until(() => t.node.waiting === 0);
    await t.queues.send({ queue: "q", messages: [{ body: { case: "text", value: "1" } }] });
    expect((await t.queues.receive({ queue: "q" })).messages[0]?.receiveCount).toBe(1);
  });

  it("a receive whose HTTP/2 stream was reset before the response leaves the message available", async () => {
    await using t = await startConnectFixture();
    await t.queues.createQueue({ queue: "q" });
    const session = connectHttp2(t.server.url);
    const stream = session.request({
      ":method": "POST",
      ":path": "/kqueuey.v1.QueueService/Receive",
      "content-type": "application/json",
    });
    stream.on("error", () => undefined);
    stream.end(JSON.stringify({ queue: "q", waitMs: 20_000 }));
    await until(() => t.node.waiting === 1);
    stream.close(8);
    await until(() => t.node.waiting === 0);
    session.destroy();
    await t.queues.send({ queue: "q", messages: [{ body: { case: "text", value: "1" } }] });
    expect((await t.queues.receive({ queue: "q" })).messages[0]?.receiveCount).toBe(1);
  });

  it("a receive with too little lease time left is undone and returns no messages", async () => {
    await using t = await startConnectFixture();
    await t.queues.createQueue({ queue: "q" });
    await t.queues.send({ queue: "q", messages: [{ body: { case: "text", value: "1" } }] });
    const receive = t.broker.receive.bind(t.broker);
    t.broker.receive = async (...call) => {
      const delivery = await receive(...call);
      t.clock.advance(20_000);
      return delivery;
    };
    expect((await t.queues.receive({ queue: "q" })).messages).toEqual([]);
    t.broker.receive = receive;
    expect((await t.queues.receive({ queue: "q" })).messages[0]?.receiveCount).toBe(1);
  });
});
