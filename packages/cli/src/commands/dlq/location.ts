/** Finds the queue that stores a queue's dead letters, and single dead letters in it. */
import type { ClusterClient, Explanation, PeekedMessage } from "@kqueuey/client";
import {
  defaultAttempts,
  describeExpiredLease,
  KQueueyError,
  managedQueueNameOf,
  ownerOfManagedQueue,
} from "@kqueuey/contract";
import { ignoreUnlessCancelled, readQueueStats, sizeOf } from "../../cluster/queue-stats.ts";
import { subscriptionsOf } from "../../cluster/topic-lists.ts";
import { formatDeadLetters } from "../../render/dead-letters.ts";
import { expandIds } from "../message/short-ids.ts";

/** Where the dead letters of a command are. */
export interface DeadLetterLocation {
  /** The queue that stores them. */
  readonly store: string;
  /** The queue whose dead letters are meant. If it is absent, all messages of the store are meant. */
  readonly source?: string;
}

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
  const location = await findOwnLocation(client, queue, signal);
  if (location !== undefined) return location;
  if (await isDeadLetterQueue(client, queue, signal)) return { store: queue };
  const text = `queue ${queue} has no dead letters, because its attempts are unlimited: limit them with \`kqueuey queue set ${queue} --attempts 25\``;
  throw new KQueueyError("INVALID_ARGUMENT", text);
}

/** Returns where the messages that have failed in `queue` are, if it keeps any. */
export async function findOwnLocation(
  client: ClusterClient,
  queue: string,
  signal: AbortSignal,
): Promise<DeadLetterLocation | undefined> {
  const { deadLetter, attempts } = (await client.describeQueue(queue, { signal })).attributes;
  if (attempts === defaultAttempts(false) && (await holdsOnlyOthers(client, queue, signal)))
    return undefined;
  if (deadLetter !== undefined) return { store: deadLetter.queue, source: queue };
  if (ownerOfManagedQueue(queue) !== undefined) return { store: queue };
  // The dead letters stay in the managed queue after `attempts` is turned off.
  const store = managedQueueNameOf(queue);
  const { queues } = await client.listQueues({ prefix: store, limit: 1, signal });
  return queues[0] === store ? { store } : undefined;
}

/** A dead-letter queue that a user has named has the default attempts too, but usually no dead letters of its own. */
async function holdsOnlyOthers(
  client: ClusterClient,
  queue: string,
  signal: AbortSignal,
): Promise<boolean> {
  const managed = await client.describeQueue(managedQueueNameOf(queue), { signal });
  return sizeOf(managed) === 0 && (await isDeadLetterQueue(client, queue, signal));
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

/** Returns whether another queue or a subscription sends its dead letters to this queue. */
export async function isDeadLetterQueue(
  client: ClusterClient,
  queue: string,
  signal: AbortSignal,
): Promise<boolean> {
  const hasSource = (all: readonly { readonly deadLetterQueue?: string | undefined }[]): boolean =>
    all.some(({ deadLetterQueue }) => deadLetterQueue === queue);
  if (hasSource((await readQueueStats(client, { signal }, hasSource)).queues)) return true;
  return hasSource(await subscriptionsOf(client, { signal }));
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
  { store, source }: DeadLetterLocation,
  query: { readonly id: string; readonly bodyBytes: number; readonly signal: AbortSignal },
): Promise<{ readonly message: PeekedMessage; readonly job: Explanation["job"] } | undefined> {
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
  if (message === undefined) return undefined;
  const isForeign = source !== undefined && (message.deadLetterSource ?? source) !== source;
  return isForeign ? undefined : { message, job };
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
