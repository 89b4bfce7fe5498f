/** Generates the SQS actions on messages. Their ids and receipts are shared with the native steps. */
import type { Message, SendMessageBatchResult, SendMessageResult } from "@aws-sdk/client-sqs";
import { type Caller, describeFailure } from "../caller.ts";
import { inPromisedOrder } from "../freedoms.ts";
import { callText, type Step, step } from "../step.ts";
import { anyMessage, followUpMessage } from "./arguments.ts";
import type { Choices, Generator, LabelledMessage, Target } from "./choices.ts";
import { drain, isNotEmpty } from "./messages.ts";
import { callSqs, sqsGenerator, urlOf } from "./sqs-calls.ts";

/** The generators of the SQS actions on messages. */
export const SQS_MESSAGE_GENERATORS: Readonly<Record<string, Generator>> = {
  SendMessage: sqsGenerator(4, (choices) => {
    const queue = choices.source();
    const [completes] = choices.uses("follow-ups", 2) ? choices.received() : [];
    const message = (completes === undefined ? anyMessage : followUpMessage)(choices, queue);
    return [sendThroughSqs(queue.name, message, completes)];
  }),
  SendMessageBatch: sqsGenerator(2, (choices) => {
    const queue = choices.source();
    const messages = choices.several(3, () => anyMessage(choices, queue));
    const run = async (caller: Caller) => {
      const Entries = messages.map((message) => ({
        Id: message.body,
        ...toEntry(caller, queue.name, message),
      }));
      const input = { QueueUrl: urlOf(queue.name), Entries };
      const output = await callSqs<SendMessageBatchResult>(caller, "SendMessageBatch", input);
      for (const { Id = "", MessageId = "" } of output.Successful ?? [])
        caller.learn(Id, queue.name, MessageId);
      return output;
    };
    const text = callText("sqs.SendMessageBatch", queue.name, ...messages);
    return [step(text, run, ({ Successful = [] }) => isNotEmpty(Successful))];
  }),
  ReceiveMessage: sqsGenerator(4, (choices) => [sqsReceiveAll(choices.queue().name)]),
  DeleteMessage: sqsGenerator(2, (choices) => onReceipts(choices, "DeleteMessage", {})),
  DeleteMessageBatch: sqsGenerator(2, (choices) => onReceipts(choices, "DeleteMessageBatch", {})),
  ChangeMessageVisibility: sqsGenerator(2, (choices) =>
    onReceipts(choices, "ChangeMessageVisibility", visibility(choices)),
  ),
  ChangeMessageVisibilityBatch: sqsGenerator(2, (choices) =>
    onReceipts(choices, "ChangeMessageVisibilityBatch", visibility(choices)),
  ),
};

/** A step that sends one message, which may acknowledge the delivery of another. */
export function sendThroughSqs(queue: string, message: LabelledMessage, completes?: Target): Step {
  const run = async (caller: Caller) => {
    const input = { QueueUrl: urlOf(queue), ...toEntry(caller, queue, message, completes) };
    const output = await callSqs<SendMessageResult>(caller, "SendMessage", input);
    caller.learn(message.body, queue, output.MessageId ?? "");
    // The digest of a completing or joining send covers a receipt handle, and that of a child covers its parent's id.
    return {
      ...output,
      ...(completes && { MD5OfMessageAttributes: "" }),
      ...((message.parent ?? message.joins) && { MD5OfMessageSystemAttributes: "" }),
    };
  };
  return step(
    callText("sqs.SendMessage", queue, { ...message, ...(completes && { completes }) }),
    run,
  );
}

/** A step that repeats a short poll until it returns nothing. */
export function sqsReceiveAll(queue: string): Step {
  return step(callText("sqs.receiveAll", queue), (caller) => receiveAll(caller, queue), isNotEmpty);
}

