/** The steps of topic programs that act on queues. Each keeps the caller's ledger up to date. */
import { deepStrictEqual, strictEqual } from "node:assert";
import { isFifoQueueName, KQueueyError } from "@kqueuey/contract";
import type { Message } from "../../../../../packages/client/src/index.ts";
import type { Caller } from "../caller.ts";
import { inPromisedOrder } from "../freedoms.ts";
import { observeDelivery } from "../generators/messages.ts";
import { callSqs } from "../generators/sqs-calls.ts";
import { REFERENCE } from "../layouts.ts";
import { callText, type Step, step } from "../step.ts";
import { ROUND_MS } from "../timing.ts";
import type { Copy } from "./copy-ledger.ts";
import { messageOf, type Publication } from "./publications.ts";

const FIFO = { deduplicationScope: "messageGroup", contentBasedDeduplication: false } as const;

/** A step that creates a queue, unless it exists. */
export function createQueue(queue: string): Step {
  return step(callText("createQueue", queue), async (caller) => {
    const { client, copies } = caller;
    if (copies.queues.has(queue)) return;
    await client.createQueue(queue, { attributes: isFifoQueueName(queue) ? { fifo: FIFO } : {} });
    copies.queues.set(queue, []);
    await awaitBacklogs(caller);
  });
}

/** A step that deletes a queue with its copies. Only SQS deletes the dead-letter queue of a subscription. */
export function deleteQueue(queue: string): Step {
  return step(callText("deleteQueue", queue), async (caller) => {
    const refusal = await caller.client.deleteQueue(queue).catch((error: unknown) => {
      if (KQueueyError.is(error) && error.code === "UNSAFE") return error.message;
      throw error;
    });
    if (caller.deployment.layout === REFERENCE)
      strictEqual(refusal !== undefined, caller.copies.isDeadLetterQueue(queue));
    if (refusal !== undefined) await callSqs(caller, "DeleteQueue", { QueueUrl: queue });
    caller.copies.queues.delete(queue);
    caller.copies.fullQueues.delete(queue);
    await awaitBacklogs(caller);
    return refusal;
  });
}

/** A step that sends directly to a queue. */
export function send(queue: string, message: Publication): Step {
  return step(callText("send", queue, message), async (caller) => {
    await caller.queue(queue).send(messageOf(message));
    caller.copies.queues.get(queue)?.push({ label: message.label, groupId: message.groupId });
  });
}

/**
 * A step that makes a queue full until it is consumed. With room for only some copies, the order of a standard topic,
 * which is a freedom, would decide which of them arrive.
 */
export function fill(queue: string, message: Publication): Step {
  return step(callText("fill", queue, message), async (caller) => {
    await send(queue, message).run(caller);
    await caller.client.setQueueAttributes(queue, { maxMessages: 1 });
    caller.copies.fullQueues.add(queue);
  });
}

/**
 * A step that receives and acknowledges all messages of a queue, and asserts that they are exactly those in the
 * ledger. A cluster is held to the ledger through the comparison with the reference, so that its failures are shrunk.
 */
export function consume(queue: string): Step {
  return step(callText("consume", queue), async (caller) => {
    if (caller.copies.fullQueues.delete(queue)) {
      await caller.client.setQueueAttributes(queue, { maxMessages: null });
      await awaitBacklogs(caller);
    }
    const received = (await receiveAll(caller, queue)).map((each) => observeCopy(caller, each));
    const expected = caller.copies.queues.get(queue)?.splice(0) ?? [];
    const labelsOf = (copies: readonly Copy[]) => ({
      [queue]: inPromisedOrder(queue, copies).map(({ label }) => label),
    });
    if (caller.deployment.layout === REFERENCE)
      deepStrictEqual(labelsOf(received), labelsOf(expected));
    return inPromisedOrder(queue, received);
  });
}

/** Waits for the next round if a call has unblocked a backlog, because a timer retries the delivery to a full queue. */
export async function awaitBacklogs(caller: Caller): Promise<void> {
  if (caller.copies.deliver()) await caller.sleepUntil(ROUND_MS);
}

/** If a message has a delay or a time to live, returns the counts of all queues and waits until both have ended. */
export async function awaitTimers(
  caller: Caller,
  published: readonly Publication[],
): Promise<readonly object[]> {
  if (published.every(({ delayMs, ttlMs }) => (delayMs ?? ttlMs) === undefined)) return [];
  const counts = await Promise.all(
    [...caller.copies.queues.keys()].map(async (queue) => {
      const { available, delayed } = await caller.client.describeQueue(queue);
      return { queue, available, delayed };
    }),
  );
  await caller.sleepUntil(ROUND_MS);
  return counts;
}

async function receiveAll(caller: Caller, queue: string): Promise<Message[]> {
  const all: Message[] = [];
  for (;;) {
    const messages = await caller.receive(queue, { maxMessages: 1_000 });
    if (messages.length === 0) return all;
    await caller.queue(queue).tombstone(messages);
    all.push(...messages);
  }
}

function observeCopy(caller: Caller, message: Message) {
  const { Timestamp, ...body } = JSON.parse(message.text);
  const label: string =
    Timestamp === undefined ? body.label : `${JSON.parse(body.Message).label}+envelope`;
  caller.learn(`copy of ${label}`, message.queue, message.id);
  const publishedAtMs = Timestamp === undefined ? undefined : Date.parse(Timestamp);
  // A FIFO message without a key gets an id that is derived from the random id of its request.
  const deduplicationId = message.deduplicationId?.replace(/^[0-9a-f]{32}-/, "<request>-");
  return { ...observeDelivery(caller, message), label, text: body, publishedAtMs, deduplicationId };
}
