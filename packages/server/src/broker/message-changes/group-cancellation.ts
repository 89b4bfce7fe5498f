/**
 * Cancels the messages of one message group. A *pass* reads the next sequence number of each partition of a queue, and
 * then proposes `cancelMatching` *steps* until they reach those numbers. The named queue has the first pass. The stores
 * of its dead letters follow, so that a message which fails during the first pass is found there.
 *
 * The request id of a step is derived from the cursor and the step's position, so every repeat of a call gets the
 * counts of the first attempt. A call returns after the first step that cancels a message. If it fails, the caller
 * therefore lacks the count of at most one step.
 */
import { ByteWriter, must, toHex } from "@kqueuey/base";
import { KQueueyError, ownerOfManagedQueue } from "@kqueuey/contract";
import {
  queueId as asQueueId,
  type CatalogueEntry,
  encodeCancelMatching,
  keyOfSource,
  NO_SOURCE,
  type QueueMachine,
  type RecordedSource,
  type ScanProgress,
} from "@kqueuey/queue";
import { nodeCrc32 } from "../../host/crc32.ts";
import type { CallContext } from "../call-context.ts";
import { unexpectedResult } from "../calls/command-outcomes.ts";
import { queueNotFound } from "../calls/engine-call.ts";
import { holdersOf } from "../calls/holders.ts";
import type { QueueCalls } from "../calls/queue-calls.ts";
import { contentOfValues } from "../calls/request-ids.ts";
import type { CancelApi, CancelledPage, CancelQuery, StoreAccess } from "../cancel-api.ts";
import { ownerOf } from "../dead-letters/ownership.ts";
import { oldLeaderError, readSources } from "../dead-letters/store-counts.ts";
import { findEarlierStores, storesOf } from "../dead-letters/stores.ts";
import { digestOf } from "../messages/digests.ts";
import { keyOf } from "../messages/fifo-messages.ts";
import { TopicCatalogue } from "../topics/topic-catalogue.ts";
import {
  formatCursor,
  parseCursor,
  SCAN_ID_BYTES,
  type ScanCursor,
  type ScanPass,
  type ScanRange,
} from "./scan-cursor.ts";

/** One call of `cancelMessages`. */
interface Call {
  readonly calls: QueueCalls;
  readonly context: CallContext;
  readonly catalogue: QueueMachine;
  readonly queue: CatalogueEntry;
  readonly query: CancelQuery;
  readonly access: StoreAccess | undefined;
}

/** How many steps one call takes while they cancel nothing. */
const STEPS_PER_CALL = 16;

/** Implements `Broker.cancelMessages`. */
export async function cancelMessages(
  calls: QueueCalls,
  ...[context, name, query, access]: Parameters<CancelApi["cancelMessages"]>
): Promise<CancelledPage> {
  const catalogue = await new TopicCatalogue(calls).current(context);
  const queue = catalogue.findQueue(name);
  if (queue?.state !== "active") throw queueNotFound(name);
  checkIsNotManaged(name);
  const call = { calls, context, catalogue, queue, query, access };
  const cursor = await openCursor(call);
  const stores = query.includesDeadLetters ? otherStoresOf(call, cursor) : [];
  const counts = { cancelled: 0, running: 0, moving: 0 };
  // A repeat of this call would not find an earlier store that it has emptied, and would lose that count.
  if (query.cursor === "" && cursor.earlierStores.length > 0)
    return { ...counts, cursor: formatCursor(cursor) };
  let { pass } = cursor;
  for (let steps = 0; ; steps++) {
    const [range, ...later] = pass.ranges;
    const store = stores.find(({ queueId }) => isAfter(call, queueId, pass));
    if (range === undefined && store === undefined) return { ...counts, cursor: "" };
    if (counts.cancelled > 0 || steps === STEPS_PER_CALL)
      return { ...counts, cursor: formatCursor({ ...cursor, pass }) };
    if (range === undefined) {
      pass = await openPass(call, must(store, "the store of the next pass"));
      continue;
    }
    const scanned = [queue, ...stores].find(({ queueId }) => queueId === pass.queueId);
    const { next, ...step } = await proposeStep(call, scanned, { ...cursor, pass }, range);
    counts.cancelled += step.cancelled;
    counts.running += step.running;
    counts.moving += step.moving;
    pass = { ...pass, ranges: next < range.end ? [{ ...range, from: next }, ...later] : later };
  }
}

function checkIsNotManaged(name: string): void {
  const owner = ownerOfManagedQueue(name);
  if (owner === undefined) return;
  const text = `${name} holds only the dead letters of queue ${owner}: cancel the group in ${owner}, and include its dead letters`;
  throw new KQueueyError("INVALID_ARGUMENT", text);
}

/**
 * Returns the other queues that have a pass, by ascending id. The current store and the earlier ones are authorized at
 * once, so that a caller without the right to them cancels nothing.
 */
function otherStoresOf(
  { catalogue, queue, access }: Call,
  { earlierStores }: ScanCursor,
): readonly CatalogueEntry[] {
  const { current, all } = storesOf(catalogue, queue);
  if (current !== undefined) access?.check(current);
  const earlier = earlierStores.flatMap((id) => catalogue.catalogueEntry(asQueueId(id)) ?? []);
  // A caller can put any id into a cursor, so the error must not name the queue.
  if (earlier.some(({ name }) => access?.allows(name) === false)) {
    const text = `the cursor covers an earlier dead-letter queue of ${queue.name}, on which this access key lacks the right receive: start a new cancellation`;
    throw new KQueueyError("ACCESS_DENIED", text);
  }
  return [...all.flatMap((name) => catalogue.findQueue(name) ?? []), ...earlier]
    .filter(({ queueId, state }) => queueId !== queue.queueId && state === "active")
    .sort((one, other) => one.queueId - other.queueId);
}

