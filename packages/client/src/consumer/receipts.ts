/**
 * Sends the operations on one queue's received messages: tombstones (acknowledgements), lease extensions and releases.
 * Single operations and short lists are combined into shared batches, without a promise per operation. Long lists get
 * their own batches.
 *
 * A batch has the receipts of only one Raft group. It can therefore go directly to that group's leader, and a partition
 * that is unavailable does not hold back the receipts of the others.
 */

import { create, toBinary } from "@bufbuild/protobuf";
import {
  decodeReceiptResponse,
  ExtendRequestSchema,
  encodeTombstoneRequest,
  groupOfReceipt,
  type HotIndexedReceiptResult,
  KQueueyError,
  METHOD,
  RELAXED_LIMITS,
  ReleaseRequestSchema,
  type WireWriter,
} from "@kqueuey/contract";
import type { CallOptions, ReceiptOutcome, ReleaseOptions } from "../api/types.ts";
import { Batcher, type BatcherConfig } from "../async/batcher.ts";
import { noop } from "../async/noop.ts";
import { type Requirement, requires } from "../compatibility/requirements.ts";
import type { RequestIds } from "../rpc/request-ids.ts";
import type { Call, RpcClient } from "../rpc/rpc-client.ts";
import { timeLeft, withDeadline } from "../rpc/with-deadline.ts";
import { type PackedMessage, receiptRunsOf } from "./packed-message.ts";

/** Refers to a delivery by its receipt handle or, more cheaply, by its row in a packed response. */
export type ReceiptRef = string | PackedMessage;

/**
 * An operation on a delivery. `releaseUnprocessed` releases a message that no handler started, and undoes its receive
 * count. `hold` is a release that also suspends the message's group. It has its own batches, so that a node that
 * refuses holds does not fail other releases. So does `postpone`, a release that does not count as an attempt.
 */
export type ReceiptAction =
  | "tombstone"
  | "extend"
  | "release"
  | "releaseUnprocessed"
  | "hold"
  | "postpone";

/** Returns the action of a release with the given options. */
export function releaseAction({
  holdGroupMs = 0,
  postpone,
}: Pick<ReleaseOptions, "holdGroupMs" | "postpone">): ReceiptAction {
  if (postpone === true) return "postpone";
  return holdGroupMs > 0 ? "hold" : "release";
}

/** A delivery and the arguments of the operation on it. */
export interface ReceiptOperation {
  readonly receipt: ReceiptRef;
  /** The new lease length for an extension, or the delay for a release, in milliseconds. Other actions ignore it. */
  readonly ms: number;
  /** For a release: why processing failed. The next consumer reads it as `lastError`. */
  readonly failure?: string | undefined;
  /** For a release: the stack frames of the failure. */
  readonly stack?: string | undefined;
  /** For a release: the failure is permanent, so the message is dead-lettered. */
  readonly isFinal?: true | undefined;
  /** For a release: the queue's retry policy, if it has one, replaces `ms`. */
  readonly usesRetryPolicy?: boolean | undefined;
  /** For a hold: how long the message's group is suspended. */
  readonly holdGroupMs?: number | undefined;
  /** For an extension: the handler's latest progress. */
  readonly progress?: string | undefined;
  /** For an extension: only checks the lease, so `ms` does not apply. */
  readonly keepsDeadline?: true | undefined;
}

/** The arguments of an operation, without its delivery. */
export type OperationArguments = Omit<ReceiptOperation, "receipt" | "keepsDeadline">;

/** An operation with callbacks, one of which is called once with its result. */
export interface ReceiptEntry extends ReceiptOperation {
  /** `sentMs` is the monotonic time of the first attempt. The node cannot have acted before it. */
  settle(outcome: ReceiptOutcome, sentMs: number): void;
  /** If present, this is called instead of `settle` when the whole batch fails. */
  fail?(error: KQueueyError): void;
}

