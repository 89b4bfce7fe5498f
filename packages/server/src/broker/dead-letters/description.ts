/** Decides which dead letters a name means, and counts them. docs/internals/dead-letters.md has the table. */
import { errorWithReason, formatCount, KQueueyError, ownerOfManagedQueue } from "@kqueuey/contract";
import type { CatalogueEntry, QueueMachine } from "@kqueuey/queue";
import type { CallContext } from "../call-context.ts";
import { ignoreNotFound, queueNotFound } from "../calls/engine-call.ts";
import type { QueueCalls } from "../calls/queue-calls.ts";
import type {
  DeadLetterAccess,
  DeadLetterCount,
  DeadLetterDescription,
  DeadLetterQuery,
} from "../dead-letter-api.ts";
import { TopicCatalogue } from "../topics/topic-catalogue.ts";
import { hasChosenAttempts } from "./chosen-attempts.ts";
import { sourceQueuesOf } from "./dead-letter-sources.ts";
import { nameOfOwner } from "./ownership.ts";
import { selectionOf } from "./selection.ts";
import { countStore, type SourceCount, type StoreCounts, totalOf } from "./store-counts.ts";
import { storesOf } from "./stores.ts";

/** One call of `describeDeadLetters`. */
interface Call {
  readonly calls: QueueCalls;
  readonly context: CallContext;
  readonly catalogue: QueueMachine;
  readonly access: DeadLetterAccess | undefined;
  readonly isForPurge: boolean;
}

const WITHOUT_STORE: DeadLetterDescription = {
  count: 0,
  sources: [],
  otherMessages: 0,
  elsewhere: [],
};

/** Implements `Broker.describeDeadLetters`. */
export async function describeDeadLetters(
  calls: QueueCalls,
  context: CallContext,
  name: string,
  { query, access }: { query: DeadLetterQuery; access: DeadLetterAccess | undefined },
): Promise<DeadLetterDescription> {
  const catalogue = await new TopicCatalogue(calls).current(context);
  const call = { calls, context, catalogue, access, isForPurge: query.isForPurge === true };
  const queue = catalogue.findQueue(name);
  if (queue?.state !== "active") throw queueNotFound(name);
  if (query.as === "source") return describeOwn(call, queue, query.store);
  if (query.as === "name") return describeName(call, queue);
  const counts = await countStore(calls, context, name);
  const rows = counts.rows.filter(({ owner }) =>
    query.onlyDeletedSources ? owner === "deleted" : owner !== undefined,
  );
  return describeRows(call, counts, rows);
}

async function describeName(call: Call, queue: CatalogueEntry): Promise<DeadLetterDescription> {
  const { calls, context, catalogue, isForPurge } = call;
  const { name } = queue;
  const managing = ownerOfManagedQueue(name);
  if (managing !== undefined) {
    const owner = catalogue.findQueue(managing);
    if (owner === undefined) throw queueNotFound(managing);
    return describeOwn(call, owner, name);
  }
  if (hasChosenAttempts(catalogue, queue)) return describeOwn(call, queue);
  const [own, counts] = await Promise.all([
    describeOwn(call, queue),
    countStore(calls, context, name),
  ]);
  const held = counts.rows.filter(({ owner }) => owner !== undefined);
  if (held.length === 0 && !isNamedAsStore(catalogue, name)) return own;
  if (own.count > 0 || isForPurge) throw ambiguousName(name, own.count, totalOf(held));
  return describeRows(call, counts, held);
}

/** Anyone may name a queue in an untrusted subscription, which must not change what the queue's name means. */
function isNamedAsStore(catalogue: QueueMachine, queue: string): boolean {
  return (
    sourceQueuesOf(catalogue, queue).length > 0 ||
    catalogue.subscriptions.ofDeadLetterQueue(queue).some((each) => each.isDeadLetterTrusted)
  );
}

/** Describes the letters of `source` in a store, by default in its current one. */
async function describeOwn(
  call: Call,
  source: CatalogueEntry,
  chosenStore?: string,
): Promise<DeadLetterDescription> {
  const { calls, context, catalogue, access } = call;
  const ownRows = ({ rows }: StoreCounts): readonly SourceCount[] =>
    rows.filter(({ owner }) => typeof owner === "object" && owner.queueId === source.queueId);
  const stores = storesOf(catalogue, source);
  const store = chosenStore ?? stores.current;
  if (store !== undefined) access?.checkStore(store);
  if (call.isForPurge && store === source.name && store === stores.current) {
    const text = `queue ${store} is its own dead-letter queue, so its failed messages are live messages: cancel them by id`;
    throw new KQueueyError("INVALID_ARGUMENT", text);
  }
  const others = stores.all.filter((name) => name !== store && access?.sees(name) !== false);
  const [counts, ...otherCounts] = await Promise.all([
    store === undefined ? undefined : countStore(calls, context, store),
    ...others.map((name) => countStore(calls, context, name).catch(ignoreNotFound)),
  ]);
  const elsewhere = otherCounts.flatMap((each) =>
    each === undefined ? [] : countsByOwner(call, each.name, ownRows(each)),
  );
  const own = counts && describeRows(call, counts, ownRows(counts), source.name);
  return { ...(own ?? WITHOUT_STORE), elsewhere };
}

function describeRows(
  call: Call,
  counts: StoreCounts,
  rows: readonly SourceCount[],
  source?: string,
): DeadLetterDescription {
  const count = totalOf(rows);
  return {
    selection: selectionOf(counts, rows, source),
    count,
    sources: countsByOwner(call, counts.name, rows),
    otherMessages: totalOf(counts.rows) - count,
    elsewhere: [],
  };
}

/** One owner can have several recorded sources: its own id, and those of its subscriptions. */
function countsByOwner(
  { access }: Call,
  store: string,
  rows: readonly SourceCount[],
): readonly DeadLetterCount[] {
  const sums = new Map<string, DeadLetterCount>();
  for (const { owner, count } of rows) {
    const source = nameOfOwner(owner);
    const whose: Pick<DeadLetterCount, "kind" | "source"> =
      source === undefined || access?.sees(source) === false
        ? { kind: source === undefined ? "deleted" : "hidden" }
        : { kind: "queue", source };
    const key = `${whose.kind} ${whose.source}`;
    sums.set(key, { store, ...whose, count: (sums.get(key)?.count ?? 0) + count });
  }
  return [...sums]
    .sort(
      ([oneKey, one], [otherKey, other]) => other.count - one.count || (oneKey < otherKey ? -1 : 1),
    )
    .map(([, sum]) => sum);
}

function ambiguousName(name: string, own: number, held: number): KQueueyError {
  const text = `the name ${name} is ambiguous, because it can mean the queue's own dead letters (${formatCount(own)}) or those that it holds for other queues (${formatCount(held)}): select its own with the source ${name} (--source ${name}), or those that it holds with the store ${name} (--store ${name})`;
  return errorWithReason("ambiguous-name", text, { own, held });
}
