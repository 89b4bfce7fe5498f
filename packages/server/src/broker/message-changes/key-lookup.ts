/**
 * Finds a message by its deduplication key. A standard queue remembers the message of each key for a day. An older key,
 * or one of a FIFO queue, is found by a bounded search of the stored messages.
 */
import { isFifoQueueName, isTextId, KQueueyError, TEXT_ID_FORM } from "@kqueuey/contract";
import { messageIdRange, readBodyRecord, type StoredMessage } from "@kqueuey/queue";
import { holdersOf } from "../calls/holders.ts";
import {
  findMessage,
  inspect,
  type QueueCall,
  unexpectedResponse,
} from "../calls/message-finder.ts";
import type { QueueCalls } from "../calls/queue-calls.ts";
import { deduplicationRequestId } from "../calls/request-ids.ts";

/** The number of messages after which a search gives up. */
const SEARCHED_MAX = 10_000;
const PAGE = { kind: "peek", order: "all", limit: 100, bodyBytes: 0 } as const;

/** Returns the id of the key's message, or undefined if it is certain that the queue has none. */
export async function findIdOfKey(
  calls: QueueCalls,
  call: QueueCall,
  key: string,
): Promise<Uint8Array | undefined> {
  if (!isTextId(key))
    throw new KQueueyError("INVALID_ARGUMENT", `deduplication_id must have ${TEXT_ID_FORM}`);
  await calls.confirmLocation(call.context, call.queue, call.location);
  const remembered = isFifoQueueName(call.queue)
    ? undefined
    : await findRemembered(calls, call, key);
  const found = remembered ?? (await search(calls, call, key));
  return found && idOf(calls, found);
}

/** Returns the message that a standard queue remembers for a key, even if it has left the queue. */
export async function findRemembered(
  calls: QueueCalls,
  { context, queue, location }: QueueCall,
  key: string,
): Promise<StoredMessage | undefined> {
  const keyHash = deduplicationRequestId(location.queueId, key).hash;
  const lists = holdersOf(location).map(async ({ group, queueId }) => {
    const response = await inspect(calls, context, { group }, { kind: "keyed", queueId, keyHash });
    if (response.kind !== "results") throw unexpectedResponse(response, queue);
    return response.messages;
  });
  const candidates = (await Promise.all(lists)).flat().reverse();
  if (candidates.length <= 1) return candidates[0];
  // Imports can give a key several messages. One in the queue is preferred, and then a dead letter.
  let deadLetter: StoredMessage | undefined;
  let unsearched: StoredMessage | undefined;
  for (const candidate of candidates) {
    const { response, isPartial } = await findMessage(
      calls,
      { context, queue, location },
      idOf(calls, candidate),
    );
    // A later lookup of this candidate reports that it may still exist.
    if (isPartial === true) unsearched ??= candidate;
    if (response.message === undefined) continue;
    if (response.why.deadLetterQueue === undefined) return candidate;
    deadLetter ??= candidate;
  }
  return deadLetter ?? unsearched ?? candidates[0];
}

function idOf({ secret }: QueueCalls, { queueId, sequence }: StoredMessage): Uint8Array {
  return messageIdRange(secret.get().bytes, queueId, { first: sequence, count: 1 });
}

async function search(
  calls: QueueCalls,
  { context, queue, location }: QueueCall,
  key: string,
): Promise<StoredMessage | undefined> {
  let searched = 0;
  for (const { group, queueId } of holdersOf(location)) {
    for (let after: number | undefined = 0; after !== undefined; ) {
      if (searched >= SEARCHED_MAX) throw searchLimitError(queue);
      const page = await inspect(calls, context, { group }, { queueId, after, ...PAGE });
      if (page.kind !== "peeked") throw unexpectedResponse(page, queue);
      const view = page.messages.find(
        ({ record }) => record && readBodyRecord(record)?.deduplicationId === key,
      )?.view;
      if (view !== undefined) return { queueId: view.originQueue, sequence: view.originSequence };
      searched += page.messages.length;
      after = page.nextAfter;
    }
  }
  return undefined;
}

function searchLimitError(queue: string): KQueueyError {
  const text = `queue ${queue} has no index entry for this deduplication key, and has more than the ${SEARCHED_MAX} messages that a call can search: select the message by its id, or send it with a slot`;
  return new KQueueyError("INVALID_ARGUMENT", text);
}
