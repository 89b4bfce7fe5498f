/**
 * Performs the reads of a search. The description of a queue starts the scans of its messages and its history, and each
 * further step peeks at one page. Where one page is not all, an id or a key is also looked up in the queue's index.
 */
import { isFifoQueueName, isTextId, ownerOfManagedQueue } from "@kqueuey/contract";
import { messageId, messageIdBytes } from "@kqueuey/queue";
import type { Broker, CallContext } from "../broker.ts";
import type { QueueCalls } from "../calls/queue-calls.ts";
import type { FindQuery } from "../find-api.ts";
import type { PeekedMessage } from "../inspect-api.ts";
import { findRemembered } from "../message-changes/key-lookup.ts";
import { SEARCHED_BODY_BYTES } from "./message-matcher.ts";
import { newScan, type Scan } from "./search-cursor.ts";
import { RETURNED_BODY_BYTES, type SearchResults } from "./search-results.ts";

const PAGE_SIZE = 100;
/** Work is counted in units of one small message. These are the costs of a step, of a lookup and of large bodies. */
const STEP_WORK = 10;
const LOOKUP_WORK = 100;
const BYTES_PER_WORK = 4_096;
/** A history that started this soon after its queue was created is as old as the queue. */
const CREATION_MS = 1_000;

/** The collaborators of {@link SearchScanner}. */
interface SearchScannerDeps {
  readonly calls: QueueCalls;
  readonly broker: Pick<Broker, "describeQueue" | "peekMessages" | "explainMessage">;
  readonly results: SearchResults;
  readonly mayRead: (queue: string) => boolean;
}

/** The scans that follow a step, and the work that the step has caused. */
export interface ScanStep {
  readonly next: readonly Scan[];
  readonly work: number;
}

/** The reader of one call. */
export class SearchScanner {
  readonly #query: FindQuery;
  readonly #deps: SearchScannerDeps;
  /** The named queues, and those of their dead-letter queues that have a scan. */
  readonly #included: Set<string>;

  constructor(query: FindQuery, deps: SearchScannerDeps) {
    this.#query = query;
    this.#deps = deps;
    this.#included = new Set(query.queues);
  }

  /** Performs the next read of a scan, and adds what it finds to the results. */
  step(context: CallContext, scan: Scan): Promise<ScanStep> {
    return scan.part === "description"
      ? this.#start(context, scan.queue)
      : this.#readPage(context, scan);
  }