function toEntry(
  caller: Caller,
  queue: string,
  message: LabelledMessage,
  completes?: Target,
): object {
  const seconds = (ms: number | undefined) => (ms === undefined ? undefined : ms / 1_000);
  const options = {
    priority: message.priority,
    cost: message.cost,
    [message.replace === false ? "uniqueSlot" : "slot"]: message.slot,
    ttlSeconds: seconds(message.ttlMs),
    maxDelaySeconds: seconds(message.maxDelayMs),
    keepResultSeconds: seconds(message.keepResultMs),
    completes: completes && `${completes.queue} ${caller.receipt(completes.label).receiptHandle}`,
  };
  const { key, parent } = message;
  const isFifo = queue.endsWith(".fifo");
  const system = toAttributes({
    deduplicationId: isFifo ? undefined : key,
    children: message.children,
    allowFailures: message.allowFailures,
    parent: parent && `${parent.queue} ${parent.id} ${parent.index}`,
    inheritsParent: message.inheritsParent,
    joins: message.joins,
  });
  return {
    MessageBody: message.body,
    MessageGroupId: message.groupId,
    MessageDeduplicationId: isFifo ? key : undefined,
    ...(Object.keys(system).length > 0 && { MessageSystemAttributes: system }),
    DelaySeconds: seconds(message.delayMs),
    MessageAttributes: toAttributes(options),
  };
}

function toAttributes(options: Readonly<Record<string, unknown>>): object {
  const attributes = Object.entries(options)
    .filter(([, value]) => value !== undefined)
    .map(([name, value]) => [
      `kqueuey.${name}`,
      { DataType: "String", StringValue: String(value) },
    ]);
  return Object.fromEntries(attributes);
}

async function receiveAll(caller: Caller, queue: string) {
  const input = {
    QueueUrl: urlOf(queue),
    // The order between message groups would decide which group a full response cuts short.
    MaxNumberOfMessages: queue.endsWith(".fifo") ? 1 : 10,
    MessageSystemAttributeNames: ["All"],
    MessageAttributeNames: ["All"],
  };
  const all: Message[] = [];
  for (;;) {
    const messages = await caller.poll(queue, async () => {
      const output = await callSqs<{ Messages?: Message[] }>(caller, "ReceiveMessage", input);
      return output.Messages ?? [];
    });
    if (messages.length === 0) break;
    all.push(...messages);
  }
  const labelled = all.map((message) => {
    const {
      MessageId = "",
      Body = "",
      ReceiptHandle = "",
      Attributes,
      MessageAttributes,
    } = message;
    const tick = MessageAttributes?.["kqueuey.tick"]?.StringValue;
    const label = caller.identify(queue, MessageId, Body, tick);
    caller.hold(label, { queue, receipt: { receiptHandle: ReceiptHandle } });
    // The tick is compared as a timestamp, so a digest that covers it cannot be compared.
    const scheduled = {
      MD5OfMessageAttributes: "",
      MessageAttributes: { ...MessageAttributes, "kqueuey.tick": tick },
    };
    return {
      label,
      groupId: Attributes?.MessageGroupId,
      ...message,
      ...(tick !== undefined && scheduled),
    };
  });
  return inPromisedOrder(queue, labelled);
}

function visibility(choices: Choices): object {
  return { VisibilityTimeout: choices.random.pick([0, choices.duration("lease") / 1_000]) };
}

/** SQS reports success for most stale receipts, so the step finds its effect in the number of messages in flight. */
function onReceipts(choices: Choices, action: string, parameters: object): Step[] {
  const isBatch = action.endsWith("Batch");
  return choices.receivedBatch().map(({ queue, labels: drawn }) => {
    const labels = isBatch ? drawn : drawn.slice(0, 1);
    // The error of a FIFO queue would quote the earlier handle, which differs between deployments.
    const mayBeSlow = action.startsWith("Delete") && !queue.endsWith(".fifo");
    const redelivered = mayBeSlow ? labels.find((label) => /[02468]$/.test(label)) : undefined;
    const run = async (caller: Caller) => {
      const inFlight = async () => (await caller.client.describeQueue(queue)).inFlight;
      const Entries = labels.map((Id) => ({
        Id,
        ReceiptHandle: caller.receipt(Id).receiptHandle,
        ...parameters,
      }));
      const input = { QueueUrl: urlOf(queue), ...(isBatch ? { Entries } : Entries[0]) };
      const received = redelivered && (await redeliver(caller, queue, redelivered));
      const before = await inFlight();
      const output = await callSqs(caller, action, input).catch(describeFailure);
      return { received, output, change: (await inFlight()) - before };
    };
    return step(
      callText(`sqs.${action}`, queue, labels, {
        ...parameters,
        ...(redelivered && { redelivered }),
      }),
      run,
      ({ change }) => change !== 0,
    );
  });
}

/** Releases a message and receives from its queue, which makes its receipt that of an earlier delivery. */
async function redeliver(caller: Caller, queue: string, label: string): Promise<unknown> {
  const [released] = await caller.queue(queue).release([caller.receipt(label)]);
  return released?.outcome === "effective" ? drain(caller, queue) : [];
}
