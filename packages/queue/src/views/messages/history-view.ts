/** The read-only view of the histories in one Raft group. A query scans one history at most twice. */

import { ByteReader, type LogIndex, logIndex } from "@kqueuey/base";
import type { EnvelopeOrigin } from "../../format/envelopes/shown-record.ts";
import type { ExcerptTarget } from "../../format/history/history-commands.ts";
import {
  type HistoryRecord,
  type HistoryTrace,
  type IdFilter,
  readRecord,
  readRecordEnvelope,
  readTrace,
  scanItems,
} from "../../format/history/history-record.ts";
import type { QueueId } from "../../format/ids.ts";
import { messageId } from "../../format/messages/message-id.ts";
import { sizeOfClass } from "../../format/messages/size-class.ts";
import type { Core } from "../../state/core.ts";
import type { HistoryChunk } from "../../state/history/history-chunk.ts";
import type { MessageHistory } from "../../state/history/message-history.ts";
import { inverterOf } from "./explain-view.ts";

/** The size of the pending bodies in one page or one round of copying. The last body may exceed it. */
const READ_BYTES_MAX = 4 * 1024 * 1024;
const ROUND_BODIES_MAX = 8_192;

/** The bodies of consecutive records that have no excerpt yet. */
export interface PendingBodies extends ExcerptTarget {
  readonly refs: readonly { readonly entry: LogIndex; readonly offset: number }[];
  /** Decodes the records, and returns the origin of each message that has an envelope. */
  envelopes(): readonly (EnvelopeOrigin | undefined)[];
}

/** Selects the newest `limit` records below the position `before`, or of all positions if that is 0. */
export interface FinishedQuery {
  readonly queueId: QueueId;
  readonly before: number;
  readonly limit: number;
  /** Selects only the message with this 16-byte id. */
  readonly id: Uint8Array | undefined;
}

/** Records of one queue or partition, newest first. `Body` stands for the excerpt of a record. */
export interface FinishedPage<Body = Uint8Array> {
  readonly records: readonly (HistoryRecord & { readonly excerpt: Body })[];
  /** The most recent stack trace of each of those messages, or of the message that the query names. */
  readonly traces: readonly HistoryTrace[];
  readonly hasMore: boolean;
  /** The fields of `MessageHistory`. All are 0 if the queue keeps no history. */
  readonly periodMs: number;
  readonly startedAtMs: number;
  readonly lostUntilMs: number;
  readonly evicted: number;
}

/** Selects the oldest `limit` records above the position `after`. */
export interface FollowQuery {
  readonly queueId: QueueId;
  readonly after: number;
  readonly limit: number;
}

/** Records of one queue or partition, oldest first. */
export interface FollowedPage<Body = Uint8Array> extends FinishedPage<Body> {
  /**
   * The position that the records follow without a gap. It is above `after` exactly if later records are gone, and it
   * never exceeds the position of the last record that was written.
   */
  readonly resumesAfter: number;
}

/** A failed attempt whose worker the history has recorded. */
export interface RecordedFailure {
  readonly messageId: string;
  readonly failedAtMs: number;
  readonly worker: string;
}

type StoredPage = FinishedPage<Uint8Array | PendingBodies>;

/** The histories of one state machine. */
export class HistoryView {
  readonly #core: Core;

  constructor(core: Core) {
    this.#core = core;
  }

  /** Whether any record is waiting for its excerpt. */
  get hasPending(): boolean {
    return this.#core.histories.pending.size > 0;
  }

  /** Whether new excerpts have the key and the attributes of their message. */
  get keepsMetadata(): boolean {
    return this.#core.rules.excerptsHaveMetadata;
  }

  /** Whether the queue keeps history. */
  isKept(queueId: QueueId): boolean {
    return this.#core.queues.get(queueId)?.history !== undefined;
  }

