/** A KQueuey queue as the target of a move. */
import { randomUUID } from "node:crypto";
import type { BodyMessage } from "@kqueuey/client";
import { KQueueyError, RELAXED_LIMITS } from "@kqueuey/contract";
import type { ClusterQueue } from "./cluster-queue.ts";
import { batchesOf, delayOf, type MovedMessage, timeToLiveOf } from "./message.ts";
import type { SideDeps, Target } from "./sides.ts";

/** Half of a request is left for trace headers, keys and options. */
const BATCH_LIMITS = { bytes: RELAXED_LIMITS.batchBytes.max / 2, onePerGroup: false };

/** Returns the target that sends to a queue. */
export function queueTarget(queue: ClusterQueue, deps: SideDeps): Target {
  const { client, name, identity, traits, description } = queue;
  if (description.pausedAtMs !== undefined)
    deps.notify(
      `the target ${name} is paused. To deliver its messages, run: ${queue.resumeCommand}`,
    );
  return {
    identity,
    urls: queue.urls,
    traits,
    batchMax: RELAXED_LIMITS.batchEntries.max,
    async room() {
      if (description.attributes.maxMessages === undefined) return Number.POSITIVE_INFINITY;
      const { available, inFlight, delayed, attributes } = await client.describeQueue(name);
      const { maxMessages = Number.POSITIVE_INFINITY } = attributes;
      return Math.max(0, maxMessages - available - inFlight - delayed);
    },
    async write(messages) {
      let duplicates = 0;
      for (const batch of batchesOf(messages, BATCH_LIMITS)) duplicates += await send(queue, batch);
      return duplicates;
    },
  };
}

async function send(
  { client, name }: ClusterQueue,
  batch: readonly MovedMessage[],
): Promise<number> {
  const nowMs = Date.now();
  const messages = batch.map((message) => toNewMessage(message, nowMs));
  // A batch with a key is one request, in which no message overtakes a rejected one of its FIFO group.
  const batchKey = { id: randomUUID(), createdAt: new Date(nowMs) };
  const { failures, duplicates = 0 } = await client
    .queue(name)
    .sendBatch(messages, { batchKey, failures: "return" });
  const failure = failures.find(({ error }) => error.code !== "CANCELLED") ?? failures[0];
  if (failure === undefined) return duplicates;
  const { code, message } = failure.error;
  throw new KQueueyError(code, `${name} has rejected ${batch[failure.index]?.label}: ${message}`);
}

function toNewMessage(message: MovedMessage, nowMs: number): BodyMessage {
  const ttlMs = timeToLiveOf(message, nowMs);
  // A delay of 0 overrides the queue's own, whereas a time to live of 0 is invalid.
  return {
    key: message.key,
    delayMs: delayOf(message, nowMs),
    ttlMs: ttlMs === 0 ? 1 : ttlMs,
    ...message.content,
  };
}
