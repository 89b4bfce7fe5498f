/** Tests the native API over Connect: with plain JSON requests, and with Connect, gRPC and gRPC-Web clients. */
import { get } from "node:http";
import { connect as connectHttp2 } from "node:http2";
import { connect } from "node:net";
import { Code, ConnectError, createClient, type Transport } from "@connectrpc/connect";
import {
  createConnectTransport,
  createGrpcTransport,
  createGrpcWebTransport,
} from "@connectrpc/connect-node";
import { ClusterService, ErrorDetailSchema, KQueueyError, QueueService } from "@kqueuey/contract";
import { describe, expect, it } from "vitest";
import { type RpcServerOptions, startRpcServer } from "../../../test/rpc/rpc-server.ts";
import { MemoryCluster } from "../../testing/memory-cluster.ts";

async function setUp(options: RpcServerOptions = {}) {
  const clock = new MemoryCluster();
  const { broker, node } = clock;
  const server = await startRpcServer(broker, options);
  const transport = createConnectTransport({ baseUrl: server.url, httpVersion: "1.1" });
  const queues = createClient(QueueService, transport);
  const post = (method: string, body: unknown, headers: Record<string, string> = {}) =>
    fetch(`${server.url}/kqueuey.v1.QueueService/${method}`, {
      method: "POST",
      headers: { "content-type": "application/json", ...headers },
      body: typeof body === "string" ? body : JSON.stringify(body),
    });
  return {
    broker,
    node,
    clock,
    queues,
    post,
    server,
    [Symbol.asyncDispose]: () => server[Symbol.asyncDispose](),
  };
}

interface ErrorJson {
  readonly message: string;
}

interface ReceiveJson {
  readonly messages: readonly { readonly receiptHandle: string }[];
}

interface SendJson {
  readonly results: unknown;
}

async function read<T>(response: Response | Promise<Response>): Promise<T> {
  return JSON.parse(await (await response).text());
}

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

