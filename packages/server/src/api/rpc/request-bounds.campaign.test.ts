/** Tests that both transports of the native API reject oversized and mistyped requests before decoding them. */
import { gzipSync } from "node:zlib";
import { create, toBinary } from "@bufbuild/protobuf";
import {
  CreateQueueRequestSchema,
  checkMessage,
  decodeExtendRequest,
  decodeMessage,
  decodeReceiveRequest,
  decodeReleaseRequest,
  decodeSendRequest,
  decodeTombstoneRequest,
  ExtendRequestSchema,
  ReleaseRequestSchema,
  SendRequestSchema,
} from "@kqueuey/contract";
import { describe, expect, test } from "vitest";
import { startConnectFixture } from "../../../test/rpc/connect-fixture.ts";

const repeated = (count: number, ...bytes: number[]): Buffer =>
  Buffer.alloc(count * bytes.length, Buffer.from(bytes));
const EMPTY_ENTRIES = repeated(1_000_000, 0x12, 0);
/** Field 5 with 2^20 zeros. */
const ZERO_LENGTHS = Buffer.concat([Buffer.of(0x2a, 0x80, 0x80, 0x40), Buffer.alloc(1 << 20)]);
/** Field 100, which no request has. */
const UNKNOWN_FIELDS = repeated(1_000_000, 0xa0, 0x06, 0);
const TOO_COMPLEX = /the request has more than \d+ (fields|nested messages|values)/;

const ATTRIBUTES = Array.from({ length: 10 }, (_, i) => ({ name: `a${i}`, type: "String" }));
const METADATA = { delayMs: 1, traceHeader: "t", groupId: "g", deduplicationId: "d" };

function enveloped(message: Uint8Array, flags = 0): Buffer {
  const head = Buffer.of(flags, 0, 0, 0, 0);
  head.writeUInt32BE(message.length, 1);
  return Buffer.concat([head, message]);
}

describe("request decoders", () => {
  test.each<[string, () => unknown]>([
    ["messages in a send", () => decodeSendRequest(EMPTY_ENTRIES)],
    ["body lengths in a send", () => decodeSendRequest(ZERO_LENGTHS)],
    ["entries in a release", () => decodeReleaseRequest(EMPTY_ENTRIES)],
    ["receipts", () => decodeTombstoneRequest(EMPTY_ENTRIES)],
    ["unknown fields in a receive", () => decodeReceiveRequest(UNKNOWN_FIELDS)],
    ["entries in an extend on a stream", () => decodeExtendRequest(EMPTY_ENTRIES)],
    ["entries in an extend", () => decodeMessage(ExtendRequestSchema, EMPTY_ENTRIES)],
    ["unknown fields in a release", () => decodeMessage(ReleaseRequestSchema, UNKNOWN_FIELDS)],
    ["tags", () => decodeMessage(CreateQueueRequestSchema, repeated(1_000_000, 0x1a, 0))],
  ])("a million %s are rejected before they are decoded", (_, decode) => {
    expect(decode).toThrow(TOO_COMPLEX);
  });

  test.each([
    ["a queue name sent as a number", [0x08, 0]],
    ["an entry sent as a number", [0x10, 0]],
    ["a flag sent as bytes", [0x1a, 0]],
    ["a number in an entry sent as bytes", [0x12, 2, 0x12, 0]],
  ])("%s is malformed in an extend and in a release", (_, bytes) => {
    for (const schema of [ExtendRequestSchema, ReleaseRequestSchema]) {
      expect(() => decodeMessage(schema, Uint8Array.from(bytes))).toThrow(
        expect.objectContaining({ code: "MALFORMED_REQUEST" }),
      );
    }
  });

  test("a send with the most messages and attributes is within the bounds", () => {
    const text = { case: "text", value: "x" } as const;
    const attributes = ATTRIBUTES.map((attribute) => ({ value: text, ...attribute }));
    const messages = Array.from({ length: 1_000 }, () => ({ body: text, attributes, ...METADATA }));
    const bytes = toBinary(SendRequestSchema, create(SendRequestSchema, { queue: "q", messages }));
    expect(() => checkMessage(SendRequestSchema, bytes)).not.toThrow();
    expect(decodeSendRequest(bytes).messages).toHaveLength(1_000);
  });
});

