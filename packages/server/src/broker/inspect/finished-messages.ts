/** Reads the history of finished messages from every partition of a queue, and merges it. */
import { KQueueyError } from "@kqueuey/contract";
import {
  type FinishedPage,
  type FinishedQuery,
  messageId,
  POSITIONS_PER_MS,
  readExcerpt,
  sequence,
  queueId as toQueueId,
} from "@kqueuey/queue";
import { type Holder, holdersOf } from "../calls/holders.ts";
import { inspect, type QueueCall, unexpectedResponse } from "../calls/message-finder.ts";
import type { QueueCalls } from "../calls/queue-calls.ts";
import type {
  Explanation,
  HistoryCoverage,
  PeekedMessage,
  PeekedPage,
  PeekQuery,
} from "../inspect-api.ts";
import type { JobDetails } from "../job-types.ts";
import { advanceCursor, parseCursor } from "./history-cursor.ts";

type FinishedRecord = FinishedPage["records"][number];
type Traces = FinishedPage["traces"];

/** A stack trace is stored just before its failure. The times must match, because a redrive resets attempt numbers. */
const TRACE_TO_FAILURE_MS_MAX = 60_000;

/** What a history knows about one message. */
export interface MessagePast extends Pick<Explanation, "record" | "history"> {
  readonly traces: Traces;
}

/** Serves the parts of peek and explain that read a history. */
export class FinishedMessages {
  readonly #calls: QueueCalls;
  readonly #wallMs: () => number;

  constructor(calls: QueueCalls, wallMs: () => number) {
    this.#calls = calls;
    this.#wallMs = wallMs;
  }

  /** Returns one page of records. Throws INVALID_ARGUMENT if the queue keeps no history. */
  peek(call: QueueCall, query: PeekQuery): Promise<PeekedPage> {
    return query.cursor === undefined ? this.#newest(call, query) : this.#follow(call, query);
  }