describe("native API over plain JSON", () => {
  it("packed request fields are accepted, and the JSON response uses the unpacked form", async () => {
    await using t = await setUp();
    await t.post("CreateQueue", { queue: "q" });
    const sent = await t.post("Send", { queue: "q", bodies: "YWJj", bodyLengths: [1, 2] });
    expect(await sent.json()).toEqual({
      results: [
        { index: 0, messageId: expect.any(String), sequence: "1" },
        { index: 1, messageId: expect.any(String), sequence: "2" },
      ],
    });
    const received = await t.post("Receive", { queue: "q", maxMessages: 10, packed: true });
    expect(await received.json()).toMatchObject({ messages: [{ text: "a" }, { text: "bc" }] });
    const runs = [{ head: "AQ==", parts: "AAAAAAAAAAA=", tail: "AQ==" }];
    const rejected = await t.post("Tombstone", { queue: "q", runs });
    expect(await rejected.json()).toMatchObject({
      results: [{ outcome: "error", error: { code: "RECEIPT_INVALID" } }],
    });
    const both = { queue: "q", bodies: "YQ==", bodyLengths: [1], messages: [{ text: "b" }] };
    expect((await t.post("Send", both)).status).toBe(400);
  });

  it("responses and errors carry the client's request id, or a generated one", async () => {
    await using t = await setUp();
    const given = await t.post("ListQueues", {}, { "x-request-id": "checkout-7" });
    expect(given.headers.get("x-request-id")).toBe("checkout-7");
    t.node.failWith(new KQueueyError("UNAVAILABLE", "no leader"));
    const failed = await t.post("ListQueues", {});
    const requestId = failed.headers.get("x-request-id");
    expect(requestId).toMatch(/^[\da-f-]{36}$/);
    expect(await failed.json()).toMatchObject({ details: [{ debug: { details: { requestId } } }] });
  });

  it("a JSON client can create a queue, then send, receive and delete messages", async () => {
    await using t = await setUp();
    expect(await (await t.post("CreateQueue", { queue: "q" })).json()).toEqual({ created: true });
    const sent = await t.post("Send", {
      queue: "q",
      messages: [{ text: "hellö" }, { data: "AP8=" }],
    });
    expect(await sent.json()).toMatchObject({
      results: [
        { index: 0, sequence: "1" },
        { index: 1, sequence: "2" },
      ],
    });
    const received = await read<ReceiveJson>(t.post("Receive", { queue: "q", maxMessages: 10 }));
    expect(received).toMatchObject({
      messages: [
        { text: "hellö", sender: "anonymous", receiveCount: 1, leaseRemainingMs: 30_000 },
        { data: "AP8=" },
      ],
    });
    const receiptHandles = received.messages.map((message) => message.receiptHandle);
    const first = await t.post("Tombstone", { queue: "q", receiptHandles });
    expect(await first.json()).toEqual({
      results: [
        { index: 0, outcome: "effective" },
        { index: 1, outcome: "effective" },
      ],
    });
    const second = await t.post("Tombstone", {
      queue: "q",
      receiptHandles: [receiptHandles[0], "x"],
    });
    expect(await second.json()).toMatchObject({
      results: [
        { index: 0, outcome: "gone" },
        { index: 1, outcome: "error", error: { code: "RECEIPT_INVALID", retryable: false } },
      ],
    });
  });

  it.each<readonly [title: string, method: string, body: unknown, status: number, code: string]>([
    ["invalid JSON", "Send", "{", 400, "MALFORMED_REQUEST"],
    ["a misspelt field", "Send", { queu: "q" }, 400, "MALFORMED_REQUEST"],
    ["a field of the wrong type", "Send", { queue: 1 }, 400, "MALFORMED_REQUEST"],
    ["an unknown queue", "Send", { queue: "x", messages: [{ text: "a" }] }, 404, "QUEUE_NOT_FOUND"],
    ["an invalid queue name", "CreateQueue", { queue: "a b" }, 400, "INVALID_QUEUE_NAME"],
    ["a missing queue name", "DescribeQueue", {}, 400, "INVALID_QUEUE_NAME"],
    ["an empty batch", "Send", { queue: "q" }, 400, "BATCH_EMPTY"],
    [
      "too many messages",
      "Send",
      { queue: "q", messages: Array.from({ length: 1_001 }, () => ({ text: "a" })) },
      400,
      "BATCH_TOO_LARGE",
    ],
    ["a negative timeout", "Receive", { queue: "q", waitMs: -1 }, 400, "MALFORMED_REQUEST"],
    [
      "a wait time above the limit",
      "Receive",
      { queue: "q", waitMs: 20_001 },
      400,
      "INVALID_ARGUMENT",
    ],
    [
      "maxMessages above the limit",
      "Receive",
      { queue: "q", maxMessages: 1_001 },
      400,
      "INVALID_ARGUMENT",
    ],
    [
      "an attribute out of range",
      "CreateQueue",
      { queue: "r", attributes: { retentionMs: 1 } },
      400,
      "INVALID_ATTRIBUTE",
    ],
    [
      "a dead-letter policy without a receive limit",
      "CreateQueue",
      { queue: "r", attributes: { deadLetter: { queue: "q" } } },
      400,
      "INVALID_ATTRIBUTE",
    ],
    [
      "setting and removing the dead-letter policy together",
      "SetQueueAttributes",
      {
        queue: "q",
        attributes: { deadLetter: { queue: "q", maximumReceives: 1 } },
        removeDeadLetter: true,
      },
      400,
      "INVALID_ARGUMENT",
    ],
    [
      "a request id above the length limit",
      "PurgeQueue",
      { queue: "q", requestId: "é".repeat(33) },
      400,
      "INVALID_ARGUMENT",
    ],
    ["an unknown method", "Explode", {}, 404, "UNSUPPORTED"],
  ])(
    "the native API rejects %s with the matching error code",
    async (_title, method, body, status, code) => {
      await using t = await setUp();
      await t.post("CreateQueue", { queue: "q" });
      const response = await t.post(method, body);
      expect(response.status).toBe(status);
      const error = await response.json();
      expect(error).toMatchObject({
        message: expect.any(String),
        details: [{ type: "kqueuey.v1.ErrorDetail", debug: { code } }],
      });
    },
  );

  it.each(["connect.binary", "\u00ff\u00ff\u00ff\u00ff\u00ff\u00ff"])(
    "a body that is not valid protobuf is reported as a client error",
    async (body) => {
      await using t = await setUp();
      const response = await t.post("Send", body, { "content-type": "application/proto" });
      expect(response.status).toBe(400);
      expect(await response.json()).toMatchObject({
        code: "invalid_argument",
        details: [{ debug: { code: "MALFORMED_REQUEST" } }],
      });
    },
  );

  it.each(["{}", "\u001f", "@"])(
    "a body that is not valid gzip is reported as a client error",
    async (body) => {
      await using t = await setUp();
      const response = await t.post("Send", body, {
        "content-type": "application/json",
        "content-encoding": "gzip",
      });
      expect(response.status).toBe(400);
      expect(await response.json()).toMatchObject({
        code: "invalid_argument",
        details: [{ debug: { code: "MALFORMED_REQUEST" } }],
      });
    },
  );

  it.each(["gzip", "identity"])(
    "the error for a very long invalid field name is truncated (%s)",
    async (encoding) => {
      await using t = await setUp();
      const wrong = { ["x".repeat(200_000)]: 1 };
      const text = await (await t.post("Send", wrong, { "accept-encoding": encoding })).text();
      const debug = { code: "MALFORMED_REQUEST", message: expect.stringContaining('key "xxx') };
      expect(JSON.parse(text)).toMatchObject({ details: [{ debug }] });
      expect(text.length).toBeLessThan(10_000);
    },
  );

  it("a wrong content type or HTTP method gets an error that names the right one", async () => {
    await using t = await setUp();
    const form = await t.post("Send", "a=b", {
      "content-type": "application/x-www-form-urlencoded",
    });
    expect(form.status).toBe(415);
    expect((await read<ErrorJson>(form)).message).toContain("must be application/json");
    const got = await fetch(`${t.server.url}/kqueuey.v1.QueueService/ListQueues`);
    expect(got.status).toBe(405);
    expect((await read<ErrorJson>(got)).message).toBe("the HTTP method must be POST");
  });

  it("invalid batch entries fail individually, and the valid ones are stored", async () => {
    await using t = await setUp();
    await t.post("CreateQueue", { queue: "q" });
    const messages = [
      { text: "" },
      { text: "a" },
      { text: "b", delayMs: 400_000_000 },
      { text: "c", attributes: [{ name: "n", type: "Number", text: "x" }] },
      { text: "d", attributes: [{ name: "a b", text: "x" }] },
      { text: "e", attributes: [{ name: "k", text: "v" }] },
    ];
    const sent = await read<SendJson>(t.post("Send", { queue: "q", messages }));
    expect(sent.results).toMatchObject([
      { index: 0, error: { code: "INVALID_MESSAGE" } },
      { index: 1, sequence: "1" },
      { index: 2, error: { code: "INVALID_ARGUMENT" } },
      { index: 3, error: { code: "INVALID_MESSAGE" } },
      { index: 4, error: { code: "INVALID_MESSAGE" } },
      { index: 5, sequence: "2" },
    ]);
    const received = await read<ReceiveJson>(t.post("Receive", { queue: "q", maxMessages: 10 }));
    expect(received.messages).toMatchObject([
      { text: "a" },
      { text: "e", attributes: [{ name: "k", type: "String", text: "v" }] },
    ]);
  });

  it("DescribeQueue clamps durations that do not fit into 32 bits", async () => {
    await using t = await setUp();
    const context = { principal: "x", signal: new AbortController().signal };
    const attributes = { retentionMs: 63_072_000_000, delayMs: 31_536_000_000 };
    await t.broker.createQueue(context, "q", { attributes, extra: {}, tags: {} });
    expect(await (await t.post("DescribeQueue", { queue: "q" })).json()).toMatchObject({
      attributes: { retentionMs: 4_294_967_295, delayMs: 4_294_967_295 },
    });
  });

  it("bodies that exceed the in-flight budget are throttled, and smaller ones still succeed", async () => {
    await using t = await setUp({ bodyBytesInFlightMax: 1_000_000 });
    await t.post("CreateQueue", { queue: "q" });
    const large = await t.post("Send", { queue: "q", messages: [{ text: "x".repeat(2_000_000) }] });
    expect(large.status).toBe(429);
    expect(await large.json()).toMatchObject({
      details: [{ debug: { code: "THROTTLED", retryable: true, retryAfterMs: 100 } }],
    });
    const huge = await t.post("Send", "x".repeat(9 * 1_048_576));
    expect(huge.status).toBe(429);
    const fine = await t.post("Send", { queue: "q", messages: [{ text: "x".repeat(900_000) }] });
    expect(fine.status).toBe(200);
  });

  it("the server keeps serving after malformed request headers", async () => {
    await using t = await setUp();
    const status = await new Promise<number | undefined>((resolve, reject) => {
      const path = "/kqueuey.v1.QueueService/Send";
      get(
        { host: t.server.host, port: t.server.port, path, headers: { host: "[" } },
        (response) => {
          response.resume();
          resolve(response.statusCode);
        },
      ).on("error", reject);
    });
    expect(status).toBe(400);
    await new Promise<void>((resolve) => {
      const socket = connect(t.server.port, t.server.host, () => {
        socket.end(Buffer.from([0, 1, 2, 255, 254, 13, 10, 13, 10]));
      });
      socket.resume();
      socket.on("close", () => resolve());
    });
    expect((await t.post("CreateQueue", { queue: "q" })).status).toBe(200);
    expect(t.server.faults).toEqual([]);
  });
});

