/** Tests that the dead letters of subscriptions say why they were undeliverable, and for which queue. */
import { encodeUtf8 } from "@kqueuey/base";
import { expect, test } from "vitest";
import { context, message, numbered } from "../../../test/partition-bench.ts";
import { PublishBench } from "../../../test/publish-bench.ts";
import { SqsCaller } from "../../../test/sqs/sqs-caller.ts";
import { withReason } from "./dead-letter-attributes.ts";

const ABSENT = "the subscribed queue absent did not exist";

async function open(bench = new PublishBench({ nodes: 1 })): Promise<PublishBench> {
  await bench.createTopic("t");
  await bench.create("dead");
  await bench.subscribe("t", "absent", { deadLetterQueue: "dead" });
  return bench;
}

test("the dead letters of subscriptions that share a queue each have their own cause over SQS", async () => {
  const bench = await open();
  await bench.create("small", { maximumMessageBytes: 1_024 });
  await bench.subscribe("t", "small", { deadLetterQueue: "dead", isRaw: false });
  await bench.publishEach("t", ["x".repeat(2_000)]);
  const input = { QueueUrl: "dead", MaxNumberOfMessages: 10, MessageAttributeNames: ["All"] };
  const { output } = await new SqsCaller({ cluster: bench.cluster }).call("ReceiveMessage", input);
  for (const [code, reason] of [
    ["AWS.SimpleQueueService.NonExistentQueue", ABSENT],
    [
      "InvalidParameterValue",
      "the subscribed queue small refused the size of the message or its number of attributes",
    ],
  ]) {
    const MessageAttributes = {
      ErrorCode: { DataType: "String", StringValue: code },
      ErrorMessage: { DataType: "String", StringValue: reason },
      RequestID: { DataType: "String", StringValue: expect.any(String) },
    };
    expect(output["Messages"]).toContainEqual(expect.objectContaining({ MessageAttributes }));
  }
});

test("each dead letter of a batch has the last error", async () => {
  const bench = await open(new PublishBench({ nodes: 3 }));
  await bench.publish("t", [message("a"), message("b")]);
  expect((await bench.drain("dead")).map(({ lastFailure }) => lastFailure)).toEqual([
    ABSENT,
    ABSENT,
  ]);
});

test("a redriven dead letter has no error attributes", async () => {
  const bench = await open();
  await bench.publishEach("t", ["a"]);
  await bench.create("absent");
  await bench.run((api) => api.startMoveTask(context(), "dead", {}));
  bench.cluster.advance(2_000);
  expect((await bench.drain("absent")).map(withReason)).toEqual([[]]);
});

test.each([
  ["its own ErrorCode", ["ErrorMessage", "RequestID"], ["ErrorCode"]],
  ["nine attributes", ["ErrorCode"], numbered("a", 9)],
  ["too many attributes", ["ErrorCode", "ErrorMessage", "RequestID"], numbered("a", 11)],
])("a dead letter with %s gains %j", async (_what, added, own) => {
  const bench = await open();
  const attributes = own.map((name) => ({ name, type: "String", value: encodeUtf8("v") }));
  await bench.publish("t", [message("a", { attributes })]);
  const shown = (await bench.drain("dead")).flatMap(withReason);
  expect(shown.slice(own.length).map(({ name }) => name)).toEqual(added);
});

test("the explanation of a subscription's dead letter states its cause", async () => {
  const bench = await open();
  await bench.publishEach("t", ["a"]);
  const { messages } = await bench.run((api) => api.receive(context(), "dead", { maxMessages: 1 }));
  const id = messages[0]?.messageId ?? "";
  const { text } = await bench.run((api) => api.explainMessage(context(), "dead", id));
  expect(text).toContain(ABSENT);
});
