/** Tests the native API over Connect with plain JSON requests, as curl sends them. */
import { get } from "node:http";
import { connect } from "node:net";
import { KQueueyError } from "@kqueuey/contract";
import { describe, expect, it } from "vitest";
import { startConnectFixture } from "../../../test/rpc/connect-fixture.ts";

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

describe("native API over plain JSON", () => {
  it("packed request fields are accepted, and the JSON response uses the unpacked form", async () => {
    await using t = await startConnectFixture();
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
    await using t = await startConnectFixture();
    const given = await t.post("ListQueues", {}, { "x-request-id": "checkout-7" });
    expect(given.headers.get("x-request-id")).toBe("checkout-7");
    t.node.failWith(new KQueueyError("UNAVAILABLE", "no leader"));
    const failed = await t.post("ListQueues", {});
    const requestId = failed.headers.get("x-request-id");
    expect(requestId).toMatch(/^[\da-f-]{36}$/);
    expect(await failed.json()).toMatchObject({ details: [{ debug: { details: { requestId } } }] });
  });

  it("a JSON client can create a queue, then send, receive and delete messages", async () => {
    await using t = await startConnectFixture();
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
      413,
      "BATCH_TOO_LARGE",
    ],
    [
      "an oversized request",
      "ListQueues",
      { prefix: "x".repeat(300_000) },
      413,
      "REQUEST_TOO_LARGE",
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
    async (...[, method, body, status, code]) => {
      await using t = await startConnectFixture();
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
      await using t = await startConnectFixture();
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
      await using t = await startConnectFixture();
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
      await using t = await startConnectFixture();
      const wrong = { ["x".repeat(200_000)]: 1 };
      const text = await (await t.post("Send", wrong, { "accept-encoding": encoding })).text();
      const debug = { code: "MALFORMED_REQUEST", message: expect.stringContaining('key "xxx') };
      expect(JSON.parse(text)).toMatchObject({ details: [{ debug }] });
      expect(text.length).toBeLessThan(10_000);
    },
  );

  it("a wrong content type or HTTP method gets an error that names the right one", async () => {
    await using t = await startConnectFixture();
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
    await using t = await startConnectFixture();
    await t.post("CreateQueue", { queue: "q" });
    const messages = [
      { text: "" },
      { text: "a" },
      { text: "b", longDelayMs: 400 * 86_400_000 },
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
    await using t = await startConnectFixture();
    const context = { principal: "x", signal: new AbortController().signal };
    const attributes = { retentionMs: 63_072_000_000, delayMs: 31_536_000_000 };
    await t.broker.createQueue(context, "q", { attributes, extra: {}, tags: {} });
    expect(await (await t.post("DescribeQueue", { queue: "q" })).json()).toMatchObject({
      attributes: { retentionMs: 4_294_967_295, delayMs: 4_294_967_295 },
    });
  });

  it("bodies that exceed the in-flight budget are throttled, and smaller ones still succeed", async () => {
    await using t = await startConnectFixture({ bodyBytesInFlightMax: 1_000_000 });
    await t.post("CreateQueue", { queue: "q" });
    const large = await t.post("Send", { queue: "q", messages: [{ text: "x".repeat(2_000_000) }] });
    expect(large.status).toBe(429);
    expect(await large.json()).toMatchObject({
      details: [{ debug: { code: "THROTTLED", retryable: true, retryAfterMs: 100 } }],
    });
    const huge = await t.post("Send", "x".repeat(9 * 1_048_576));
    expect(huge.status).toBe(413);
    const fine = await t.post("Send", { queue: "q", messages: [{ text: "x".repeat(900_000) }] });
    expect(fine.status).toBe(200);
    expect(t.server.refusals).toEqual(["too many request bytes are in flight; retry later"]);
  });

  it("the server keeps serving after malformed request headers", async () => {
    await using t = await startConnectFixture();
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
