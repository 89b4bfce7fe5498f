/** Validates the native calls that list, create, change, describe and redrive queues, and passes them to the broker. */

import type { Limits } from "@kqueuey/contract";
import {
  BASIC_SCALARS,
  describeOutOfRange,
  excludedBy,
  isFifoQueueName,
  KQueueyError,
  PARTITIONS_ATTRIBUTE,
  parseQueueName,
  protoNameOf,
  RELAXED_LIMITS,
  withScopeAdvice,
} from "@kqueuey/contract";
import type { Broker, QueueAttributeChanges, QueueDescription } from "../../broker/broker.ts";
import type { DeadLetterSelection } from "../../broker/dead-letter-api.ts";
import { checkIsNotOwnSource } from "../../broker/dead-letters/dead-letter-sources.ts";
import { type Caller, checkQueueName, checkRange, contextFor } from "./caller.ts";
import { subjectOf } from "./dead-letters.ts";
import { checkTags } from "./tag-validation.ts";

const LIMITS: Limits = RELAXED_LIMITS;

/** A page of queue names. */
export interface QueuePage {
  readonly queues: readonly string[];
  /** The cursor for the next page, or undefined on the last page. */
  readonly nextAfter: string | undefined;
}

/**
 * Lists the queue names after `after`. It fetches one name beyond the limit to find out whether there is a next page.
 */
export async function listQueues(
  broker: Broker,
  caller: Caller,
  request: {
    readonly prefix: string;
    readonly after: string;
    readonly limit: number;
    readonly manageable?: boolean;
    readonly retentionMs?: number | undefined;
  },
): Promise<QueuePage> {
  const { prefix, after, manageable, retentionMs } = request;
  const limit = request.limit === 0 ? LIMITS.listLimit.max : request.limit;
  checkRange("limit", limit, LIMITS.listLimit);
  // A prefix may end in the middle of ".dead" or ".fifo".
  if (prefix !== "") checkQueueName(prefix.replace(/(?<=.)\.(?:d|de|dea|f|fi|fif)?$/, ""));
  if (after !== "") checkQueueName(after);
  const names = await broker.listQueues(caller, {
    prefix,
    after,
    limit: limit + 1,
    ...(manageable && { manageable }),
    ...(retentionMs !== undefined && { retentionMs }),
  });
  const queues = names.slice(0, limit);
  return { queues, nextAfter: names.length > limit ? queues.at(-1) : undefined };
}

/** Creates a queue. */
export async function createQueue(
  broker: Broker,
  caller: Caller,
  request: {
    readonly queue: string;
    readonly attributes: QueueAttributeChanges;
    readonly tags: Readonly<Record<string, string>>;
    readonly requestId: string;
  },
): Promise<{ readonly created: boolean }> {
  const context = contextFor(caller, request.queue, request.requestId);
  const { attributes, tags } = request;
  checkAttributes(request.queue, attributes);
  checkTags(tags);
  await checkIsNotOwnSource(broker, context, request.queue, attributes);
  return await broker
    .createQueue(context, request.queue, { attributes, extra: {}, tags, isNative: true })
    .catch(adviseOnScope(request.queue));
}

/** Changes attributes of a queue. */
export async function setQueueAttributes(
  broker: Broker,
  caller: Caller,
  request: {
    readonly queue: string;
    readonly attributes: QueueAttributeChanges;
    readonly requestId: string;
  },
): Promise<void> {
  const context = contextFor(caller, request.queue, request.requestId);
  checkAttributes(request.queue, request.attributes);
  if (request.attributes.fifo !== undefined && !isFifoQueueName(request.queue)) {
    const text = "fifo applies only to queues whose names end in .fifo: omit it";
    throw new KQueueyError("INVALID_ATTRIBUTE", text, { details: { attribute: "fifo" } });
  }
  await checkIsNotOwnSource(broker, context, request.queue, request.attributes);
  await broker
    .setQueueAttributes(context, request.queue, { attributes: request.attributes, extra: {} })
    .catch(adviseOnScope(request.queue));
}

function adviseOnScope(queue: string): (error: unknown) => never {
  return (error) => {
    const advice = 'set attributes.fifo.deduplication_scope to "messageGroup" in the same call';
    throw withScopeAdvice(error, queue, advice);
  };
}