  /** Whether the bodies are still pinned, so that they may be read. */
  isPending({ chunk, first }: ExcerptTarget): boolean {
    return (this.#core.histories.pending.get(chunk)?.copied ?? Number.POSITIVE_INFINITY) <= first;
  }

  /** Returns a bounded number of pending bodies, and whether they are all. */
  pendingBodies(): { readonly batches: readonly PendingBodies[]; readonly isAll: boolean } {
    const batches: PendingBodies[] = [];
    let [bytes, bodies] = [0, 0];
    for (const chunk of this.#core.histories.pending.values()) {
      let end = chunk.copied;
      for (; end < chunk.count && bytes < READ_BYTES_MAX; end++) bytes += bodyBytes(chunk, end);
      batches.push(bodiesOf(chunk, chunk.copied, end));
      bodies += end - chunk.copied;
      if (bytes >= READ_BYTES_MAX || bodies >= ROUND_BODIES_MAX) return { batches, isAll: false };
    }
    return { batches, isAll: true };
  }

  /** Reads the records that have not expired at the cluster time `now`. Returns undefined if there is no such queue. */
  read(query: FinishedQuery, now: number): StoredPage | undefined {
    const queue = this.#core.queues.get(query.queueId);
    if (queue === undefined) return undefined;
    const { history } = queue;
    const coverage = coverageOf(history);
    if (history === undefined) return { records: [], traces: [], hasMore: false, ...coverage };
    const from = history.visibleFrom(now);
    const byId = query.id && filterById(this.#core, query.id);
    const page = readRecords(history, query, from, byId ?? (() => true));
    const traced = byId ?? filterByFailures(page.records);
    return { traces: traced ? readTraces(history, from, traced) : [], ...page, ...coverage };
  }

  /** Returns the attempts that failed at the given wall-clock times. It reads only the chunks of those times. */
  failuresAt(
    queueId: QueueId,
    timesMs: ReadonlySet<number>,
    now: number,
  ): readonly RecordedFailure[] {
    const { secret, queues } = this.#core;
    const history = queues.get(queueId)?.history;
    if (history === undefined || secret === undefined) return [];
    const from = history.visibleFrom(now);
    const times = [...timesMs];
    const failures: RecordedFailure[] = [];
    for (const [index, { traces, texts, lastWallMs }] of history.chunks.entries()) {
      const firstWallMs = history.chunks[index - 1]?.lastWallMs ?? 0;
      if (!times.some((each) => firstWallMs <= each && each <= lastWallMs)) continue;
      const visit = (item: ByteReader): void => {
        const { worker, wallMs, at, originQueue, originSequence } = readTrace(item, texts);
        if (worker === undefined || at < from || !timesMs.has(wallMs)) return;
        failures.push({
          messageId: messageId(secret, originQueue, originSequence),
          failedAtMs: wallMs,
          worker,
        });
      };
      scanItems(traces.view(), () => true, visit);
    }
    return failures;
  }

  /** Like `read`, but in the order in which the records were written. */
  follow(query: FollowQuery, now: number): FollowedPage<Uint8Array | PendingBodies> | undefined {
    const queue = this.#core.queues.get(query.queueId);
    if (queue === undefined) return undefined;
    const { history } = queue;
    const coverage = coverageOf(history);
    if (history === undefined)
      return { records: [], traces: [], hasMore: false, resumesAfter: 0, ...coverage };
    const from = history.visibleFrom(now);
    const page = readRecordsAfter(history, query, from);
    const traced = filterByFailures(page.records);
    return { traces: traced ? readTraces(history, from, traced) : [], ...page, ...coverage };
  }
}

function coverageOf(
  history: MessageHistory | undefined,
): Omit<FinishedPage, "records" | "traces" | "hasMore"> {
  const { periodMs = 0, startedAtMs = 0, lostUntilMs = 0, evicted = 0 } = history ?? {};
  return { periodMs, startedAtMs, lostUntilMs, evicted };
}

function filterById(core: Core, id: Uint8Array): IdFilter {
  const sequenceNear = inverterOf(core, id);
  return (origin, sequence) => sequenceNear(origin, sequence) === sequence;
}

function filterByFailures(records: readonly HistoryRecord[]): IdFilter | undefined {
  const failed = records.filter(({ job }) => (job?.attempts.length ?? 0) > 0);
  const sequences = new Set<number>(failed.map((record) => record.originSequence));
  if (failed.length === 0) return undefined;
  return (origin, sequence) =>
    sequences.has(sequence) &&
    failed.some((each) => each.originQueue === origin && each.originSequence === sequence);
}

function readRecords(
  history: MessageHistory,
  query: FinishedQuery,
  from: number,
  filter: IdFilter,
): Pick<StoredPage, "records" | "hasMore"> {
  const before = query.before || Number.POSITIVE_INFINITY;
  const records: StoredPage["records"][number][] = [];
  let bytes = 0;
  for (const chunk of history.chunks.toReversed()) {
    if (chunk.afterPosition >= before || chunk.lastAt < from) continue;
    const found: [HistoryRecord, number][] = [];
    scanItems(chunk.records.view(), filter, (item, index) => {
      const record = readRecord(item, chunk.texts);
      if (record.position < before && record.at >= from) found.push([record, index]);
    });
    for (const [record, index] of found.reverse()) {
      if (records.length >= query.limit || bytes >= READ_BYTES_MAX)
        return { records, hasMore: true };
      bytes += bodyBytes(chunk, index);
      records.push({ excerpt: excerptOf(chunk, index), ...record });
    }
  }
  return { records, hasMore: false };
}

function readRecordsAfter(
  { chunks, lastPosition }: MessageHistory,
  { after, limit }: FollowQuery,
  from: number,
): Pick<StoredPage, "records" | "hasMore"> & Pick<FollowedPage, "resumesAfter"> {
  const lastDropped = chunks[0]?.afterPosition ?? lastPosition;
  let resumesAfter = Math.max(Math.min(after, lastPosition), lastDropped);
  const records: StoredPage["records"][number][] = [];
  let bytes = 0;
  let hasMore = false;
  for (const [at, chunk] of chunks.entries()) {
    const end = chunks[at + 1]?.afterPosition ?? lastPosition;
    if (chunk.lastAt < from) resumesAfter = Math.max(resumesAfter, end);
    if (hasMore || end <= resumesAfter) continue;
    const visit = (item: ByteReader, index: number): void => {
      const record = readRecord(item, chunk.texts);
      if (record.position <= resumesAfter) return;
      if (record.at < from) resumesAfter = record.position;
      else if (records.length >= limit || bytes >= READ_BYTES_MAX) hasMore = true;
      else {
        bytes += bodyBytes(chunk, index);
        records.push({ excerpt: excerptOf(chunk, index), ...record });
      }
    };
    scanItems(chunk.records.view(), () => !hasMore, visit);
  }
  return { records, hasMore, resumesAfter };
}

function readTraces(history: MessageHistory, from: number, filter: IdFilter): HistoryTrace[] {
  const newest = new Map<string, HistoryTrace>();
  const isWanted: IdFilter = (origin, sequence) =>
    filter(origin, sequence) && !newest.has(`${origin} ${sequence}`);
  for (const { traces, texts } of history.chunks.toReversed()) {
    const found: HistoryTrace[] = [];
    scanItems(traces.view(), isWanted, (item) => void found.push(readTrace(item, texts)));
    for (const trace of found)
      if (trace.worker === undefined)
        newest.set(`${trace.originQueue} ${trace.originSequence}`, trace);
  }
  return [...newest.values()].filter(({ at }) => at >= from);
}

function excerptOf(chunk: HistoryChunk, index: number): Uint8Array | PendingBodies {
  if (index >= chunk.copied) return bodiesOf(chunk, index, index + 1);
  const reader = new ByteReader(chunk.excerpts.view());
  for (let at = 0; at < index; at++) reader.skip(reader.u16());
  return reader.raw(reader.u16()).slice();
}

/** Returns the size of a record's body if it is pending, and otherwise 0. */
function bodyBytes({ places, copied }: HistoryChunk, index: number): number {
  return index < copied ? 0 : sizeOfClass((places[index - copied] ?? 0) & 0xff);
}

function bodiesOf(chunk: HistoryChunk, first: number, end: number): PendingBodies {
  const { queueId, entries, places, copied } = chunk;
  const refs = entries.slice(first - copied, end - copied).map((entry, at) => ({
    entry: logIndex(entry),
    offset: (places[first - copied + at] ?? 0) >>> 8,
  }));
  return {
    queueId,
    chunk: chunk.number,
    first,
    refs,
    envelopes: () => envelopesOf(chunk, first, end),
  };
}

function envelopesOf(
  chunk: HistoryChunk,
  first: number,
  end: number,
): (EnvelopeOrigin | undefined)[] {
  const envelopes: (EnvelopeOrigin | undefined)[] = [];
  const visit = (item: ByteReader, index: number): void => {
    if (index < first || index >= end) item.skip(item.remaining);
    else envelopes.push(readRecordEnvelope(item, chunk.texts));
  };
  scanItems(chunk.records.view(), () => true, visit);
  return envelopes;
}