/** An entry that a caller is awaiting. */
export interface AwaitedEntry extends ReceiptEntry {
  /** The caller's deadline in monotonic milliseconds. It is set when the entry is added. */
  endsMs: number;
}

interface BatchResponse {
  readonly exceptions: readonly HotIndexedReceiptResult[];
  readonly sentMs: number;
}

const EFFECTIVE: ReceiptOutcome = { outcome: "effective" };
/** The actions that a node of an earlier release may not support. */
const REQUIREMENTS: Partial<Record<ReceiptAction, Requirement>> = {
  hold: requires("jobControl", "holdGroupMs"),
  postpone: requires("postpone"),
};
const BATCH_MAX = RELAXED_LIMITS.batchEntries.max;
/** The maximum number of batches in flight per batcher. */
const IN_FLIGHT_MAX = 4;
/** As with sends, an entry that arrives while a batch is in flight joins the next batch. */
const LINGER_MS = 20;
/** Lists up to this length share batches with other entries. Longer lists justify their own calls. */
const SHORT_LIST_MAX = 64;
/** A safety limit only. Pending receipts are normally bounded by the number of messages that the client holds. */
const PENDING_BYTES_MAX = 67_108_864;
/** The approximate size of one receipt in a request. */
const RECEIPT_BYTES = 55;
/** How long `idle` waits after a worker has already used up its stop timeout. */
const LIMITED_DRAIN_MS = 1_000;
const BATCHES: BatcherConfig = {
  maxEntries: BATCH_MAX,
  maxBytes: Number.POSITIVE_INFINITY,
  lingerMs: LINGER_MS,
  maxInFlight: IN_FLIGHT_MAX,
  maxPendingBytes: PENDING_BYTES_MAX,
};
/** The maximum number of Raft groups with batchers of their own. Further groups share those of group 0. */
const GROUPS_MAX = 256;

/** The batchers for the receipts of one Raft group. */
interface GroupBatchers {
  /** The batchers for entries that no caller awaits. */
  readonly unawaited: { readonly [A in ReceiptAction]: Batcher<ReceiptEntry> };
  /**
   * The batchers for awaited entries, created on demand. Entries with a longer timeout than the default get separate
   * batchers. During an outage such entries keep retrying, and in a shared batcher they would hold back other entries
   * beyond their timeouts.
   */
  readonly awaited: Map<string, Batcher<AwaitedEntry>>;
}

/** Batches the receipt operations of one queue. */
export class Receipts {
  readonly #queue: string;
  readonly #rpc: RpcClient;
  readonly #ids: RequestIds;
  readonly #deferMs: number;
  readonly #groups = new Map<number, GroupBatchers>();
  /** The number of `limitDrain` calls whose entries are still pending. */
  #drainLimits = 0;

  /** `deferMs` is how long a tombstone that no caller awaits may be deferred to share a batch. */
  constructor(queue: string, rpc: RpcClient, ids: RequestIds, deferMs = 0) {
    this.#queue = queue;
    this.#rpc = rpc;
    this.#ids = ids;
    this.#deferMs = deferMs;
  }

  /** Adds `entry` to the next batch for its action. A deferrable entry may wait for others to join it. */
  add(action: ReceiptAction, entry: ReceiptEntry, isDeferrable = false): void {
    const batcher = this.#batchersOf(entry).unawaited[action];
    if (!batcher.add(entry, RECEIPT_BYTES, isDeferrable)) this.#rejectEntry(entry);
  }

  /** Like `add`, for a caller that awaits the result for up to `timeoutMs`. */
  addAwaited(
    action: ReceiptAction,
    entry: AwaitedEntry,
    timeoutMs: number = this.#rpc.timeoutMs,
  ): void {
    entry.endsMs = this.#rpc.timers.nowMs() + timeoutMs;
    const isLonger = timeoutMs > this.#rpc.timeoutMs;
    const batcher = this.#awaitedBatcher(this.#batchersOf(entry), action, isLonger);
    if (!batcher.add(entry, RECEIPT_BYTES)) this.#rejectEntry(entry);
  }

