/** Conformance rows for job control, which Amazon SQS does not have. */
import assert from "node:assert/strict";
import { queryForm } from "../query-form.ts";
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
    action: "SetQueueAttributes",
    behaviour: "a `MessageRetentionPeriod` of 63072000, which is 730 days",
    service: "`InvalidAttributeValue`",
    ours: "turns the [retention](../specification/jobs.md#retention) off; `GetQueueAttributes` reports this period for any queue without retention",
    test: async (sqs) => {
      await sqs.createQueue("q");
      const off = { MessageRetentionPeriod: "63072000" };
      assert.equal((await set(sqs, "q", off)).status, 200);
      assert.deepEqual(await attributes(sqs, "q", "MessageRetentionPeriod"), off);
      const shorter = set(sqs, "q", { MessageRetentionPeriod: "63071999" });
      await assertRejected(shorter, "InvalidAttributeValue");
    },
  },
  {
    action: "ListQueues",
    behaviour: "a queue that has `attempts`, as most queues from the other APIs do",
    service: "has a dead-letter queue only if you create one",
    ours: "has the [managed dead-letter queue](../specification/jobs.md#dead-letter-storage) `NAME.dead`, which is listed and can be received from",
    test: async (sqs) => {
      const url = await sqs.createQueue("q", { "KQueuey.Attempts": "3" });
      assert.deepEqual((await ok(sqs, "ListQueues", {}))["QueueUrls"], [url, `${url}.dead`]);
      assert.deepEqual(await receive(sqs, `${url}.dead`), []);
    },
  },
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
    action: "SendMessage",
    behaviour: "the system attributes `kqueuey.children` and `kqueuey.parent`",
    service: "`InvalidParameterValue`",
    ours: "sends [a parent that waits for its children](#parents-and-children)",
    test: async (sqs) => {
      const [parents, QueueUrl] = [await sqs.createQueue("parents"), await sqs.createQueue("q")];
      const parent = { QueueUrl: parents, MessageBody: "parent" };
      const options = jobOptions({ children: "3" });
      const misplaced = sqs.call("SendMessage", { ...parent, MessageAttributes: options });
      await assertRejected(misplaced, "InvalidParameterValue", "in MessageSystemAttributes");
      const sent = await ok(sqs, "SendMessage", { ...parent, MessageSystemAttributes: options });
      const child = (index: number) => ({
        MessageBody: "child",
        MessageSystemAttributes: jobOptions({
          parent: `${parents} ${String(sent["MessageId"])} ${index}`,
        }),
      });
      await assertRejected(
        sqs.call("SendMessage", { QueueUrl, ...child(3) }),
        "InvalidParameterValue",
      );
      const Entries = [0, 1].map((index) => ({ Id: `e${index}`, ...child(index) }));
      await ok(sqs, "SendMessageBatch", { QueueUrl, Entries });
      await sqs.query(queryForm("SendMessageBatch", { QueueUrl, Entries }));
      await sqs.query(queryForm("SendMessage", { QueueUrl, ...child(2) }));
      const selection = { MessageSystemAttributeNames: ["kqueuey.hasParent"] };
      const children = await receive(sqs, QueueUrl, selection);
      assert.deepEqual(
        children.map(({ Attributes }) => Attributes),
        Array(3).fill({ "kqueuey.hasParent": "true" }),
      );
      for (const { ReceiptHandle } of children) {
        sqs.clock.advance(500);
        assert.deepEqual(await receive(sqs, parents), []);
        await ok(sqs, "DeleteMessage", { QueueUrl, ReceiptHandle });
      }
      sqs.clock.advance(500);
      const [released] = await receive(sqs, parents, {
        MessageSystemAttributeNames: ["kqueuey.*"],
      });
      const { "kqueuey.fencingToken": _, ...counts } = Object(released?.["Attributes"]);
      assert.deepEqual(counts, {
        "kqueuey.childrenTotal": "3",
        "kqueuey.childrenDone": "3",
        "kqueuey.childrenFailed": "0",
        "kqueuey.childrenPending": "0",
      });
      await assertRejected(
        sqs.call("SendMessage", { QueueUrl, ...child(3) }),
        "ResourceNotFoundException",
        "the parent is not waiting",
      );
    },
  },
  {
    action: "SendMessage",
    behaviour: "the word `repair` at the end of `kqueuey.parent`",
    service: "`InvalidParameterValue`",
    ours: "sends [a failed child](#parents-and-children) again",
    test: async (sqs) => {
      const [parents, QueueUrl] = [await sqs.createQueue("parents"), await sqs.createQueue("q")];
      const { MessageId } = await ok(sqs, "SendMessage", {
        QueueUrl: parents,
        MessageBody: "parent",
        MessageSystemAttributes: jobOptions({ children: "2" }),
      });
      const child = (mode: string) => ({
        QueueUrl,
        MessageBody: "child",
        MessageSystemAttributes: jobOptions({ parent: `${parents} ${String(MessageId)} 0${mode}` }),
      });
      await assertRejected(sqs.call("SendMessage", child(" again")), "InvalidParameterValue");
      await ok(sqs, "SendMessage", child(""));
      await ok(sqs, "PurgeQueue", { QueueUrl });
      sqs.clock.advance(500);
      await ok(sqs, "SendMessage", child(" repair"));
      const skipped = await ok(sqs, "SendMessage", child(" repair"));
      assert.equal(skipped["MessageId"], "00000000-0000-0000-0000-000000000000");
      assert.equal((await receive(sqs, QueueUrl)).length, 1);
    },
  },
  {
    action: "SendMessage",
    behaviour: "the system attribute `kqueuey.inheritsParent`",
    service: "`InvalidParameterValue`",
    ours: "with `kqueuey.completes`, the parent waits for the new message instead",
    test: async (sqs) => {
      const [parents, QueueUrl] = [await sqs.createQueue("parents"), await sqs.createQueue("q")];
      const { MessageId } = await ok(sqs, "SendMessage", {
        QueueUrl: parents,
        MessageBody: "parent",
        MessageSystemAttributes: jobOptions({ children: "1", allowFailures: "true" }),
      });
      const place = jobOptions({ parent: `parents ${String(MessageId)} 0` });
      await ok(sqs, "SendMessage", {
        QueueUrl,
        MessageBody: "child",
        MessageSystemAttributes: place,
      });
      const MessageSystemAttributes = jobOptions({ inheritsParent: "true" });
      const heir = { QueueUrl, MessageBody: "heir", MessageSystemAttributes };
      await assertRejected(sqs.call("SendMessage", heir), "InvalidParameterValue", "follow-up");
      const completes = `q ${await sqs.receiveHandle(QueueUrl)}`;
      await ok(sqs, "SendMessage", {
        ...heir,
        MessageAttributes: jobOptions({ completes, slot: "s" }),
      });
      sqs.clock.advance(500);
      assert.deepEqual(await receive(sqs, parents), []);
      await ok(sqs, "DeleteMessage", { QueueUrl, ReceiptHandle: "slot:s" });
      sqs.clock.advance(500);
      const selection = { MessageSystemAttributeNames: ["kqueuey.childrenFailedIndexes"] };
      const [released] = await receive(sqs, parents, selection);
      assert.deepEqual(released?.["Attributes"], { "kqueuey.childrenFailedIndexes": "0" });
    },
  },
  {
    action: "SendMessage",
    behaviour: "the system attribute `kqueuey.joins`",
    service: "`InvalidParameterValue`",
    ours: "the parent of the received message also waits for the new parent",
    test: async (sqs) => {
      const [parents, QueueUrl] = [await sqs.createQueue("parents"), await sqs.createQueue("q")];
      const messageWith = (options: Record<string, string>) => ({
        QueueUrl,
        MessageBody: "x",
        MessageSystemAttributes: jobOptions(options),
      });
      const outer = { ...messageWith({ children: "1" }), QueueUrl: parents };
      const { MessageId } = await ok(sqs, "SendMessage", outer);
      await ok(sqs, "SendMessage", messageWith({ parent: `parents ${String(MessageId)} 0` }));
      const joins = await sqs.receiveHandle(QueueUrl);
      const keyless = sqs.call("SendMessage", messageWith({ children: "0", joins }));
      await assertRejected(keyless, "InvalidParameterValue", "deduplication key");
      const inner = messageWith({ children: "0", deduplicationId: "k", joins });
      await ok(sqs, "SendMessage", inner);
      await sqs.query(queryForm("SendMessage", inner));
      await ok(sqs, "DeleteMessage", { QueueUrl, ReceiptHandle: joins });
      await assertRejected(sqs.call("SendMessage", inner), "InvalidParameterValue", "has ended");
      sqs.clock.advance(500);
      assert.deepEqual(await receive(sqs, parents), []);
      await ok(sqs, "DeleteMessage", {
        QueueUrl,
        ReceiptHandle: await sqs.receiveHandle(QueueUrl),
      });
      sqs.clock.advance(500);
      const selection = { MessageSystemAttributeNames: ["kqueuey.childrenDone"] };
      const [released] = await receive(sqs, parents, selection);
      assert.deepEqual(released?.["Attributes"], { "kqueuey.childrenDone": "2" });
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
