/** Conformance rows for job control, which Amazon SQS does not have. */
import assert from "node:assert/strict";
import { assertRejected, attributes, type Behaviour, ok, receive, set } from "./behaviour.ts";

/** Builds the message attributes `kqueuey.NAME`. */
export function jobOptions(values: Readonly<Record<string, string>>): Record<string, unknown> {
  return Object.fromEntries(
    Object.entries(values).map(([name, StringValue]) => [
      `kqueuey.${name}`,
      { DataType: "String", StringValue },
    ]),
  );
}

export const JOBS: readonly Behaviour[] = [
  {
    action: "SendMessage",
    behaviour: "a [job control attribute](#message-attributes), such as `kqueuey.priority`",
    service: "an ordinary attribute",
    ours: "sets an option of the message; a bad value is `InvalidParameterValue`",
    test: async (sqs) => {
      const QueueUrl = await sqs.createQueue("q");
      const input = (priority: string) => ({
        QueueUrl,
        MessageBody: priority,
        MessageAttributes: jobOptions({ priority }),
      });
      for (const priority of ["low", "normal", "high"])
        await ok(sqs, "SendMessage", input(priority));
      await assertRejected(sqs.call("SendMessage", input("urgent")), "InvalidParameterValue");
      const bodies = (await receive(sqs, QueueUrl)).map(({ Body }) => Body);
      assert.deepEqual(bodies, ["high", "normal", "low"]);
    },
  },
  {
    action: "SendMessage",
    behaviour: "the attribute `kqueuey.completes`",
    service: "an ordinary attribute",
    ours: "[deletes a received message in the same step](#acknowledge-and-send-in-one-step)",
    test: async (sqs) => {
      const [source, QueueUrl] = [await sqs.createQueue("source"), await sqs.createQueue("q")];
      await sqs.sendMessage(source, "first");
      const completes = `${source} ${await sqs.receiveHandle(source)}`;
      const input = { QueueUrl, MessageBody: "next", MessageAttributes: jobOptions({ completes }) };
      await ok(sqs, "SendMessage", input);
      await assertRejected(sqs.call("SendMessage", input), "InvalidParameterValue", "not sent");
      const name = "ApproximateNumberOfMessagesNotVisible";
      assert.deepEqual(await attributes(sqs, source, name), { [name]: "0" });
    },
  },
  {
    action: "SendMessage",
    behaviour: "the [system attribute](#system-attributes) `kqueuey.deduplicationId`",
    service: "`InvalidParameterValue`",
    ours: "deduplicates the message, also in a standard queue",
    test: async (sqs) => {
      const QueueUrl = await sqs.createQueue("q");
      const MessageSystemAttributes = jobOptions({ deduplicationId: "order-42" });
      const send = (MessageBody: string) =>
        ok(sqs, "SendMessage", { QueueUrl, MessageBody, MessageSystemAttributes });
      const [first, second] = [await send("first"), await send("second")];
      assert.equal(second["MessageId"], first["MessageId"]);
      const bodies = (await receive(sqs, QueueUrl)).map(({ Body }) => Body);
      assert.deepEqual(bodies, ["first"]);
    },
  },
  {
    action: "DeleteMessage",
    behaviour: "the receipt handle `slot:NAME`",
    service: "`ReceiptHandleIsInvalid`",
    ours: "[cancels the waiting message](#cancel-a-waiting-message) of that slot",
    test: async (sqs) => {
      const QueueUrl = await sqs.createQueue("q");
      for (const slot of ["kept", "cancelled"]) {
        const MessageAttributes = jobOptions({ slot });
        await ok(sqs, "SendMessage", { QueueUrl, MessageBody: slot, MessageAttributes });
      }
      await ok(sqs, "DeleteMessage", { QueueUrl, ReceiptHandle: "slot:cancelled" });
      await ok(sqs, "DeleteMessage", { QueueUrl, ReceiptHandle: "slot:cancelled" });
      const bodies = (await receive(sqs, QueueUrl)).map(({ Body }) => Body);
      assert.deepEqual(bodies, ["kept"]);
    },
  },
  {
    action: "SetQueueAttributes",
    behaviour: "a [job control attribute](#queue-attributes), such as `KQueuey.MaxMessages`",
    service: "`InvalidAttributeName`",
    ours: "configures the queue; `GetQueueAttributes` returns it only by name",
    test: async (sqs) => {
      const url = await sqs.createQueue("q");
      const values = {
        "KQueuey.MaxMessages": "1",
        "KQueuey.GroupOverrides": '{"a":{"inFlight":2}}',
      };
      assert.equal((await set(sqs, url, values)).status, 200);
      assert.deepEqual(await attributes(sqs, url, ...Object.keys(values)), values);
      assert.doesNotMatch(JSON.stringify(await attributes(sqs, url, "All")), /KQueuey/);
      assert.equal((await sqs.sendMessage(url, "fits")).status, 200);
      await assertRejected(sqs.sendMessage(url, "too many"), "OverLimit");
    },
  },
];