describe("Connect and gRPC requests", () => {
  const PROTO = { "content-type": "application/proto" };
  const GRPC_WEB = { "content-type": "application/grpc-web+proto" };
  const GZIP = { "content-encoding": "gzip" };

  /** Returns the response's body, which for gRPC-Web ends with the trailers. */
  async function post(
    url: string,
    headers: Record<string, string>,
    body: Uint8Array,
  ): Promise<string> {
    const init = { method: "POST", headers, body: Uint8Array.from(body) };
    const response = await fetch(`${url}/kqueuey.v1.QueueService/Send`, init);
    return (await response.text()).replaceAll("%20", " ");
  }

  test.each<[string, Record<string, string>, Uint8Array]>([
    ["protobuf", PROTO, EMPTY_ENTRIES],
    ["packed protobuf", PROTO, ZERO_LENGTHS],
    ["compressed protobuf", { ...PROTO, ...GZIP }, gzipSync(EMPTY_ENTRIES)],
    ["gRPC-Web", GRPC_WEB, enveloped(EMPTY_ENTRIES)],
    [
      "compressed gRPC-Web",
      { ...GRPC_WEB, "grpc-encoding": "gzip", "grpc-accept-encoding": "identity" },
      enveloped(gzipSync(EMPTY_ENTRIES), 1),
    ],
    [
      "compressed JSON",
      { "content-type": "application/json", ...GZIP },
      gzipSync(`{"messages":[${"{},".repeat(20_000)}{}]}`),
    ],
  ])("an oversized batch in %s is rejected before it is decoded", async (_, headers, body) => {
    await using t = await startConnectFixture();
    expect(await post(t.server.url, headers, body)).toMatch(TOO_COMPLEX);
  });

  test("a second message in a gRPC request is not decoded", async () => {
    await using t = await startConnectFixture();
    const body = Buffer.concat([enveloped(Buffer.of()), enveloped(EMPTY_ENTRIES)]);
    expect(await post(t.server.url, GRPC_WEB, body)).toContain("exactly one complete message");
  });

  test("decompressed bytes count towards the size limit and the shared budget", async () => {
    await using t = await startConnectFixture({ bodyBytesInFlightMax: 1_000_000 });
    const zeros = (bytes: number): Promise<string> =>
      post(t.server.url, { ...PROTO, ...GZIP }, gzipSync(Buffer.alloc(bytes)));
    expect(await zeros(9_000_000)).toContain("REQUEST_TOO_LARGE");
    expect(await zeros(2_000_000)).toContain("THROTTLED");
  });

  test("a JSON send with the most messages and attributes is accepted", async () => {
    await using t = await startConnectFixture();
    await t.post("CreateQueue", { queue: "q" });
    const attributes = ATTRIBUTES.map((attribute) => ({ text: "x", ...attribute }));
    const messages = Array.from({ length: 1_000 }, () => ({ text: "x", attributes, ...METADATA }));
    expect((await t.post("Send", { queue: "q", messages })).status).toBe(200);
  });

  test("a large JSON request that is not a batch is rejected", async () => {
    await using t = await startConnectFixture();
    const response = await t.post("ListQueues", { limit: "9".repeat(300_000) });
    expect(await response.text()).toContain("REQUEST_TOO_LARGE");
  });

  test("a call with a very long timeout is served", async () => {
    await using t = await startConnectFixture();
    await t.post("CreateQueue", { queue: "q" });
    const timeout = { "connect-timeout-ms": "9999999999" };
    expect((await t.post("Receive", { queue: "q" }, timeout)).status).toBe(200);
    const headers = { ...GRPC_WEB, "grpc-timeout": "99999999H" };
    const send = Buffer.of(0x0a, 1, 0x71, 0x12, 3, 0x0a, 1, 0x78);
    expect(await post(t.server.url, headers, enveloped(send))).toMatch(/grpc-status: ?0/);
  });

  test("a streaming response tells nginx not to buffer it", async () => {
    await using t = await startConnectFixture();
    const response = await fetch(`${t.server.url}/kqueuey.v1.ClusterService/WatchStatus`, {
      method: "POST",
      headers: { "content-type": "application/connect+json" },
      body: Uint8Array.from(enveloped(Buffer.from("{}"))),
    });
    expect(response.headers.get("x-accel-buffering")).toBe("no");
    await response.body?.cancel();
  });
});
