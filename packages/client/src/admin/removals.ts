/**
 * Describes what a destructive action removes. The console's dialogs and the command line's prompts both show this text.
 * A number is never too low at the time of the count: it is exact, marked as an upper bound, or said to be unknown.
 */
import {
  type DescribeDeadLettersResponse,
  type DescribeQueueResponse,
  type ErrorCode,
  formatCount,
  formatDurationText,
  isShorterRetention,
  managedQueueNameOf,
  ownerOfManagedQueue,
  type Subscription,
  withRetentionOff,
} from "@kqueuey/contract";
import {
  type ClusterReader,
  ignoring,
  readSubscriptions,
  scanQueue,
  sizeOf,
} from "./cluster-reader.ts";

/** A number of things. If it is not exact, it is an upper bound. */
export interface Amount {
  readonly count: number;
  readonly isExact: boolean;
}

/** An action that always removes something. */
export type Removal =
  | { readonly kind: "deleteQueue" | "purgeQueue"; readonly queue: string }
  | { readonly kind: "deleteTopic"; readonly topic: string }
  | { readonly kind: "unsubscribe" | "discard"; readonly topic: string; readonly queue: string };

/** The copies that wait in topics, by what happens to them. */
interface Copies {
  /** Undefined if the number is unknown. */
  readonly deleted: Amount | undefined;
  readonly kept: number;
}

type Part = string | false;

const COPY = "waiting copy";

/** The errors of a count that must not prevent the action, which needs other rights and fewer parts of the cluster. */
const WHY_UNCOUNTED: ReadonlyMap<string | undefined, string> = new Map<ErrorCode, string>([
  ["ACCESS_DENIED", "your access key may not see all of it"],
  ["UNAVAILABLE", "a part of the cluster is unavailable"],
  ["DEADLINE_EXCEEDED", "the cluster did not respond in time"],
]);

/** Returns the sentences that count what the action deletes now and say what it keeps, or why that is unknown. */
export function describeRemoval(reader: ClusterReader, removal: Removal): Promise<string> {
  return countRemoval(reader, removal).catch((error: unknown) => {
    const why = WHY_UNCOUNTED.get(reader.codeOf(error));
    if (why === undefined) throw error;
    return `What this deletes could not be counted, because ${why}.`;
  });
}

function countRemoval(reader: ClusterReader, removal: Removal): Promise<string> {
  switch (removal.kind) {
    case "deleteQueue":
      return describeQueueDeletion(reader, removal.queue);
    case "purgeQueue":
      return describePurge(reader, removal.queue);
    case "deleteTopic":
      return describeUnsubscription(reader, removal.topic);
    case "unsubscribe":
      return describeUnsubscription(reader, removal.topic, removal.queue);
    case "discard":
      return describeDiscard(reader, removal.topic, removal.queue);
  }
}

/**
 * Returns the sentence that counts what a new retention period deletes at once, or undefined if it deletes nothing. The
 * count is an upper bound: a peek shows when a message was sent, but a delay or a redrive starts its period later.
 */
export async function describeRetentionChange(
  reader: ClusterReader,
  queue: string,
  retentionMs: number,
): Promise<string | undefined> {
  const { attributes } = await reader.describeQueue({ queue, omitCounts: true });
  const currentMs = (attributes && withRetentionOff(attributes).retentionMs) ?? 0;
  // Even a longer period of a managed queue can be shorter than the earlier period that its old dead letters have kept.
  const endsEarlierPeriods =
    ownerOfManagedQueue(queue) !== undefined && ![0, currentMs].includes(retentionMs);
  if (!endsEarlierPeriods && !isShorterRetention(retentionMs, currentMs)) return undefined;
  const description = await reader.describeQueue({ queue });
  const size = sizeOf(description);
  if (size === 0) return undefined;
  const stats = await reader
    .listQueueStats({ queues: [queue] })
    .catch(ignoring(reader, "ACCESS_DENIED", "UNAVAILABLE"));
  const oldestMs = stats?.queues[0] && Number(stats.queues[0].oldestMs);
  // The age of the oldest message leaves out delayed messages.
  if (oldestMs !== undefined && oldestMs < retentionMs && description.delayed === 0)
    return undefined;
  const { messages, unread } = await scanQueue(reader, { queue, size });
  const sentAtMs = messages.map((message) => Number(message.sentAtMs));
  // The age that the cluster reports corrects a local clock that is behind.
  const nowMs = Math.max(Date.now(), Math.min(...sentAtMs) + (oldestMs ?? 0));
  const count = unread + sentAtMs.filter((atMs) => nowMs - atMs >= retentionMs).length;
  if (count === 0) return undefined;
  const amount = formatAmount({ count, isExact: false }, nounOf(queue));
  return `A retention of ${formatDurationText(retentionMs)} deletes ${amount} at once, out of ${formatCount(size)} in ${queue}.`;
}

