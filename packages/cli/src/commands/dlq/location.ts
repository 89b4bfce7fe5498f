/** Finds the queue that stores a queue's dead letters, and single dead letters in it. */
import type { ClusterClient, Explanation, PeekedMessage } from "@kqueuey/client";
import { readerOf } from "@kqueuey/client/internal";
import {
  countDeadLetters,
  type DeadLetterLocation,
  formatAmount,
  locateDeadLetters,
} from "@kqueuey/client/shared";
import {
  describeExpiredLease,
  KQueueyError,
  managedQueueNameOf,
  ownerOfManagedQueue,
} from "@kqueuey/contract";
import { ignoreUnlessCancelled, sizeOf } from "../../cluster/queue-stats.ts";
import { formatDeadLetters } from "../../render/dead-letters.ts";
import { expandIds } from "../message/short-ids.ts";

/** The help of the argument that every `dlq` command has. */
export const QUEUE_HELP = "the queue in which the messages failed";
/** The message id in the examples of the help. */
export const EXAMPLE_ID = "0b5d50be-f5df-84f0-97aa-bb784e8820a1";

/** Returns where the dead letters of `queue` are. Throws if it neither has dead letters nor stores those of others. */
export async function requireLocation(
  client: ClusterClient,
  queue: string,
  signal: AbortSignal,
): Promise<DeadLetterLocation> {
  const location = await locateDeadLetters(readerOf(client, signal), queue);
  if (location !== undefined) return location;
  const text = `queue ${queue} has no dead letters, because its attempts are unlimited: limit them with \`kqueuey queue set ${queue} --attempts 25\``;
  throw new KQueueyError("INVALID_ARGUMENT", text);
}

/** Counts the dead letters for a confirmation, such as "3 dead letters". */
export async function describeAmount(
  client: ClusterClient,
  location: DeadLetterLocation,
  signal: AbortSignal,
): Promise<string> {
  return formatAmount(await countDeadLetters(readerOf(client, signal), location), "dead letter");
}

/** Returns a line about the dead letters that remain in a managed queue which the source no longer uses. */
export async function describeEarlierLetters(
  client: ClusterClient,
  { store, source }: DeadLetterLocation,
  signal: AbortSignal,
): Promise<string> {
  if (source === undefined || ownerOfManagedQueue(store) !== undefined) return "";
  const managed = await client
    .describeQueue(managedQueueNameOf(source), { signal })
    .catch(ignoreUnlessCancelled);
  if (managed === undefined || sizeOf(managed) === 0) return "";
  return `${source} also has ${formatDeadLetters(sizeOf(managed))} from before it used ${store}: kqueuey dlq list ${managed.name}\n`;
}

/** Expands short ids among the dead letters that `dlq list` shows. Throws if one is unknown or ambiguous. */
export function expandDeadLetterIds(
  client: ClusterClient,
  { store, source }: DeadLetterLocation,
  ids: readonly string[],
  signal: AbortSignal,
): Promise<readonly string[]> {
  const queue = source ?? store;
  const description = `the dead letters of ${ownerOfManagedQueue(queue) ?? queue}`;
  const states = [source === undefined ? "all" : "dead"] as const;
  return expandIds(client, { queue, states, description }, ids, signal);
}

/** Returns one of the dead letters that `dlq list` shows, with its failed attempts, or undefined for any other id. */
export async function findDeadLetter(
  client: ClusterClient,
  location: DeadLetterLocation,
  query: { readonly id: string; readonly bodyBytes: number; readonly signal: AbortSignal },
): Promise<{ readonly message: PeekedMessage; readonly job: Explanation["job"] } | undefined> {
  const { store } = location;
  const { id, ...options } = query;
  const { sequence, job } = await client.explainMessage(store, id, { signal: query.signal });
  if (sequence === undefined) return undefined;
  // The page also has the messages of other partitions that have the same sequence number.
  const page = await client.peekMessages(store, {
    state: "all",
    after: sequence - 1,
    limit: 1,
    ...options,
  });
  const message = page.messages.find((each) => each.id === id.toLowerCase());
  return message !== undefined && isDeadLetterAt(location, message) ? { message, job } : undefined;
}

/**
 * Whether a message of the store is one of the location's dead letters. A dead-letter queue that the user has chosen
 * may also hold live jobs, which have no source.
 */
export function isDeadLetterAt(
  { store, source }: DeadLetterLocation,
  message: PeekedMessage,
): boolean {
  if (ownerOfManagedQueue(store) !== undefined) return true;
  return source === undefined ? sourceOf(message) !== undefined : sourceOf(message) === source;
}

/** Returns why a dead letter failed. */
export function reasonOf(message: PeekedMessage): string {
  const { lastError, attributes, attempts: receiveCount, deadLetterSource, job } = message;
  const declared = attributes["DeadLetterReason"];
  if (lastError === undefined && typeof declared === "string") return declared;
  const attempts = (job?.attempts ?? []).map(({ number, error }) => ({ number, failure: error }));
  const attempted = { deadLetterSource, lastFailure: lastError, receiveCount, job: { attempts } };
  const reason = describeExpiredLease(attempted) ?? lastError;
  if (reason !== undefined) return reason;
  return `no success after ${receiveCount} ${receiveCount === 1 ? "attempt" : "attempts"}`;
}

/** Returns the queue that a dead letter came from. Workers of early releases recorded it in an attribute. */
export function sourceOf({ deadLetterSource, attributes }: PeekedMessage): string | undefined {
  const declared = attributes["DeadLetterSource"];
  return deadLetterSource ?? (typeof declared === "string" ? declared : undefined);
}