  async #start(context: CallContext, queue: string): Promise<ScanStep> {
    const { broker, results } = this.#deps;
    const { attributes, inTransit, topics, createdAtMs } = await broker.describeQueue(
      context,
      queue,
    );
    const isManaged = ownerOfManagedQueue(queue) !== undefined;
    if (!isManaged) results.queuesSearched += 1;
    if (inTransit !== undefined || (topics?.waiting.count ?? 0) > 0)
      results.addGap("in_transit", queue);
    // The parts are read in the order in which a message passes through them.
    let next = [newScan(queue, "messages")];
    if ((attributes.jobs?.historyMs ?? 0) > 0) {
      const newest = { state: "finished", after: 0, limit: 1, bodyBytes: 0 } as const;
      const { history, messages } = await broker.peekMessages(context, queue, newest);
      const { sinceMs = 0, evicted = 0 } = history ?? {};
      const isShort = evicted > 0 || sinceMs > createdAtMs + CREATION_MS;
      if (isShort && sinceMs > (this.#query.sinceMs ?? 0)) results.addShortHistory(queue, sinceMs);
      const recordedMs = messages[0]?.finished?.finishedAtMs ?? 1;
      next = [newScan(queue, "messages", recordedMs), newScan(queue, "history")];
    } else if (!isManaged) results.addGap("no_history", queue);
    const target = attributes.deadLetter?.queue;
    if (target !== undefined && this.#query.queues.includes(queue) && !this.#included.has(target)) {
      this.#included.add(target);
      next.push(newScan(target, "description"));
    }
    return { next, work: 2 * STEP_WORK };
  }

  async #readPage(context: CallContext, scan: Scan): Promise<ScanStep> {
    const { broker, calls, results, mayRead } = this.#deps;
    const { by, text } = this.#query;
    const { queue, after, recordedMs } = scan;
    const sinceMs = Math.max(this.#query.sinceMs ?? 0, recordedMs + 1);
    const isHistory = scan.part === "history";
    const page = {
      state: isHistory ? "finished" : "all",
      after,
      limit: PAGE_SIZE,
      bodyBytes: by === undefined ? SEARCHED_BODY_BYTES : RETURNED_BODY_BYTES,
      groupId: by === "group" && !isHistory ? text : "",
    } as const;
    const { messages, nextAfter } = await broker.peekMessages(context, queue, page, mayRead);
    // A history is read from its newest record.
    const isBeforeRange = (messages.at(-1)?.finished?.finishedAtMs ?? sinceMs) < sinceMs;
    const hasMore = nextAfter !== undefined && !isBeforeRange;
    const id =
      hasMore && after === 0 && !(isHistory && recordedMs > 0)
        ? await this.#soughtId(context, queue)
        : undefined;
    const indexed = id === undefined ? undefined : await this.#lookUp(context, scan, id);
    if (indexed !== undefined) await results.examine(queue, indexed);
    const reported = indexed === undefined ? scan.reported : identityOf(indexed);
    const { decodedBytes } = results;
    let pageWork = 0;
    for (const message of messages) {
      const isNew = message.finished === undefined || message.finished.finishedAtMs > recordedMs;
      if (isNew && (reported === "" || identityOf(message) !== reported))
        await results.examine(queue, message);
      pageWork += 1 + (isHistory ? 0 : storedBytes(message) / BYTES_PER_WORK);
    }
    const decodingWork = (results.decodedBytes - decodedBytes) / BYTES_PER_WORK;
    // Each partition has read a page, of which the peek has kept the first messages.
    const pages = calls.directory.findLocal(queue)?.partitions?.length ?? 1;
    const laterRecords =
      !isHistory && after > 0 && recordedMs > 0 ? [newScan(queue, "history", recordedMs)] : [];
    return {
      next: hasMore ? [{ ...scan, after: nextAfter, reported }] : laterRecords,
      work:
        (hasMore ? pages : 1) * pageWork +
        decodingWork +
        pages * (id === undefined ? STEP_WORK : LOOKUP_WORK),
    };
  }

  /** Returns the id of the message whose key is the text, or else the text if it is an id. */
  async #soughtId(context: CallContext, queue: string): Promise<string | undefined> {
    const { calls } = this.#deps;
    const { by, text } = this.#query;
    if ((by ?? "key") === "key" && isTextId(text) && !isFifoQueueName(queue)) {
      const keyed = await calls.onQueue(context, queue, (location) =>
        findRemembered(calls, { context, queue, location }, text),
      );
      if (keyed !== undefined)
        return messageId(calls.secret.get().bytes, keyed.queueId, keyed.sequence);
    }
    return (by ?? "id") === "id" && messageIdBytes(text) !== undefined
      ? text.toLowerCase()
      : undefined;
  }

  async #lookUp(
    context: CallContext,
    { queue, part }: Scan,
    id: string,
  ): Promise<PeekedMessage | undefined> {
    const { broker, mayRead } = this.#deps;
    const { sequence, record } = await broker.explainMessage(context, queue, id);
    if (part === "history") return record;
    if (sequence === undefined) return undefined;
    const query = {
      state: "all",
      after: sequence - 1,
      limit: 1,
      bodyBytes: RETURNED_BODY_BYTES,
    } as const;
    const { messages } = await broker.peekMessages(context, queue, query, mayRead);
    return messages.find((message) => message.messageId === id);
  }
}

/** A message that was redriven has several history records, which differ in their sequence numbers. */
function identityOf(message: PeekedMessage): string {
  return `${message.messageId}/${message.sequence}`;
}

function storedBytes({ attributes, bodyLength }: PeekedMessage): number {
  return attributes.reduce((sum, { value }) => sum + value.length, bodyLength);
}