/** Formats an amount with its noun, such as "1 message" or "up to 5,000 waiting copies". */
export function formatAmount(amount: Amount | number, noun: string): string {
  const { count, isExact } = typeof amount === "number" ? { count: amount, isExact: true } : amount;
  const nouns = count === 1 ? noun : `${noun.replace(/y$/, "ie")}s`;
  return `${isExact ? "" : "up to "}${formatCount(count)} ${nouns}`;
}

async function describeQueueDeletion(reader: ClusterReader, queue: string): Promise<string> {
  const description = await reader.describeQueue({ queue });
  const { attributes, jobs, topics } = description;
  const copies = await copiesOfDeletedQueue(reader, description);
  const subscriptions = topics?.subscriptions ?? 0;
  const store = attributes?.deadLetter?.queue ?? queue;
  // Messages in transit outlive their source, but some may be on their way to the managed queue, which is deleted too.
  const arriving = ownerOfManagedQueue(store) === queue ? (description.inTransit?.count ?? 0) : 0;
  const letters = (await countManaged(reader, queue)) + arriving;
  const kept = await lettersInNamedStores(reader, description);
  return sentences([
    listed("Deletes", [
      await messagesOf(reader, description),
      letters > 0 && formatAmount({ count: letters, isExact: arriving === 0 }, "dead letter"),
      unlessZero(jobs?.schedules, "schedule"),
      unlessZero(jobs?.results, "result"),
      deletedCopies(copies.deleted),
      hasHistory(description) && "the history",
    ]),
    ...kept.map((part) => `Keeps ${part}, which can then be redriven only to a destination.`),
    subscriptions > 0 &&
      `Breaks ${formatAmount(subscriptions, "subscription")}: unsubscribe the queue, or its undeliverable copies can eventually stop the topic.`,
    listed("Keeps", [unlessZero(copies.kept, COPY)]),
  ]);
}

async function describePurge(reader: ClusterReader, queue: string): Promise<string> {
  const description = await reader.describeQueue({ queue });
  const { jobs, topics } = description;
  return sentences([
    listed("Deletes", [
      await messagesOf(reader, description),
      hasHistory(description) && "the history",
    ]),
    listed("Keeps", [
      unlessZero(await countManaged(reader, queue), "dead letter"),
      ...(await lettersInNamedStores(reader, description)),
      unlessZero(jobs?.schedules, "schedule"),
      unlessZero(topics?.waiting?.count, COPY),
    ]),
  ]);
}

/** Describes the end of one subscription, or of all. */
async function describeUnsubscription(
  reader: ClusterReader,
  topic: string,
  queue?: string,
): Promise<string> {
  // Unsubscribing from a topic that does not exist succeeds and changes nothing.
  const tolerated = queue === undefined ? [] : (["TOPIC_NOT_FOUND"] as const);
  const all =
    (await subscriptionsOf(reader, topic, queue).catch(ignoring(reader, ...tolerated))) ?? [];
  const deleted = backlogOf(all.filter(({ state }) => state === "missing"));
  const atRisk = backlogOf(all.filter((each) => each.state !== "missing" && mayDropBacklog(each)));
  const kept = backlogOf(all.filter((each) => !mayDropBacklog(each)));
  return sentences([
    listed("Deletes", [
      formatAmount(all.filter(({ isDraining }) => !isDraining).length, "subscription"),
      deletedCopies(deleted),
    ]),
    kept !== undefined && kept.count > 0 && `${formatAmount(kept, COPY)} will still be delivered.`,
    atRisk !== undefined && atRisk.count > 0 && `${formatAmount(atRisk, COPY)} may be dropped.`,
  ]);
}

/**
 * Whether the waiting copies of a subscription may be lost if it ends. Copies for a full queue always wait. An
 * unavailable queue may turn out to forbid them, which drops them unless the subscription keeps its copies.
 */
export function mayDropBacklog(subscription: {
  readonly state?: string | undefined;
  readonly keepsCopies?: boolean | undefined;
}): boolean {
  const { state, keepsCopies } = subscription;
  if (state === "ok" || state === "full") return false;
  return state === "missing" || keepsCopies !== true;
}

async function describeDiscard(
  reader: ClusterReader,
  topic: string,
  queue: string,
): Promise<string> {
  // A deleted topic has no description, but may still have a backlog.
  const all = await subscriptionsOf(reader, topic, queue).catch(
    ignoring(reader, "TOPIC_NOT_FOUND"),
  );
  const deleted = all === undefined || all.length === 0 ? undefined : backlogOf(all);
  return `Deletes ${deletedCopies(deleted) || formatAmount(0, COPY)}.`;
}

/** Counts the messages of a queue, and points out those that are running or that belong to other queues. */
async function messagesOf(
  reader: ClusterReader,
  description: DescribeQueueResponse,
): Promise<string> {
  const { queue, inFlight } = description;
  const size = sizeOf(description);
  const mayBeStore = size > 0 && ownerOfManagedQueue(queue) === undefined;
  const held = mayBeStore ? await countLetters(reader, { store: queue }) : undefined;
  const foreign = (held?.sources ?? [])
    .filter(({ source }) => source !== queue)
    .reduce((sum, { count }) => sum + count, 0);
  const details = present([
    inFlight > 0 && `${formatCount(inFlight)} in flight`,
    foreign > 0 && `${formatAmount(foreign, "dead letter")} of other queues`,
  ]);
  const including = details.length === 0 ? "" : ` (including ${details.join(" and ")})`;
  return formatAmount(size, nounOf(queue)) + including;
}