  #batchersOf(operation: ReceiptOperation): GroupBatchers {
    const group = groupOf(operation.receipt);
    return this.#groups.get(group) ?? this.#addGroup(this.#groups.size < GROUPS_MAX ? group : 0);
  }

  #addGroup(group: number): GroupBatchers {
    const batcher = (action: ReceiptAction) => {
      const deferMs = action === "tombstone" ? this.#deferMs : 0;
      return new Batcher<ReceiptEntry>(this.#rpc.timers, { deferMs, ...BATCHES }, (entries, done) =>
        this.#runBatch(action, entries, { options: {}, done }),
      );
    };
    const batchers = this.#groups.get(group) ?? {
      unawaited: {
        tombstone: batcher("tombstone"),
        extend: batcher("extend"),
        release: batcher("release"),
        releaseUnprocessed: batcher("releaseUnprocessed"),
        hold: batcher("hold"),
        postpone: batcher("postpone"),
      },
      awaited: new Map(),
    };
    this.#groups.set(group, batchers);
    return batchers;
  }

  #awaitedBatcher(
    { awaited }: GroupBatchers,
    action: ReceiptAction,
    isLonger: boolean,
  ): Batcher<AwaitedEntry> {
    const name = isLonger ? `${action} longer` : action;
    let batcher = awaited.get(name);
    if (batcher === undefined) {
      const { timers } = this.#rpc;
      batcher = new Batcher<AwaitedEntry>(timers, BATCHES, (entries, done) => {
        const options = { timeoutMs: timeLeft(entries, timers.nowMs()) };
        this.#runBatch(action, entries, { options, done });
      });
      awaited.set(name, batcher);
    }
    return batcher;
  }

  #rejectEntry(entry: ReceiptEntry): void {
    const message =
      "too many acknowledgements, extensions or releases are pending in this client; await some";
    failEntry(entry, new KQueueyError("THROTTLED", message), this.#rpc.timers.nowMs());
  }

  /** Sends deferred tombstones now. */
  flush(): void {
    for (const { unawaited } of this.#groups.values()) unawaited.tombstone.flush();
  }

  /** Applies the action to all receipts and returns their outcomes in order. Rejects if a whole batch fails. */
  async all(
    action: ReceiptAction,
    receipts: readonly ReceiptRef[],
    args: OperationArguments,
    options: CallOptions,
  ): Promise<ReceiptOutcome[]> {
    const isShort = receipts.length > 0 && receipts.length <= SHORT_LIST_MAX;
    if (isShort && options.signal === undefined && options.timeoutMs === undefined) {
      return this.#allInSharedBatches(action, receipts, args);
    }
    const outcomes: ReceiptOutcome[] = receipts.map(() => EFFECTIVE);
    const calls = divide(receipts).map(async ({ receipts: some, positions }) => {
      const call = this.#call(action, some, () => some.map((receipt) => ({ receipt, ...args })));
      const { exceptions } = await this.#rpc.call(call, options);
      for (const result of exceptions) {
        const position = positions === undefined ? result.index : positions[result.index];
        if (position !== undefined) outcomes[position] = toOutcome(result);
      }
    });
    await allSettledOrThrow(calls);
    return outcomes;
  }

  /** Like `all`, but shares batches with other callers. */
  #allInSharedBatches(
    action: ReceiptAction,
    receipts: readonly ReceiptRef[],
    args: OperationArguments,
  ): Promise<ReceiptOutcome[]> {
    return new Promise((resolve, reject) => {
      const outcomes: ReceiptOutcome[] = receipts.map(() => EFFECTIVE);
      let pending = receipts.length;
      let failed: KQueueyError | undefined;
      const end = (): void => {
        pending -= 1;
        if (pending > 0) return;
        if (failed === undefined) resolve(outcomes);
        else reject(failed);
      };
      receipts.forEach((receipt, at) => {
        const settle = (outcome: ReceiptOutcome): void => {
          outcomes[at] = outcome;
          end();
        };
        const fail = (error: KQueueyError): void => {
          failed ??= error;
          end();
        };
        this.addAwaited(action, { settle, fail, endsMs: 0, receipt, ...args });
      });
    });
  }

  /**
   * Flushes, and resolves when no entry is waiting or in flight. It waits at most twice the default timeout, which is
   * enough for an entry with that timeout to be queued and then sent.
   */
  async idle(): Promise<void> {
    const timeoutMs = this.#drainLimits > 0 ? LIMITED_DRAIN_MS : 2 * this.#rpc.timeoutMs;
    const whenIdle = (resolve: () => void): void => void this.#whenIdle().then(resolve);
    await withDeadline<void>(this.#rpc.timers, { timeoutMs }, whenIdle).catch(noop);
  }

  /**
   * Makes `idle` wait only briefly until the entries that are pending now have completed. A worker calls this when its
   * stop timeout has elapsed, so that closing the client does not wait for the same entries again.
   */
  limitDrain(): void {
    this.#drainLimits += 1;
    void this.#whenIdle().then(() => {
      this.#drainLimits -= 1;
    });
  }

  /** Lease renewals are not awaited, because they are of no use to a client that is closing. */
  #whenIdle(): Promise<unknown> {
    const batchers = [...this.#groups.values()].flatMap(({ unawaited, awaited }) => {
      const { tombstone, release, releaseUnprocessed, hold, postpone } = unawaited;
      return [tombstone, release, releaseUnprocessed, hold, postpone, ...awaited.values()];
    });
    return Promise.all(batchers.map((batcher) => batcher.idle()));
  }

  #runBatch(
    action: ReceiptAction,
    entries: readonly ReceiptEntry[],
    { options, done }: { readonly options: CallOptions; readonly done: () => void },
  ): void {
    const receipts = entries.map(({ receipt }) => receipt);
    const call = this.#call(action, receipts, () => entries);
    this.#rpc.call(call, options).then(
      ({ exceptions, sentMs }) => {
        done();
        const byIndex = new Map(exceptions.map((result) => [result.index, result]));
        entries.forEach((entry, index) => {
          const exception = byIndex.get(index);
          entry.settle(exception === undefined ? EFFECTIVE : toOutcome(exception), sentMs);
        });
      },
      (thrown: unknown) => {
        done();
        const error = KQueueyError.from(thrown);
        const nowMs = this.#rpc.timers.nowMs();
        for (const entry of entries) failEntry(entry, error, nowMs);
      },
    );
  }

  /** A tombstone has no arguments, so it needs no object per receipt and never calls `operations`. */
  #call(
    action: ReceiptAction,
    receipts: readonly ReceiptRef[],
    operations: () => readonly ReceiptOperation[],
  ): Call<BatchResponse> {
    const head = { queue: this.#queue, omitSuccesses: true, requestId: this.#ids.next() };
    return {
      method: METHOD[action === "tombstone" || action === "extend" ? action : "release"],
      queue: this.#queue,
      partitionKey: receipts[0] === undefined ? 0 : groupOf(receipts[0]),
      mutates: true,
      isLongPoll: false,
      requirement: REQUIREMENTS[action],
      write: (writer) => {
        if (action === "tombstone") writeTombstones(writer, head, receipts);
        else writeRequest(writer, action, head, operations());
      },
      read: (bytes, start, timing) => ({
        exceptions: decodeReceiptResponse(bytes, start),
        sentMs: timing.firstSentMs,
      }),
    };
  }
}

