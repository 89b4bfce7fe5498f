/** Tests that attributes and trace headers are packed only for nodes that understand the metadata column. */
import { fromBinary, toBinary } from "@bufbuild/protobuf";
import {
  decodeFrame,
  decodeSendRequest,
  FRAME_KIND,
  METADATA_PROTOCOL_VERSION,
  METHOD,
  StreamWelcomeSchema,
} from "@kqueuey/contract";
import { expect, onTestFinished, test, vi } from "vitest";
import { createClient, type Transport } from "../index.ts";
import { createTestCluster } from "../testing/index.ts";

const CURRENT = METADATA_PROTOCOL_VERSION;
const EARLIER = METADATA_PROTOCOL_VERSION - 1;
const MESSAGES = [
  { body: "a", attributes: { city: "Köln", raw: Uint8Array.of(0xff) }, traceHeader: "trace-a" },
  { body: "b", attributes: {} },
  { body: "c", attributes: {}, traceHeader: "trace-c" },
];

function withVersion(bytes: Uint8Array, protocolVersion: number): Uint8Array {
  const { kind, payloadStart } = decodeFrame(bytes);
  if (kind !== FRAME_KIND.welcome) return bytes;
  const welcome = {
    ...fromBinary(StreamWelcomeSchema, bytes.subarray(payloadStart)),
    protocolVersion,
  };
  return Buffer.concat([bytes.subarray(0, payloadStart), toBinary(StreamWelcomeSchema, welcome)]);
}

/** Attempt i of a send reaches a node with `versions[i]`. Only the last attempt gets a response. */
async function start(versions: readonly number[]) {
  const encodings: string[] = [];
  const cluster = createTestCluster({
    nodes: 1,
    intercept: ({ method }) =>
      method === "send" && encodings.length < versions.length ? "lose" : "answer",
  });
  const connect: Transport["connect"] = (url, events) => {
    const version = versions[encodings.length] ?? CURRENT;
    const received = (bytes: Uint8Array) => events.received(withVersion(bytes, version));
    const socket = cluster.transport.connect(url, { ...events, received });
    const send = socket.send.bind(socket);
    vi.spyOn(socket, "send").mockImplementation((bytes) => {
      const { method, payloadStart } = decodeFrame(bytes);
      if (method === METHOD.send)
        encodings.push(decodeSendRequest(bytes, payloadStart).packed ? "packed" : "individual");
      send(bytes);
    });
    return socket;
  };
  const client = createClient({
    endpoints: cluster.endpoints,
    transport: { ...cluster.transport, connect },
  });
  onTestFinished(() => client.close());
  await client.createQueue("q");
  return { queue: client.queue("q"), encodings };
}

test.each([
  [[CURRENT], ["packed"]],
  [[EARLIER], ["individual"]],
  [
    [CURRENT, EARLIER],
    ["packed", "individual"],
  ],
  [
    [EARLIER, CURRENT],
    ["individual", "packed"],
  ],
])(
  "attempts at protocol versions %j store each message once, with its metadata",
  async (versions, expected) => {
    const { queue, encodings } = await start(versions);
    await queue.sendBatch(MESSAGES);
    const received = await queue.receive({ maxMessages: 10, waitMs: 0 });
    expect(
      received.map(({ text, attributes, traceHeader }) => ({
        body: text,
        attributes,
        traceHeader,
      })),
    ).toEqual(MESSAGES);
    expect(encodings).toEqual(expected);
  },
);

test.each([
  ["an invalid attribute name", { "a b": "v" }],
  [
    "too many attributes",
    Object.fromEntries(Array.from({ length: 300 }, (_, i) => [`a${i}`, "v"])),
  ],
])("a message with %s fails without its batch", async (_, attributes) => {
  const { queue } = await start([CURRENT]);
  const result = await queue.sendBatch([...MESSAGES, { body: "d", attributes }], {
    failures: "return",
  });
  expect(result).toMatchObject({
    sent: 3,
    failures: [{ index: 3, error: { code: "INVALID_MESSAGE" } }],
  });
});