/** Describes a queue's dead letters in the dead-letter queues that a user has named, which outlive the queue. */
async function lettersInNamedStores(
  reader: ClusterReader,
  { queue, attributes }: DescribeQueueResponse,
): Promise<readonly string[]> {
  const isNamed = (store: string): boolean =>
    store !== queue && ownerOfManagedQueue(store) === undefined;
  const own = await countLetters(reader, { source: queue });
  if (own === undefined) {
    const store = attributes?.deadLetter?.queue ?? queue;
    return isNamed(store) ? [`its dead letters in ${store}`] : [];
  }
  return [...own.sources, ...own.elsewhere]
    .filter(({ store }) => isNamed(store))
    .map(({ store, count }) => `${formatAmount(count, "dead letter")} in ${store}`);
}

/** Returns undefined if the cluster cannot count the dead letters, which are only a detail of the description. */
function countLetters(
  reader: ClusterReader,
  request: { readonly source: string } | { readonly store: string },
): Promise<DescribeDeadLettersResponse | undefined> {
  return reader
    .describeDeadLetters(request)
    .catch(ignoring(reader, "ACCESS_DENIED", "UNAVAILABLE", "UNSUPPORTED"));
}

/** A queue keeps its managed queue after it has lost its attempts or gained a named dead-letter queue. */
async function countManaged(reader: ClusterReader, queue: string): Promise<number> {
  if (ownerOfManagedQueue(queue) !== undefined) return 0;
  const managed = await reader
    .describeQueue({ queue: managedQueueNameOf(queue) })
    .catch(ignoring(reader, "QUEUE_NOT_FOUND"));
  return managed === undefined ? 0 : sizeOf(managed);
}

/**
 * A copy outlives its queue only if its subscription continues, and keeps or dead-letters undeliverable copies. The
 * queue's own count also covers deleted topics and those that the caller may not see, but not unavailable ones.
 */
async function copiesOfDeletedQueue(
  reader: ClusterReader,
  { queue, topics }: DescribeQueueResponse,
): Promise<Copies> {
  if (topics === undefined) return { deleted: { count: 0, isExact: true }, kept: 0 };
  const visible: Subscription[] = [];
  const readVisible = async (): Promise<void> => {
    for await (const { topic } of readSubscriptions(reader, queue))
      visible.push(...(await subscriptionsOf(reader, topic, queue)));
  };
  await readVisible().catch(ignoring(reader, "ACCESS_DENIED", "TOPIC_NOT_FOUND"));
  const continuing = visible.filter(({ isDraining }) => !isDraining);
  const kept = backlogOf(
    continuing.filter((each) => each.keepsCopies || each.deadLetterQueue !== undefined),
  );
  const backlog = backlogOf(visible);
  if (backlog === undefined || kept === undefined) return { deleted: undefined, kept: 0 };
  const count = Math.max(backlog.count, topics.waiting?.count ?? 0) - kept.count;
  return {
    deleted: { count, isExact: continuing.length >= topics.subscriptions },
    kept: kept.count,
  };
}

async function subscriptionsOf(
  reader: ClusterReader,
  topic: string,
  queue: string | undefined,
): Promise<readonly Subscription[]> {
  const { subscriptions } = await reader.describeTopic({ topic });
  return subscriptions.filter((each) => queue === undefined || each.queue === queue);
}

/** Returns undefined if a topic is unavailable, because its subscriptions then have no counts. */
function backlogOf(subscriptions: readonly Subscription[]): Amount | undefined {
  if (subscriptions.some(({ counts }) => counts === undefined)) return undefined;
  const count = subscriptions.reduce((sum, { counts }) => sum + Number(counts?.backlog), 0);
  return { count, isExact: true };
}

function deletedCopies(deleted: Amount | undefined): Part {
  if (deleted === undefined) return "an unknown number of waiting copies";
  return deleted.count > 0 && formatAmount(deleted, COPY);
}

function nounOf(queue: string): string {
  return ownerOfManagedQueue(queue) === undefined ? "message" : "dead letter";
}

function hasHistory({ attributes }: DescribeQueueResponse): boolean {
  return (attributes?.jobs?.historyMs ?? 0) > 0;
}

function unlessZero(count: number | undefined, noun: string): Part {
  return count !== undefined && count > 0 && formatAmount(count, noun);
}

/** Returns a sentence such as "Deletes a, b and c.", unless there is nothing to list. */
function listed(verb: string, parts: readonly Part[]): Part {
  const items = present(parts);
  const last = items.pop();
  if (last === undefined) return false;
  return `${verb} ${items.length === 0 ? "" : `${items.join(", ")} and `}${last}.`;
}

function sentences(parts: readonly Part[]): string {
  return present(parts).join(" ");
}

function present(parts: readonly Part[]): string[] {
  return parts.filter((part) => part !== false);
}
