/** Tests which HTTP/2 responses to a receive keep their leases, in the SQS API and in the native API. */
import { once } from "node:events";
import http2 from "node:http2";
import net from "node:net";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { connectDefaults, frontEndDefaults, listenerDefaults } from "../../test/default-deps.ts";
import { until } from "../../test/until.ts";
import { nodeDigests } from "../host/digests.ts";
import { nodeHost } from "../host/node-host.ts";
import { createListener } from "../http/listener.ts";
import { exactPath, pathPrefix } from "../http/router.ts";
import { WriteBudget } from "../http/write-budget.ts";
import { MemoryCluster } from "../testing/memory-cluster.ts";
import { createAwsApi } from "./aws-api.ts";
import { createConnectHandler, RPC_PATH_PREFIX } from "./rpc/connect-handler.ts";

const CONTEXT = { principal: "test", signal: new AbortController().signal };
const { NGHTTP2_CANCEL, NGHTTP2_NO_ERROR } = http2.constants;
const WINDOW_BYTES_MAX = 2 ** 31 - 1;
/** RST_STREAM with the code CANCEL for the first stream. Node's client would send it only in a later iteration. */
const CANCEL_FRAME = Buffer.from("00000403000000000100000008", "hex");

const APIS = [
  {
    api: "SQS",
    headers: {
      ":path": "/",
      "content-type": "application/x-amz-json-1.0",
      "x-amz-target": "AmazonSQS.ReceiveMessage",
    },
    request: { QueueUrl: "http://a/000000000000/q", MaxNumberOfMessages: 10 },
  },
  {
    api: "Connect",
    headers: {
      ":path": `${RPC_PATH_PREFIX}QueueService/Receive`,
      "content-type": "application/json",
    },
    request: { queue: "q", maxMessages: 10 },
  },
];

/** Serves a queue. `outcomes` lists what the transports have reported about each delivery. */
async function startServer() {
  const { broker } = new MemoryCluster();
  await broker.createQueue(CONTEXT, "q", { attributes: {}, extra: {}, tags: {} });
  const outcomes: string[] = [];
  const receive = broker.receive.bind(broker);
  vi.spyOn(broker, "receive").mockImplementation(async (...parameters) => {
    const delivery = await receive(...parameters);
    for (const outcome of ["written", "undelivered"] as const)
      vi.spyOn(delivery, outcome).mockImplementation(() => void outcomes.push(outcome));
    return delivery;
  });
  const writeBudget = new WriteBudget(nodeHost);
  const native = createConnectHandler(broker, {
    ...connectDefaults(),
    host: nodeHost,
    bodyBytesMax: 1_024,
    bodyBytesInFlightMax: 1_024,
    writeBudget,
    onFault: () => undefined,
  });
  const sqs = createAwsApi({
    ...frontEndDefaults(),
    broker,
    newRequestId: () => "id",
    digests: nodeDigests,
  });
  const listener = createListener(
    { ...listenerDefaults(), host: "127.0.0.1", port: 0, writeBudget },
    { requests: [pathPrefix(RPC_PATH_PREFIX, native), exactPath("/", sqs)], upgrades: [] },
  );
  const { port } = await listener.listen();
  onTestFinished(() => listener.stop(0));
  // A quotation mark takes two bytes in a JSON response.
  const send = (bytes: number) =>
    broker.send(CONTEXT, "q", [{ body: new Uint8Array(bytes).fill(0x22), attributes: [] }]);
  return { port, outcomes, send };
}

describe.each(APIS)("a receive of the $api API over HTTP/2", ({ headers, request }) => {
  /** Starts a receive on a new connection whose flow control allows `windowBytes` of unread data. */
  function receive(port: number, windowBytes: number) {
    const socket = net.connect(port, "127.0.0.1");
    const session = http2.connect(`http://127.0.0.1:${port}`, {
      createConnection: () => socket,
      settings: { initialWindowSize: windowBytes },
    });
    session.on("error", () => undefined);
    session.once("connect", () => session.setLocalWindowSize(WINDOW_BYTES_MAX));
    onTestFinished(() => session.destroy());
    const stream = session.request({ ":method": "POST", ...headers });
    stream.on("error", () => undefined).end(JSON.stringify(request));
    return { socket, session, stream };
  }

  test.each([
    { closes: "stream", bytes: 10 },
    { closes: "stream", bytes: 200_000 },
    { closes: "connection", bytes: 10 },
    { closes: "connection", bytes: 200_000 },
  ])(
    "a client that reads a whole message of $bytes bytes and closes the $closes at once keeps the lease",
    async ({ closes, bytes }) => {
      const { port, outcomes, send } = await startServer();
      await send(bytes);
      const { stream, socket } = receive(port, WINDOW_BYTES_MAX);
      let left = 0;
      stream.on("response", (head) => {
        left = Number(head["content-length"]);
      });
      stream.on("data", (chunk: Buffer) => {
        left -= chunk.length;
        if (left > 0) return;
        if (closes === "stream") socket.write(CANCEL_FRAME);
        else socket.end();
      });
      await until(() => outcomes.length > 0);
      expect(outcomes).toEqual(["written"]);
    },
  );

  test.each(
    [1_000, 200_000].flatMap((bytes) => [
      { bytes, how: "cancels the stream", code: NGHTTP2_CANCEL },
      { bytes, how: "resets the stream without an error", code: NGHTTP2_NO_ERROR },
      { bytes, how: "closes the connection", code: undefined },
    ]),
  )(
    "a client that $how in the middle of a message of $bytes bytes returns the lease",
    async ({ bytes, code }) => {
      const { port, outcomes, send } = await startServer();
      await send(bytes);
      const { stream, socket } = receive(port, bytes / 2);
      await once(stream, "readable");
      if (code === undefined) socket.end();
      else stream.close(code);
      await until(() => outcomes.length > 0);
      expect(outcomes).toEqual(["undelivered"]);
    },
  );

  test("a client that disconnects while the response exceeds the socket buffers returns the leases", async () => {
    const { port, outcomes, send } = await startServer();
    for (let count = 0; count < 10; count++) await send(1_000_000);
    const { stream, socket } = receive(port, WINDOW_BYTES_MAX);
    await once(stream, "response");
    socket.resetAndDestroy();
    await until(() => outcomes.length > 0);
    expect(outcomes).toEqual(["undelivered"]);
  });
});
