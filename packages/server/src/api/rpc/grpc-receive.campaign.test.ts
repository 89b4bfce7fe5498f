/** Checks that a gRPC client with the usual limit of 4 MiB per response can read every response to a receive. */
import { createClient } from "@connectrpc/connect";
import { createGrpcTransport } from "@connectrpc/connect-node";
import { QueueService } from "@kqueuey/contract";
import { expect, test } from "vitest";
import { startConnectFixture } from "../../../test/rpc/connect-fixture.ts";
import { CallAborter } from "../../broker/call-signal.ts";

const OWNER = { principal: "test", signal: new CallAborter() };
const MIB = 1_048_576;

// Each stored message is just below the top of its size class, so rounding leaves no room for ids and receipts.
test.each([
  { count: 520, bytes: 8_140, request: { maxMessages: 1_000 } },
  { count: 4, bytes: MIB - 52, request: { maxMessages: 4, maxBytes: 4 * MIB } },
])("a gRPC client drains $count messages of $bytes bytes", async ({ count, bytes, request }) => {
  await using t = await startConnectFixture();
  const transport = createGrpcTransport({ baseUrl: t.server.url, readMaxBytes: 4 * MIB });
  const queues = createClient(QueueService, transport);
  await queues.createQueue({ queue: "q" });
  const message = { body: new Uint8Array(bytes), attributes: [] };
  const half = Array.from({ length: count / 2 }, () => message);
  for (const messages of [half, half]) await t.broker.send(OWNER, "q", messages);
  for (let left = count; left > 0;) {
    const { messages } = await queues.receive({ queue: "q", bodiesAsData: true, ...request });
    expect(messages.length).toBeGreaterThan(0);
    left -= messages.length;
  }
});

test("a gRPC receive that is retried over another transport returns the same delivery", async () => {
  await using t = await startConnectFixture();
  const grpc = createClient(QueueService, createGrpcTransport({ baseUrl: t.server.url }));
  await grpc.createQueue({ queue: "q" });
  await grpc.send({ queue: "q", messages: [{ body: { case: "text", value: "x" } }] });
  const request = { queue: "q", requestId: "r" };
  const [first] = (await grpc.receive(request)).messages;
  const { messages } = await t.queues.receive(request);
  expect(messages).toMatchObject([{ receiptHandle: first?.receiptHandle }]);
});