/** The receipts of one call. */
interface Share {
  readonly receipts: readonly ReceiptRef[];
  /** Their positions in the caller's list. Absent if the call has the whole list. */
  readonly positions?: readonly number[];
}

/** Divides a list into calls, each with the receipts of one Raft group. */
function divide(receipts: readonly ReceiptRef[]): readonly Share[] {
  if (isFromOneResponse(receipts) && receipts.length <= BATCH_MAX) return [{ receipts }];
  const shares: Share[] = [];
  const open = new Map<number, { receipts: ReceiptRef[]; positions: number[] }>();
  receipts.forEach((receipt, position) => {
    const group = groupOf(receipt);
    let share = open.get(group);
    if (share === undefined || share.positions.length === BATCH_MAX) {
      share = { receipts: [], positions: [] };
      open.set(group, share);
      shares.push(share);
    }
    share.receipts.push(receipt);
    share.positions.push(position);
  });
  return shares;
}

function isFromOneResponse(receipts: readonly ReceiptRef[]): boolean {
  const [first] = receipts;
  if (typeof first !== "object") return false;
  for (const each of receipts)
    if (typeof each !== "object" || each.packed !== first.packed) return false;
  return true;
}

function groupOf(receipt: ReceiptRef): number {
  return groupOfReceipt(typeof receipt === "string" ? receipt : receipt.packed.receipts.head);
}

