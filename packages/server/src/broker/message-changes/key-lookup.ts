/**
 * Finds a message by its deduplication key. A standard queue remembers the message of each key for a day. After a miss,
 * a bounded search reads the messages whose keys the leader may not remember, which in a FIFO queue are all of them.
 */
import { isFifoQueueName, isTextId, KQueueyError, TEXT_ID_FORM } from "@kqueuey/contract";
import {
  messageIdRange,
  readBodyRecord,
  type SequenceRange,
  type StoredMessage,
} from "@kqueuey/queue";
import { type Holder, holdersOf } from "../calls/holders.ts";
import {
  findMessage,
  inspect,
  type QueueCall,
  unexpectedResponse,
} from "../calls/message-finder.ts";
import type { QueueCalls } from "../calls/queue-calls.ts";
import { deduplicationRequestId } from "../calls/request-ids.ts";
import { childKeysShownAs } from "../messages/child-keys.ts";

/** The number of messages after which a search gives up. */
const SEARCHED_MAX = 10_000;
const PAGE = { kind: "peek", order: "all", limit: 100, bodyBytes: 0 } as const;
const ALL_MESSAGES: readonly SequenceRange[] = [{ first: 1, last: Number.POSITIVE_INFINITY }];

/** What a queue or partition knows about a key. */
interface Lookup {
  readonly holder: Holder;
  readonly remembered: readonly StoredMessage[];
  /** The messages to search if no partition remembers the key. */
  readonly unindexed: readonly SequenceRange[];
}

/** Returns the id of the key's message, or undefined if it is certain that the queue has none. */
export async function findIdOfKey(
  calls: QueueCalls,
  call: QueueCall,
  key: string,
): Promise<Uint8Array | undefined> {
  if (!isTextId(key))
    throw new KQueueyError("INVALID_ARGUMENT", `deduplication_id must have ${TEXT_ID_FORM}`);
  await calls.confirmLocation(call.context, call.queue, call.location);
  const lookups = isFifoQueueName(call.queue)
    ? holdersOf(call.location).map((holder) => ({
        holder,
        remembered: [],
        unindexed: ALL_MESSAGES,
      }))
    : await lookUp(calls, call, key);
  let found = await chooseRemembered(calls, call, lookups);
  for (const childKey of isFifoQueueName(call.queue) ? [] : childKeysShownAs(key))
    found ??= await findRemembered(calls, call, childKey);
  found ??= await search(calls, call, key, lookups);
  return found && idOf(calls, found);
}

/** Returns the message that a standard queue remembers for a key, even if it has left the queue. */
export async function findRemembered(
  calls: QueueCalls,
  call: QueueCall,
  key: string,
): Promise<StoredMessage | undefined> {
  return chooseRemembered(calls, call, await lookUp(calls, call, key));
}

function lookUp(
  calls: QueueCalls,
  { context, queue, location }: QueueCall,
  key: string,
): Promise<readonly Lookup[]> {
  const keyHash = deduplicationRequestId(location.queueId, key).hash;
  const lookups = holdersOf(location).map(async (holder) => {
    const { queueId } = holder;
    const response = await inspect(calls, context, holder, { kind: "keyed", queueId, keyHash });
    if (response.kind !== "results") throw unexpectedResponse(response, queue);
    return { holder, remembered: response.messages, unindexed: response.unindexed ?? ALL_MESSAGES };
  });
  return Promise.all(lookups);
}

async function chooseRemembered(
  calls: QueueCalls,
  call: QueueCall,
  lookups: readonly Lookup[],
): Promise<StoredMessage | undefined> {
  const candidates = lookups.flatMap(({ remembered }) => remembered).reverse();
  if (candidates.length <= 1) return candidates[0];
  // Imports can give a key several messages. One in the queue is preferred, and then a dead letter.
  let deadLetter: StoredMessage | undefined;
  let unsearched: StoredMessage | undefined;
  for (const candidate of candidates) {
    const { response, isPartial } = await findMessage(calls, call, idOf(calls, candidate));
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
  { context, queue }: QueueCall,
  key: string,
  lookups: readonly Lookup[],
): Promise<StoredMessage | undefined> {
  let searched = 0;
  for (const { holder, unindexed } of lookups) {
    const { queueId } = holder;
    for (let after = skipIndexed(unindexed, 0); after !== undefined;) {
      if (searched >= SEARCHED_MAX) throw searchLimitError(queue);
      const page = await inspect(calls, context, holder, { queueId, after, ...PAGE });
      if (page.kind !== "peeked") throw unexpectedResponse(page, queue);
      const view = page.messages.find(
        ({ record }) => record && readBodyRecord(record)?.deduplicationId === key,
      )?.view;
      if (view !== undefined) return { queueId: view.originQueue, sequence: view.originSequence };
      searched += page.messages.length;
      after = page.nextAfter && skipIndexed(unindexed, page.nextAfter);
    }
  }
  return undefined;
}

/** Moves a peek's cursor to just before the next message in the ranges. Returns undefined if there is none. */
function skipIndexed(unindexed: readonly SequenceRange[], after: number): number | undefined {
  const next = unindexed.find(({ last }) => last > after);
  return next && Math.max(after, next.first - 1);
}

function searchLimitError(queue: string): KQueueyError {
  const text = `queue ${queue} has no index entry for this deduplication key, and has more than the ${SEARCHED_MAX} messages that a call can search: select the message by its id, or send it with a slot`;
  return new KQueueyError("INVALID_ARGUMENT", text);
}