/** Starts a task that moves a queue's messages to another queue. */
export function startMoveTask(
  broker: Broker,
  caller: Caller,
  request: {
    readonly queue: string;
    readonly destination?: string | undefined;
    readonly source?: string | undefined;
    readonly selection?: DeadLetterSelection | undefined;
    readonly messagesPerSecond?: number | undefined;
    readonly requestId: string;
  },
): Promise<{ readonly taskId: string }> {
  const { source, destination, messagesPerSecond } = request;
  const { queue, ...selected } = subjectOf(request);
  if (source !== undefined && selected.selection !== undefined)
    throw new KQueueyError("INVALID_ARGUMENT", "give either source or selection, not both");
  const context = contextFor(caller, queue, request.requestId);
  if (source !== undefined) checkQueueName(source);
  if (destination !== undefined) checkQueueName(destination);
  if (destination === queue) {
    throw new KQueueyError(
      "INVALID_ARGUMENT",
      "destination must be different from the source queue",
    );
  }
  const problem = destination === undefined ? undefined : describeTypeMismatch(queue, destination);
  if (problem !== undefined) throw new KQueueyError("INVALID_ARGUMENT", problem);
  if (messagesPerSecond !== undefined) {
    checkRange("messages_per_second", messagesPerSecond, LIMITS.moveMessagesPerSecond);
  }
  return broker.startMoveTask(context, queue, {
    ...(destination === undefined ? {} : { destination }),
    ...(messagesPerSecond === undefined ? {} : { messagesPerSecond }),
    ...(source === undefined ? {} : { source }),
    ...selected,
  });
}

/** Describes a queue. */
export function describeQueue(
  broker: Broker,
  caller: Caller,
  { queue, omitCounts }: { readonly queue: string; readonly omitCounts: boolean },
): Promise<QueueDescription> {
  return broker.describeQueue(contextFor(caller, queue, ""), queue, { omitCounts });
}

function checkFairness(queue: string, { fairness, fifo }: QueueAttributeChanges): void {
  if (fairness === undefined) return;
  const { inFlightMin, inFlightPercent } = fairness;
  const kind = { isFifo: fifo !== undefined || isFifoQueueName(queue), isPartitioned: false };
  const problem =
    describeOutOfRange("fairness.in_flight_min", inFlightMin, LIMITS.fairInFlightMin) ??
    describeOutOfRange("fairness.in_flight_percent", inFlightPercent, LIMITS.fairPercent) ??
    (excludedBy("fairness", kind) === undefined
      ? undefined
      : "fairness applies only to standard queues: omit either fifo or fairness");
  if (problem !== undefined) {
    throw new KQueueyError("INVALID_ATTRIBUTE", problem, { details: { attribute: "fairness" } });
  }
}

/** Returns an error text if exactly one of `queue` and `target` is a FIFO queue, and undefined otherwise. */
function describeTypeMismatch(queue: string, target: string, advice = ""): string | undefined {
  if (isFifoQueueName(queue) === isFifoQueueName(target)) return undefined;
  return `cannot move messages from ${queue} to ${target}: both must be FIFO queues or both must be standard queues${advice}`;
}

function checkAttributes(queue: string, attributes: QueueAttributeChanges): void {
  for (const { name: key, range, off } of [...BASIC_SCALARS, PARTITIONS_ATTRIBUTE]) {
    const name = protoNameOf(key);
    const value = attributes[key];
    if (value === undefined || value === off) continue;
    const problem = describeOutOfRange(name, value, range);
    if (problem !== undefined) {
      throw new KQueueyError("INVALID_ATTRIBUTE", problem, { details: { attribute: name } });
    }
  }
  checkFairness(queue, attributes);
  const { deadLetter } = attributes;
  if (deadLetter === undefined) return;
  const parsed = parseQueueName(deadLetter.queue);
  const advice = "; or set attempts instead, and the cluster creates the dead-letter queue";
  const problem = parsed.ok
    ? (describeTypeMismatch(queue, deadLetter.queue, advice) ??
      describeOutOfRange(
        "dead_letter.maximum_receives",
        deadLetter.maximumReceives,
        LIMITS.maximumReceives,
      ))
    : `dead_letter.queue: ${parsed.reason}`;
  if (problem !== undefined) {
    throw new KQueueyError("INVALID_ATTRIBUTE", problem, { details: { attribute: "dead_letter" } });
  }
}
