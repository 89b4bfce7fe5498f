/** Tests that a cancelled upload is not executed, although the part that arrived may parse as a complete request. */
import { once } from "node:events";
import { connect } from "node:http2";
import { create, toBinary } from "@bufbuild/protobuf";
import { SendRequestSchema } from "@kqueuey/contract";
import { expect, onTestFinished, test } from "vitest";
import { startRpcServer } from "../../../test/rpc/rpc-server.ts";
import { CallAborter } from "../../broker/call-signal.ts";
import { MemoryCluster } from "../../testing/memory-cluster.ts";

const CALLER = { principal: "tester", signal: new CallAborter() };

function sendOf(value: string): Uint8Array {
  const messages = [{ body: { case: "text", value } } as const];
  return toBinary(SendRequestSchema, create(SendRequestSchema, { queue: "q", messages }));
}

test("an HTTP/2 upload that is cancelled between two messages stores neither", async () => {
  const { broker } = new MemoryCluster();
  await broker.createQueue(CALLER, "q", { attributes: {}, extra: {}, tags: {} });
  await using server = await startRpcServer(broker);
  const session = connect(server.url);
  onTestFinished(() => session.destroy());
  const head = {
    ":method": "POST",
    ":path": "/kqueuey.v1.QueueService/Send",
    "content-type": "application/proto",
  };
  const sendWhole = (value: string): Promise<unknown> =>
    once(session.request(head).end(sendOf(value)).resume(), "end");

  const cancellation = new AbortController();
  const partial = session
    .request(head, { signal: cancellation.signal })
    .on("error", () => undefined);
  partial.write(sendOf("the first of two"));
  // The frames of one connection are processed in order, so this waits until the partial upload has arrived.
  await sendWhole("before");
  cancellation.abort();
  await sendWhole("after");
  await sendWhole("last");

  const { messages } = await broker.receive(CALLER, "q", { maxMessages: 10, waitMs: 0 });
  const texts = messages.map(({ body }) => Buffer.from(body).toString());
  expect(texts).toEqual(["before", "after", "last"]);
  expect(server.faults).toEqual([]);
});
