/** Tests that attributes and trace headers are sent in the packed encoding. */
import { decodeFrame, decodeSendRequest, METHOD } from "@kqueuey/contract";
import { expect, onTestFinished, test, vi } from "vitest";
import { createClient, type Transport } from "../index.ts";
import { createTestCluster } from "../testing/index.ts";

const MESSAGES = [
  { body: "a", attributes: { city: "Köln", raw: Uint8Array.of(0xff) }, traceHeader: "trace-a" },
  { body: "b", attributes: {} },
  { body: "c", attributes: {}, traceHeader: "trace-c" },
];

/** Only the last of the `attempts` of a send gets a response. */
async function start(attempts = 1) {
  const encodings: string[] = [];
  const cluster = createTestCluster({
    nodes: 1,
    intercept: ({ method }) =>
      method === "send" && encodings.length < attempts ? "lose" : "answer",
  });
  const connect: Transport["connect"] = (url, events) => {
    const socket = cluster.transport.connect(url, events);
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

test.each([1, 2])("%i attempts store each message once, with its metadata", async (attempts) => {
  const { queue, encodings } = await start(attempts);
  await queue.sendBatch(MESSAGES);
  const received = await queue.receive({ maxMessages: 10, waitMs: 0 });
  expect(
    received.map(({ text, attributes, traceHeader }) => ({
      body: text,
      attributes,
      traceHeader,
    })),
  ).toEqual(MESSAGES);
  expect(encodings).toEqual(Array(attempts).fill("packed"));
});

test.each([
  ["an invalid attribute name", { "a b": "v" }],
  [
    "too many attributes",
    Object.fromEntries(Array.from({ length: 300 }, (_, i) => [`a${i}`, "v"])),
  ],
])("a message with %s fails without its batch", async (_, attributes) => {
  const { queue } = await start();
  const result = await queue.sendBatch([...MESSAGES, { body: "d", attributes }], {
    failures: "return",
  });
  expect(result).toMatchObject({
    sent: 3,
    failures: [{ index: 3, error: { code: "INVALID_MESSAGE" } }],
  });
});
