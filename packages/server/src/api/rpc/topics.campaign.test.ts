/** Tests TopicService with JSON over HTTP. The client's tests cover it over the stream. */
import type { DescMessage } from "@bufbuild/protobuf";
import { PublishRequestSchema, SendRequestSchema } from "@kqueuey/contract";
import { afterEach, beforeEach, expect, test } from "vitest";
import { startConnectFixture } from "../../../test/rpc/connect-fixture.ts";

let fixture: Awaited<ReturnType<typeof startConnectFixture>>;
beforeEach(async () => {
  fixture = await startConnectFixture();
  await fixture.queues.createQueue({ queue: "q" });
});
afterEach(async () => {
  expect(fixture.server.faults).toEqual([]);
  await fixture[Symbol.asyncDispose]();
});

async function call(method: string, request: object, service = "TopicService"): Promise<unknown> {
  const response = await fetch(`${fixture.server.url}/kqueuey.v1.${service}/${method}`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify(request),
  });
  return response.json();
}

test("a publish has one result per message, and its retry stores nothing", async () => {
  expect(await call("Subscribe", { topic: "t", queue: "q" })).toEqual({ outcome: "created" });
  const messages = [{ text: "x".repeat(500_000) }, { text: "" }];
  const request = { topic: "t", messages, requestId: "r" };
  const response = await call("Publish", request);
  expect(response).toMatchObject({
    results: [{ messageId: expect.any(String) }, { error: { code: "INVALID_MESSAGE" } }],
  });
  expect(await call("Publish", request)).toEqual(response);
  await call("Publish", { topic: "t", bodies: btoa("abc"), bodyLengths: [1, 2] });
  expect(await fixture.queues.describeQueue({ queue: "q" })).toMatchObject({ available: 3 });
});

test("sends and publishes refuse a malformed batch key, and accept other request ids", async () => {
  await call("Subscribe", { topic: "t", queue: "q", requestId: "kqueuey.batch.setup" });
  const messages = [{ text: "x" }];
  const store = (requestId: string) =>
    Promise.all([
      call("Publish", { topic: "t", messages, requestId }),
      call("Send", { queue: "q", messages, requestId }, "QueueService"),
      call("Send", { queue: "q", bodies: btoa("y"), bodyLengths: [1], requestId }, "QueueService"),
    ]);
  const refusal = { code: "invalid_argument", message: expect.stringContaining("TIME.ID") };
  for (const suffix of ["1.a:b", "1.a.b", "1800000000000000.a", "NaN.a", "1.", ""])
    expect(await store(`kqueuey.batch.${suffix}`)).toMatchObject([refusal, refusal, refusal]);
  for (const requestId of ["kqueuey.batch", "kqueuey.batches.1.a", "my.kqueuey.batch.1.a:b"])
    await store(requestId);
  expect(await fixture.queues.describeQueue({ queue: "q" })).toMatchObject({ available: 9 });
});

test("an invalid request is refused with the name of its field", async () => {
  const followUp = { queue: "q", topic: "t", message: { text: "x" } };
  const cases = [
    [call("Publish", { messages: [{ text: "x" }] }), "topic name"],
    [call("Subscribe", { topic: "t", queue: "q", filterScope: "MessageBody" }), "filter_scope"],
    [call("Subscribe", { topic: "t", queue: "q", filter: "{" }), "filter"],
    [call("Subscribe", { topic: "t", queue: "q", deadLetterQueue: "q" }), "its own subscription"],
    [call("Subscribe", { topic: "t", queue: "r", deadLetterQueue: "q.dead" }), "holds only"],
    [call("CreateTopic", { topic: "t", attributes: { partitions: 65 } }), "partitions"],
    [
      call("CreateTopic", { topic: "t.fifo", attributes: { deduplicationScope: "queue" } }),
      "scope",
    ],
    [call("ListTopics", { limit: 101 }), "limit"],
    [call("ListSubscriptions", { after: "t" }), "after"],
    [call("Complete", { queue: "q", messages: [followUp] }, "JobService"), "a queue or a topic"],
  ] as const;
  for (const [response, field] of cases) {
    const message = expect.stringContaining(field);
    expect(await response).toMatchObject({ code: "invalid_argument", message });
  }
});

test("a publish request has the fields of a send request, whose codec it shares", () => {
  const layoutOf = ({ fields }: DescMessage) =>
    fields.map(({ proto }) => [proto.number, proto.type, proto.label, proto.typeName]);
  expect(layoutOf(PublishRequestSchema)).toEqual(layoutOf(SendRequestSchema));
});