interface RequestHead {
  readonly queue: string;
  readonly omitSuccesses: boolean;
  readonly requestId: string;
}

function writeTombstones(
  writer: WireWriter,
  head: RequestHead,
  receipts: readonly ReceiptRef[],
): void {
  const runs = receiptRunsOf(receipts);
  const receiptHandles = runs === undefined ? receipts.map(handleOf) : [];
  encodeTombstoneRequest(writer, { receiptHandles, runs: runs ?? [], ...head });
}

function writeRequest(
  writer: WireWriter,
  action: Exclude<ReceiptAction, "tombstone">,
  head: RequestHead,
  entries: readonly ReceiptOperation[],
): void {
  switch (action) {
    // The API accepts fractions of a millisecond, but the generated codecs accept only integers.
    case "extend": {
      const request = create(ExtendRequestSchema, {
        ...head,
        entries: entries.map(({ receipt, ms, progress, keepsDeadline }) => ({
          receiptHandle: handleOf(receipt),
          progress,
          ...(keepsDeadline ? { keepDeadline: true } : { visibilityTimeoutMs: Math.trunc(ms) }),
        })),
      });
      writer.raw(toBinary(ExtendRequestSchema, request));
      return;
    }
    case "release":
    case "hold":
    case "postpone":
    case "releaseUnprocessed": {
      const request = create(ReleaseRequestSchema, {
        ...head,
        notBegun: action === "releaseUnprocessed",
        entries: entries.map(
          ({
            receipt,
            ms,
            failure = "",
            stack = "",
            isFinal = false,
            usesRetryPolicy = false,
            holdGroupMs = 0,
          }) => ({
            receiptHandle: handleOf(receipt),
            delayMs: Math.trunc(ms),
            failure,
            final: isFinal,
            stack,
            postpone: action === "postpone",
            useRetryPolicy: usesRetryPolicy,
            holdGroupMs: Math.ceil(holdGroupMs),
          }),
        ),
      });
      writer.raw(toBinary(ReleaseRequestSchema, request));
      return;
    }
  }
}

function failEntry(entry: ReceiptEntry, error: KQueueyError, nowMs: number): void {
  if (entry.fail === undefined) entry.settle({ outcome: "error", error }, nowMs);
  else entry.fail(error);
}

function handleOf(receipt: ReceiptRef): string {
  return typeof receipt === "string" ? receipt : receipt.receiptHandle;
}

function toOutcome(result: HotIndexedReceiptResult): ReceiptOutcome {
  if (!result.ok) return { outcome: "error", error: result.error };
  if (!result.effective) return { outcome: result.reason };
  return result.isCancelled ? { outcome: "effective", isCancelled: true } : EFFECTIVE;
}

/** Waits for all promises and then throws the first error, so that nothing is still running when the caller resumes. */
export async function allSettledOrThrow(promises: readonly Promise<void>[]): Promise<void> {
  for (const settled of await Promise.allSettled(promises)) {
    if (settled.status === "rejected") throw settled.reason;
  }
}
