/** The SQS SendMessageBatch action. */
import { encodeUtf8, must } from "@kqueuey/base";
import { NO_DEDUPLICATION_ID, OMIT_COUNTS, type SendResult } from "../../../broker/broker.ts";
import { AwsError } from "../../aws/aws-error.ts";
import { optionalString } from "../../aws/input.ts";
import type { SqsAction, SqsCall } from "../call.ts";
import type { SqsLimits } from "../limits.ts";
import { isFifoQueueName, queueNameOf } from "../queue-url.ts";
import {
  type OutgoingMessage,
  readOutgoingMessage,
  rejectedMessageError,
  sentMessage,
} from "../validation/outgoing-message.ts";
import { hasDeduplicationAttribute } from "../validation/system-attributes.ts";
import {
  type BatchEntry,
  batchResult,
  type EntryOutcome,
  performEach,
  readEach,
  readEntries,
} from "./batch.ts";
import { performInParts } from "./batch-parts.ts";
import { failPartialCompletions, sendCompleting } from "./completing-send.ts";

/**
 * Stores the valid entries in request order, with a single replicated command. The entries that complete a delivery
 * take one further command per delivery.
 */
export const sendMessageBatch: SqsAction = async (call, input) => {
  const queue = queueNameOf(input);
  const entries = readEntries(input, "SendMessageBatchRequestEntry", call.limits);
  const isFifo = isFifoQueueName(queue);
  if (isFifo) checkGroups(entries);
  const items = readEach(entries, (entry, at) => {
    if ((optionalString(entry, "MessageBody") ?? "") === "") throw emptyBodyError(at);
    return readOutgoingMessage(call, entry, queue);
  });
  const tooLong = findTooLong(call.limits, entries, items);
  // A missing deduplication id takes precedence over other errors. If there is no other error, the broker does this
  // check itself.
  if (isFifo && (tooLong !== undefined || items.some((item) => item instanceof AwsError))) {
    await checkDeduplicationIds(call, queue, entries);
  }
  if (tooLong !== undefined) throw tooLong;
  const target = { call, queue };
  const results = items.some((item) => !(item instanceof AwsError) && item.completes !== undefined)
    ? await performEach(target, failPartialCompletions(entries, items), (outgoing) =>
        performInParts(outgoing, {
          keyOf: ({ completes }) => completes && `${completes.queue} ${completes.receiptHandle}`,
          perform: (part) => sendPart(target, part),
          isOrdered: isFifo,
        }),
      )
    : await performEach(target, items, (outgoing) => sendPart(target, outgoing));
  const json = call.protocol === "json" ? fastJsonResponse(entries, items, results) : undefined;
  if (json !== undefined) return { output: undefined, json };
  return batchResult(entries, await outcomesOf(target, items, results));
};

/** Sends messages that all complete the same delivery, or none. */
function sendPart(
  target: { readonly call: SqsCall; readonly queue: string },
  part: readonly OutgoingMessage[],
): Promise<readonly SendResult[]> {
  const { call, queue } = target;
  const messages = part.map(({ message }) => message);
  const completes = part[0]?.completes;
  if (completes !== undefined) return sendCompleting(target, completes, messages);
  return call.broker.send(call.context, queue, messages);
}

/** The error for an entry without a body, which differs from that of SendMessage. */
function emptyBodyError(at: number): AwsError {
  const member = `SendMessageBatchRequestEntry.${at + 1}.MessageBody`;
  return new AwsError("EmptyValue", `No Value Found for ${member}.`);
}

/** On a FIFO queue, one entry without a group id fails the whole batch. */
function checkGroups(entries: readonly BatchEntry[]): void {
  if (entries.every(({ input }) => optionalString(input, "MessageGroupId") !== undefined)) return;
  throw new AwsError(
    "InvalidParameterValue",
    "The request must contain the parameter MessageGroupId.",
  );
}

/** One entry without a deduplication id fails the whole batch, unless the queue uses content-based deduplication. */
async function checkDeduplicationIds(
  call: SqsCall,
  queue: string,
  entries: readonly BatchEntry[],
): Promise<void> {
  const hasAll = entries.every(
    ({ input }) =>
      optionalString(input, "MessageDeduplicationId") !== undefined ||
      hasDeduplicationAttribute(input),
  );
  if (hasAll) return;
  const { attributes } = await call.broker.describeQueue(call.context, queue, OMIT_COUNTS);
  if (attributes.fifo?.contentBasedDeduplication !== false) return;
  throw new AwsError("InvalidParameterValue", NO_DEDUPLICATION_ID);
}

/** Returns an error if the total size of all entries, including invalid ones, exceeds the batch limit. */
function findTooLong(
  { batchBytesMax }: SqsLimits,
  entries: readonly BatchEntry[],
  items: readonly (OutgoingMessage | AwsError)[],
): AwsError | undefined {
  let bytes = 0;
  entries.forEach((entry, at) => {
    const item = must(items[at], "every entry was read");
    if (!(item instanceof AwsError)) bytes += item.bytes;
    else if (typeof entry.input["MessageBody"] === "string") {
      bytes += encodeUtf8(entry.input["MessageBody"]).length;
    }
  });
  if (bytes <= batchBytesMax) return undefined;
  return new AwsError(
    "BatchRequestTooLong",
    `Batch requests cannot be longer than ${batchBytesMax} bytes. You have sent ${bytes} bytes.`,
  );
}

type Item = OutgoingMessage | AwsError;
type Result = SendResult | AwsError;

/**
 * Fast path that builds the JSON response by concatenation when every message was stored and has only an id and a body
 * digest, which holds for nearly all batches. Returns undefined otherwise. Nothing needs escaping, because entry ids
 * are validated and the other values are generated. On Node 20 it takes a quarter of the time of `JSON.stringify`.
 */
function fastJsonResponse(
  entries: readonly BatchEntry[],
  items: readonly Item[],
  results: readonly Result[],
): string | undefined {
  let successful = "";
  for (let at = 0; at < entries.length; at++) {
    const { id } = must(entries[at], "the index is within the entries");
    const item = must(items[at], "every entry was read");
    const result = must(results[at], "every entry has a result");
    if (item instanceof AwsError || result instanceof AwsError || !result.ok) return undefined;
    const { MD5OfMessageBody, MD5OfMessageAttributes, MD5OfMessageSystemAttributes } = item.digests;
    const hasMore = MD5OfMessageAttributes ?? MD5OfMessageSystemAttributes ?? result.sequenceNumber;
    if (hasMore !== undefined) return undefined;
    successful += `${at === 0 ? "" : ","}{"Id":"${id}","MessageId":"${result.messageId}","MD5OfMessageBody":"${MD5OfMessageBody}"}`;
  }
  return `{"Successful":[${successful}]}`;
}

async function outcomesOf(
  target: { readonly call: SqsCall; readonly queue: string },
  items: readonly Item[],
  results: readonly Result[],
): Promise<readonly EntryOutcome[]> {
  const outcomes: EntryOutcome[] = [];
  for (let at = 0; at < items.length; at++) {
    const item = must(items[at], "every entry was read");
    const result = must(results[at], "every entry has a result");
    if (item instanceof AwsError) outcomes.push(item);
    else if (result instanceof AwsError) outcomes.push(result);
    else if (result.ok) outcomes.push(sentMessage(result, item.digests));
    else {
      const rejection = { error: result.error, inBatch: true };
      outcomes.push(await rejectedMessageError(target.call, target.queue, rejection));
    }
  }
  return outcomes;
}