function isAfter({ queue }: Call, storeId: number, pass: ScanPass): boolean {
  return pass.queueId === queue.queueId || storeId > pass.queueId;
}

async function openCursor(call: Call): Promise<ScanCursor> {
  const { calls, context, catalogue, queue, access } = call;
  const { groupId, includesRunning, includesDeadLetters, cursor } = call.query;
  const fields = [queue.name, groupId, includesRunning, includesDeadLetters];
  const checksum = contentOfValues(fields, nodeCrc32) >>> 0;
  if (cursor === "") {
    const scanId =
      context.requestId === undefined
        ? calls.host.randomBytes(SCAN_ID_BYTES)
        : digestOf(JSON.stringify([context.requestId, ...fields]), SCAN_ID_BYTES);
    const pass = await openPass(call, queue);
    const earlier = includesDeadLetters
      ? await findEarlierStores(calls, context, catalogue, queue)
      : [];
    for (const { name } of earlier) access?.check(name);
    const earlierStores = earlier.map(({ queueId }) => queueId);
    return { scanId, queueId: queue.queueId, checksum, earlierStores, pass };
  }
  const parsed = parseCursor(cursor, checksum);
  if (parsed.queueId !== queue.queueId) throw deletedError(queue.name);
  return parsed;
}

/** The pass includes empty partitions, because an earlier attempt of the call may have emptied them. */
async function openPass(call: Call, scanned: CatalogueEntry): Promise<ScanPass> {
  const { calls, context, catalogue, queue, access } = call;
  const holders = holdersOf(scanned);
  const found = await readSources(calls.engine, holders, context.signal);
  if (found.size < holders.length) await confirmQueue(call);
  const partitions = holders.flatMap(({ queueId }) => {
    const partition = found.get(queueId);
    if (partition === "unsupported") throw oldLeaderError(scanned.name);
    return partition ?? [];
  });
  const counted = partitions.flatMap(({ counts }) => counts.map(({ source }) => source));
  // Anyone may subscribe the queue and name a store, which must not block the cancellation while it has no letters.
  const isSkipped =
    scanned !== queue &&
    access?.allows(scanned.name) === false &&
    selectSources(call, scanned, counted).length === 0;
  if (isSkipped) return { queueId: scanned.queueId, ranges: [], sources: [] };
  // The counts leave out most messages in the outbox, so the sources that those can have are added.
  const copies = catalogue.subscriptions.ofQueue(queue.name).flatMap(({ id }): RecordedSource[] => [
    { kind: "raw-copy", id },
    { kind: "enveloped-copy", id },
  ]);
  const own = { kind: "queue", id: queue.queueId } as const;
  return {
    queueId: scanned.queueId,
    ranges: partitions.map(({ queueId, nextSequence }) => ({
      queueId,
      from: 1,
      end: nextSequence,
    })),
    sources: selectSources(call, scanned, [NO_SOURCE, own, ...copies, ...counted]),
  };
}

/** Keeps the sources of the named queue's live messages and, if the query includes them, of its dead letters. */
function selectSources(
  { catalogue, queue, query }: Call,
  scanned: CatalogueEntry,
  sources: readonly RecordedSource[],
): readonly RecordedSource[] {
  const distinct = new Map(sources.map((source) => [keyOfSource(source), source]));
  return [...distinct.values()].filter((source) => {
    const owner = ownerOf(catalogue, scanned.name, source);
    if (owner === undefined) return scanned === queue;
    return query.includesDeadLetters && owner !== "deleted" && owner.queueId === queue.queueId;
  });
}

/** A partition that has drained, or a store that has been deleted or replaced, has nothing left to cancel. */
async function proposeStep(
  call: Call,
  scanned: CatalogueEntry | undefined,
  { scanId, pass }: ScanCursor,
  { queueId, from, end }: ScanRange,
): Promise<ScanProgress> {
  const { calls, queue, query } = call;
  const nothing = { next: end, cancelled: 0, running: 0, moving: 0 };
  const holder = scanned && holdersOf(scanned).find((each) => each.queueId === queueId);
  if (scanned === undefined || holder === undefined) return nothing;
  if (scanned !== queue) call.access?.check(scanned.name);
  const { principal, signal } = call.context;
  const context = { principal, signal, requestId: toHex(scanId) };
  const writer = new ByteWriter();
  encodeCancelMatching(writer, {
    requestId: calls.ids.make(context, `cancel step ${queueId} ${from}`, queue.name),
    queueId: holder.queueId,
    action: query.includesRunning ? "cancel-running" : "cancel",
    from,
    end,
    filter: [
      { kind: "group", key: keyOf(query.groupId) },
      { kind: "source", sources: selectSources(call, scanned, pass.sources) },
    ],
  });
  const target = { group: holder.group, queue: scanned.name, command: writer.take() };
  const outcome = await calls.commandUnless("queue-not-found", context, target);
  if (outcome?.kind === "scanned") return outcome;
  if (outcome !== undefined) throw unexpectedResult(outcome.kind);
  await confirmQueue(call);
  return nothing;
}

/** Throws if the named queue has been deleted during the call. */
async function confirmQueue({ calls, context, queue }: Call): Promise<void> {
  if ((await calls.directory.locate(queue.queueId, context.signal)) === undefined)
    throw deletedError(queue.name);
}

function deletedError(name: string): KQueueyError {
  const text = `the queue ${name} in which the cancellation began has been deleted: if it was created again, start a new cancellation`;
  return new KQueueyError("QUEUE_NOT_FOUND", text);
}