describe("native API with generated clients", () => {
  it.each<readonly [name: string, make: (baseUrl: string) => Transport]>([
    ["Connect", (baseUrl) => createConnectTransport({ baseUrl, httpVersion: "1.1" })],
    ["gRPC", (baseUrl) => createGrpcTransport({ baseUrl })],
    ["gRPC-Web", (baseUrl) => createGrpcWebTransport({ baseUrl, httpVersion: "1.1" })],
  ])(
    "a %s client can run the whole message lifecycle and gets typed errors",
    async (_name, make) => {
      await using t = await setUp();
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
        attributes: { visibilityTimeoutMs: 60_000, retentionMs: 345_600_000 },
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

  it("CreateQueue rejects tags that are invalid or exceed the limits", async () => {
    await using t = await setUp();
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
    await using t = await setUp();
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
  });

  it("SetQueueAttributes rejects attributes that belong to the other queue type", async () => {
    await using t = await setUp();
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
    await using t = await setUp();
    await t.queues.createQueue({ queue: "q.fifo", attributes: { fifo: {} } });
    for (const prefix of ["q", "q.", "q.fi", "q.fifo"]) {
      expect((await t.queues.listQueues({ prefix })).queues).toEqual(["q.fifo"]);
    }
    expect((await failure(t.queues.listQueues({ prefix: "q.x" }))).code).toBe(Code.InvalidArgument);
  });

  it("ListQueues paginates with limit and after", async () => {
    await using t = await setUp();
    for (const queue of ["a", "b-1", "b-2", "b-3"]) await t.queues.createQueue({ queue });
    const first = await t.queues.listQueues({ prefix: "b-", limit: 2 });
    expect(first).toMatchObject({ queues: ["b-1", "b-2"], nextAfter: "b-2" });
    const second = await t.queues.listQueues({ prefix: "b-", limit: 2, after: "b-2" });
    expect(second.queues).toEqual(["b-3"]);
    expect(second.nextAfter).toBeUndefined();
  });

  it("Send with omitSuccesses returns only the failed entries", async () => {
    await using t = await setUp();
    await t.queues.createQueue({ queue: "q" });
    const sent = await t.queues.send({
      queue: "q",
      messages: [{ body: { case: "text", value: "1" } }, {}],
      omitSuccesses: true,
    });
    expect(sent.results.map((r) => [r.index, r.error?.code])).toEqual([[1, "INVALID_MESSAGE"]]);
  });

  it("an UNAVAILABLE error reaches the client with its retry delay and leader URL", async () => {
    await using t = await setUp();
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
    await using t = await setUp();
    t.broker.listQueues = () => Promise.reject(new Error("secret path /etc"));
    expect(await failure(t.queues.listQueues({}))).toEqual({
      code: Code.Internal,
      detail: "INTERNAL: internal error; see the node's log for details",
    });
    expect(t.server.faults).toHaveLength(1);
  });

  it("a call that reaches its own timeout fails with DEADLINE_EXCEEDED, not CANCELLED", async () => {
    await using t = await setUp();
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
    await using t = await setUp();
    await t.queues.createQueue({ queue: "q" });
    await t.queues.send({ queue: "q", messages: [{ body: { case: "text", value: "1" } }] });
    const { messages } = await t.queues.receive({ queue: "q" });
    expect(messages).toHaveLength(1);
    t.clock.advance(30_000);
    expect((await t.queues.receive({ queue: "q" })).messages[0]?.receiveCount).toBe(2);
  });

  it("a long poll that was cancelled receives no message", async () => {
    await using t = await setUp();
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
    await using t = await setUp();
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
    await using t = await setUp();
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

/** Yields to the event loop until `condition` holds. */
async function until(condition: () => boolean): Promise<void> {
  while (!condition()) await new Promise<void>((resolve) => setImmediate(resolve));
}