  /** Returns the records after a cursor, oldest first. */
  async #follow(
    call: QueueCall,
    { cursor, sinceMs, limit, bodyBytes }: PeekQuery,
  ): Promise<PeekedPage> {
    const { context, queue, location } = call;
    const before = cursor ? parseCursor(cursor) : undefined;
    // An outdated location would drop partitions from the cursor, and their records would then be repeated.
    await this.#calls.confirmLocation(context, queue, location);
    const bySince = (sinceMs ?? Number.POSITIVE_INFINITY) * POSITIONS_PER_MS - 1;
    const start = before ? 0 : Math.max(0, Math.min(bySince, Number.MAX_SAFE_INTEGER));
    const reads = holdersOf(location).map(async ({ group, queueId }) => {
      const after = before?.places.get(queueId)?.position ?? start;
      const query = { kind: "follow", queueId, after, limit } as const;
      const response = await inspect(this.#calls, context, { group }, query);
      if (response.kind !== "followed") throw unexpectedResponse(response, queue);
      return { queueId, after, ...response };
    });
    const pages = (await Promise.all(reads)).filter(({ periodMs }) => periodMs > 0);
    if (pages.length === 0) throw noHistory(queue);
    const options = { queueId: location.queueId, limit, nowMs: this.#wallMs() };
    const { records, ...follow } = advanceCursor(before, pages, options);
    const traces = pages.flatMap((page) => page.traces);
    const messages = records.map((record) => this.#toMessage(record, traces, bodyBytes));
    return { messages, nextAfter: undefined, queue, history: this.#coverageOf(pages), follow };
  }

  /** Returns the records before a position, newest first. */
  async #newest(call: QueueCall, { after, limit, bodyBytes }: PeekQuery): Promise<PeekedPage> {
    const { queue, location } = call;
    const query = { before: after, limit, id: undefined };
    const pages = (await this.#isKept(call))
      ? await this.#read(call, holdersOf(location), query)
      : [];
    if (pages.length === 0) throw noHistory(queue);
    const all = newestFirst(pages);
    // A partition with more records may have them anywhere below its last one. Records at the same position stay
    // together, even beyond the limit, because the cursor cannot separate them.
    const ends = pages.map(({ hasMore, records }) =>
      hasMore ? (records.at(-1)?.position ?? 0) : 0,
    );
    const end = Math.max(...ends, all[limit - 1]?.position ?? 0);
    const found = all.filter(({ position }) => position >= end);
    const hasMore = found.length < all.length || pages.some((page) => page.hasMore);
    const traces = pages.flatMap((page) => page.traces);
    return {
      messages: found.map((record) => this.#toMessage(record, traces, bodyBytes)),
      nextAfter: hasMore ? end : undefined,
      queue,
      history: this.#coverageOf(pages),
    };
  }

  /** Returns the newest record of a message that has left the queue, or undefined if the queue keeps no history. */
  async find(call: QueueCall, id: Uint8Array): Promise<MessagePast | undefined> {
    if (!(await this.#isKept(call))) return undefined;
    const pages = await this.#read(call, holdersOf(call.location), { before: 0, limit: 1, id });
    if (pages.length === 0) return undefined;
    const [newest] = newestFirst(pages);
    const traces = pages.flatMap((page) => page.traces);
    const record = newest && this.#toMessage(newest, traces, Number.POSITIVE_INFINITY);
    return { record, traces, history: this.#coverageOf(pages) };
  }

  /** Returns the stack traces that some partitions of a queue have for a message. */
  async findTrace(call: QueueCall, holders: readonly Holder[], id: Uint8Array): Promise<Traces> {
    if (this.#calls.directory.localAttributes(call.location)?.jobs?.historyMs === undefined)
      return [];
    const pages = await this.#read(call, holders, { before: 1, limit: 0, id });
    return pages.flatMap((page) => page.traces);
  }

  async #isKept({ context, queue, location }: QueueCall): Promise<boolean> {
    const { jobs } = await this.#calls.directory.attributesAtLeader(
      queue,
      location,
      context.signal,
    );
    return jobs?.historyMs !== undefined;
  }

  async #read(
    { context, queue }: QueueCall,
    holders: readonly Holder[],
    query: Omit<FinishedQuery, "queueId">,
  ): Promise<readonly FinishedPage[]> {
    const pages = holders.map(async ({ group, queueId }) => {
      const response = await inspect(
        this.#calls,
        context,
        { group },
        { kind: "finished", queueId, ...query },
      );
      if (response.kind !== "finished") throw unexpectedResponse(response, queue);
      return response;
    });
    return (await Promise.all(pages)).filter(({ periodMs }) => periodMs > 0);
  }

  /** A partition that was added later has missed nothing, so the earliest start counts. */
  #coverageOf(pages: readonly FinishedPage[]): HistoryCoverage {
    const startedAtMs = Math.min(...pages.map((page) => page.startedAtMs));
    const gaps = pages.map((page) => Math.max(page.lostUntilMs, this.#wallMs() - page.periodMs));
    return {
      sinceMs: Math.floor(Math.max(startedAtMs, ...gaps)),
      evicted: pages.reduce((sum, { evicted }) => sum + evicted, 0),
    };
  }

  #toMessage(record: FinishedRecord, traces: Traces, bodyBytes: number): PeekedMessage {
    const { originQueue, originSequence, receiveCount, outcome, wallMs, runMs, job } = record;
    const excerpt = readExcerpt(record.excerpt);
    const firstReceivedAtMs = receiveCount === 0 ? undefined : record.firstReceivedMs;
    const waitMs = excerpt ? Math.max(0, (firstReceivedAtMs ?? wallMs) - excerpt.sentAtMs) : 0;
    const own = traces.filter(
      (each) => each.originQueue === originQueue && each.originSequence === originSequence,
    );
    const { bytes: secret } = this.#calls.secret.get();
    const publish = excerpt?.publish;
    const { worker, wasRunning = false, postponements = 0, interruptions = 0 } = record;
    const hasUncountedRuns = postponements + interruptions > 0;
    // Below feature level 10, the record's own worker is the only one that survives a change of leader.
    const attempts = (job?.attempts ?? []).map((attempt, at, all) => {
      const isLast =
        at === all.length - 1 && attempt.number === receiveCount && !attempt.isBeforeRedrive;
      const isOwn = isLast && !hasUncountedRuns && attempt.failedAtMs >= record.firstReceivedMs;
      return isOwn && worker !== "" ? { ...attempt, worker } : attempt;
    });
    const texts = { slot: job?.slot || undefined, progress: job?.progress || undefined };
    return {
      messageId: messageId(secret, originQueue, originSequence),
      sequence: record.sequence,
      state: "finished",
      body: excerpt?.body.slice(0, bodyBytes) ?? new Uint8Array(0),
      bodyLength: excerpt?.bodyLength ?? 0,
      attributes: excerpt?.attributes ?? [],
      omittedAttributes: excerpt?.omittedAttributes,
      traceHeader: undefined,
      sender: "",
      sentAtMs: excerpt?.sentAtMs ?? 0,
      firstReceivedAtMs,
      receiveCount,
      remainingMs: undefined,
      groupId: excerpt?.groupId,
      deduplicationId: excerpt?.deduplicationId,
      publishId: publish && messageId(secret, toQueueId(publish.queue), sequence(publish.sequence)),
      isDeadLetter: false,
      deadLetterSource: undefined,
      isLost: excerpt === undefined,
      lastFailure: record.failure || undefined,
      job: job && withStack({ ...job, ...texts, attempts, expiresInMs: undefined }, own),
      finished: {
        outcome,
        finishedAtMs: wallMs,
        waitMs,
        runMs,
        worker: worker || undefined,
        wasRunning,
        postponements,
        interruptions,
      },
    };
  }
}

/** Adds the newest of a message's stack traces to the attempt that it belongs to. */
export function withStack(job: JobDetails, traces: Traces): JobDetails {
  const [trace] = traces.toSorted((one, other) => other.wallMs - one.wallMs);
  if (trace === undefined) return job;
  const attempt = job.attempts.find(
    ({ number, failedAtMs }) =>
      number === trace.receiveCount &&
      failedAtMs >= trace.wallMs &&
      failedAtMs <= trace.wallMs + TRACE_TO_FAILURE_MS_MAX,
  );
  const attempts = job.attempts.map((each) =>
    each === attempt ? { ...each, stack: trace.stack } : each,
  );
  return { ...job, attempts };
}

function noHistory(queue: string): KQueueyError {
  const text = `queue ${queue} keeps no history of finished messages: turn it on with kqueuey queue set ${queue} --history 24h`;
  return new KQueueyError("INVALID_ARGUMENT", text);
}

function newestFirst(pages: readonly FinishedPage[]): FinishedRecord[] {
  return pages
    .flatMap(({ records }) => records)
    .sort((one, other) => other.position - one.position);
}
