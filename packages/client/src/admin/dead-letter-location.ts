/**
 * Decides where the dead letters of a queue are, and which messages belong to it in a dead-letter queue that it shares.
 * The client, the command line and the console all use these rules.
 */
import {
  defaultAttempts,
  managedQueueNameOf,
  ownerOfManagedQueue,
  type PeekedMessage,
  RELAXED_LIMITS,
} from "@kqueuey/contract";
import {
  type ClusterReader,
  ignoring,
  readSubscriptions,
  scanQueue,
  sizeOf,
} from "./cluster-reader.ts";
import type { Amount } from "./removals.ts";

/** Where some dead letters are. */
export interface DeadLetterLocation {
  /** The queue that stores them. */
  readonly store: string;
  /** The queue whose dead letters are meant. If it is absent, all dead letters in the store are meant. */
  readonly source?: string;
}

/** The dead letters in one store, by their source. */
export interface DeadLetterTally {
  readonly bySource: ReadonlyMap<string, number>;
  /** The number of messages whose source was not read. */
  readonly unread: number;
}

/**
 * Returns the dead letters that the name of a queue stands for, or undefined if it neither keeps any nor stores those
 * of others. A user creates a dead-letter queue without options, so it has the default attempts and a managed queue
 * although no job runs in it. Its name then stands for the dead letters that it stores, while it has none of its own.
 * `isNamed` lists all queues and subscriptions, so a caller that polls passes a function that remembers the result.
 */
export async function locateDeadLetters(
  reader: ClusterReader,
  queue: string,
  isNamed: () => Promise<boolean> = () => isNamedAsDeadLetterQueue(reader, queue),
): Promise<DeadLetterLocation | undefined> {
  if (ownerOfManagedQueue(queue) !== undefined) {
    const store = await findOwnStore(reader, queue);
    return store === undefined ? { store: queue } : { store, source: queue };
  }
  const { attributes } = await reader.describeQueue({ queue, omitCounts: true });
  const store = attributes?.deadLetter?.queue ?? (await findManagedQueue(reader, queue));
  const hasPolicy = attributes?.deadLetter !== undefined;
  const mayBeStore =
    store === undefined ||
    ((!hasPolicy || attributes.jobs?.attempts === defaultAttempts(false)) &&
      sizeOf(await reader.describeQueue({ queue: store })) === 0);
  if (mayBeStore && (await storesDeadLetters(reader, queue, isNamed))) return { store: queue };
  if (store === undefined) return undefined;
  return hasPolicy ? { store, source: queue } : { store };
}

/** Returns the queue that stores the messages which have failed in `queue`, if there is one. */
export async function findOwnStore(
  reader: ClusterReader,
  queue: string,
): Promise<string | undefined> {
  const { attributes } = await reader.describeQueue({ queue, omitCounts: true });
  return attributes?.deadLetter?.queue ?? (await findManagedQueue(reader, queue));
}

/** The dead letters stay in the managed queue after `attempts` is turned off. */
async function findManagedQueue(reader: ClusterReader, queue: string): Promise<string | undefined> {
  if (ownerOfManagedQueue(queue) !== undefined) return undefined;
  const managed = managedQueueNameOf(queue);
  const { queues } = await reader.listQueues({ prefix: managed, limit: 1 });
  return queues.find((name) => name === managed);
}

/** A queue that the caller may not read counts as a store, because it is the only place that can have dead letters. */
async function storesDeadLetters(
  reader: ClusterReader,
  queue: string,
  isNamed: () => Promise<boolean>,
): Promise<boolean> {
  const isFirst = await startsWithDeadLetter(reader, queue).catch(
    (error: unknown) => ignoring(reader, "ACCESS_DENIED")(error) ?? true,
  );
  if (isFirst === true) return true;
  // The lists cover the whole cluster, so an outage of other queues or a missing right must not fail the caller.
  const unknown = ignoring(reader, "ACCESS_DENIED", "UNAVAILABLE");
  return (await isNamed().catch(unknown)) ?? false;
}

/**
 * Returns whether the cluster has dead-lettered a queue's first message, or undefined if the queue is empty. The
 * attribute `DeadLetterSource` does not count, because a producer can put it on a live job.
 */
export async function startsWithDeadLetter(
  reader: ClusterReader,
  queue: string,
): Promise<boolean | undefined> {
  const request = { queue, state: "all", limit: 1, bodyBytes: 0 };
  const [first] = (await reader.peekMessages(request)).messages;
  return first && first.deadLetterSource !== undefined;
}

/** Returns whether a queue or a subscription sends its dead letters to this queue. */
export async function isNamedAsDeadLetterQueue(
  reader: ClusterReader,
  queue: string,
): Promise<boolean> {
  const limit = RELAXED_LIMITS.listLimit.max;
  for (let offset = 0; ; offset += limit) {
    const { queues } = await reader.listQueueStats({ offset, limit });
    if (queues.some(({ deadLetterQueue }) => deadLetterQueue === queue)) return true;
    if (queues.length < limit) break;
  }
  for await (const { deadLetterQueue } of readSubscriptions(reader))
    if (deadLetterQueue === queue) return true;
  return false;
}

/** Counts the dead letters of a location. In a named store, that leaves out live messages and other sources. */
export async function countDeadLetters(
  reader: ClusterReader,
  { store, source }: DeadLetterLocation,
): Promise<Amount> {
  const size = sizeOf(await reader.describeQueue({ queue: store }));
  if (ownerOfManagedQueue(store) !== undefined) return { count: size, isExact: true };
  return amountIn(await tallyDeadLetters(reader, { queue: store, size }), source);
}

/** Counts the dead letters among the first `messagesMax` messages of a store by their source. */
export async function tallyDeadLetters(
  reader: ClusterReader,
  store: { readonly queue: string; readonly size: number },
  messagesMax?: number,
): Promise<DeadLetterTally> {
  const { messages, unread } = await scanQueue(reader, store, messagesMax);
  const bySource = new Map<string, number>();
  for (const source of messages.flatMap((message) => sourceOf(message) ?? []))
    bySource.set(source, (bySource.get(source) ?? 0) + 1);
  return { bySource, unread };
}

/** Returns the number of dead letters of one source, or of all sources. */
export function amountIn({ bySource, unread }: DeadLetterTally, source?: string): Amount {
  const counts = source === undefined ? [...bySource.values()] : [bySource.get(source) ?? 0];
  return { count: counts.reduce((sum, count) => sum + count, unread), isExact: unread === 0 };
}

/**
 * Returns a dead letter's source queue, or undefined for any other message. The cluster records the source when it
 * dead-letters a message. Data from earlier releases may have copies that a worker sent, which carry the source in an
 * attribute.
 */
export function sourceOf({ deadLetterSource, attributes }: PeekedMessage): string | undefined {
  const declared = attributes.find(({ name }) => name === "DeadLetterSource")?.value;
  return deadLetterSource ?? (declared?.case === "text" ? declared.value : undefined);
}
