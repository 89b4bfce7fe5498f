/**
 * Sends the operations on one queue's received messages: tombstones (acknowledgements), lease extensions and releases.
 * Single operations and short lists are combined into shared batches, without a promise per operation. Long lists get
 * their own batches.
 *
 * A batch has the receipts of only one Raft group. It can therefore go directly to that group's leader, and a partition
 * that is unavailable does not hold back the receipts of the others.
 */

import { CLIENT_CAPS, KQueueyError } from "@kqueuey/contract";
import type { CallOptions, ReceiptOutcome } from "../api/types.ts";
import { allSettledOrThrow } from "../async/all-settled.ts";
import { Batcher, type BatcherConfig, type Deferral } from "../async/batcher.ts";
import { noop } from "../async/noop.ts";
import { RoundTripMeter } from "../async/round-trip-meter.ts";
import { CompletionBatcher } from "../follow-ups/completion-batcher.ts";
import { hasActiveHolder, type LeaseHolder } from "../rpc/call.ts";
import type { RequestIds } from "../rpc/request-ids.ts";
import type { RpcClient } from "../rpc/rpc-client.ts";
import { timeLeft, withDeadline } from "../rpc/with-deadline.ts";
import type { RequestHead } from "./receipt-call.ts";
import { EFFECTIVE, receiptCall, toOutcome } from "./receipt-call.ts";
import { BATCH_MAX, divide, groupOf } from "./receipt-groups.ts";
import type {
  OperationArguments,
  ReceiptAction,
  ReceiptOperation,
  ReceiptRef,
} from "./receipt-operation.ts";

/** An operation with callbacks, one of which is called once with its result. */
export interface ReceiptEntry extends ReceiptOperation {
  /** If set, the entry has no timeout until this worker has ended. */
  readonly holder?: LeaseHolder | undefined;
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

/** The batchers for the receipts of one Raft group. */
interface GroupBatchers {
  /** The batchers for entries that no caller awaits with a deadline. */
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
  /** Whether the queue is near a limit. No entry is deferred then, because the next messages may be waiting for it. */
  isLimited = false;
  /** Sends the acknowledgements that have a result or follow-up messages. */
  readonly completions: CompletionBatcher;
  /** Measures the batched calls and the completions, for the prefetch of the queue's workers. */
  readonly roundTrip: RoundTripMeter;
  readonly #queue: string;
  readonly #rpc: RpcClient;
  readonly #ids: RequestIds;
  readonly #deferMs: number;
  readonly #reporter: RequestHead["reporter"];
  readonly #groups = new Map<number, GroupBatchers>();
  /** The number of `limitDrain` calls whose entries are still pending. */
  #drainLimits = 0;
  #isFlushScheduled = false;

  /** `deferMs` is how long a tombstone that no caller awaits may be deferred briefly, to share a batch. */
  constructor(
    queue: string,
    rpc: RpcClient,
    ids: RequestIds,
    { deferMs, reporter }: Pick<RequestHead, "reporter"> & { readonly deferMs: number },
  ) {
    this.roundTrip = new RoundTripMeter(rpc.timers);
    this.completions = new CompletionBatcher(queue, rpc, ids, this.roundTrip);
    this.#queue = queue;
    this.#rpc = rpc;
    this.#ids = ids;
    this.#deferMs = deferMs;
    this.#reporter = reporter;
  }

  /** Adds `entry` to the next batch for its action. A deferrable entry may wait for others to join it. */
  add(action: ReceiptAction, entry: ReceiptEntry, deferral: Deferral = "none"): void {
    const batcher = this.#batchersOf(entry).unawaited[action];
    if (!batcher.add(entry, RECEIPT_BYTES, this.isLimited ? "none" : deferral))
      this.#rejectEntry(entry);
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
    return (
      this.#groups.get(group) ??
      this.#addGroup(CLIENT_CAPS.receiptBatchers(this.#groups.size) ? 0 : group)
    );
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

  /** Sends deferred tombstones and lingering completions in this iteration of the event loop. */
  flush(): void {
    this.completions.flushOnNextTick();
    for (const { unawaited } of this.#groups.values()) unawaited.tombstone.flush();
  }

  /** Like `flush`, but lets the handlers that are ending together share a batch. */
  flushOnNextTick(): void {
    if (this.#isFlushScheduled) return;
    this.#isFlushScheduled = true;
    process.nextTick(() => {
      this.#isFlushScheduled = false;
      this.completions.flush();
      for (const { unawaited } of this.#groups.values()) unawaited.tombstone.flush();
    });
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
      const call = receiptCall(action, this.#head(), some, () =>
        some.map((receipt) => ({ receipt, ...args })),
      );
      const { exceptions } = await this.#rpc.call(call, options);
      for (const result of exceptions) {
        const position = positions === undefined ? result.index : positions[result.index];
        if (position !== undefined) outcomes[position] = toOutcome(result);
      }
    });
    const all = allSettledOrThrow(calls);
    await (action === "extend" ? all : this.completions.pending.add(all));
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
    this.completions.flush();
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
    return Promise.all([...batchers, this.completions.pending].map((each) => each.idle()));
  }

  #runBatch(
    action: ReceiptAction,
    entries: readonly ReceiptEntry[],
    { options, done }: { readonly options: CallOptions; readonly done: () => void },
  ): void {
    const receipts = entries.map(({ receipt }) => receipt);
    const isRenewal = action === "extend" && entries.some(({ job }) => job !== undefined);
    const head = isRenewal ? { reporter: this.#reporter, ...this.#head() } : this.#head();
    const call = receiptCall(action, head, receipts, () => entries);
    // V8 allocates a function literal that is assigned to a property in the old generation, where it would keep the
    // messages alive until a full collection.
    const persists = (): boolean => entries.some(hasActiveHolder);
    call.persists = persists;
    this.roundTrip.measure(this.#rpc.call(call, options)).then(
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

  #head(): RequestHead {
    return { queue: this.#queue, omitSuccesses: true, requestId: this.#ids.next() };
  }
}

function failEntry(entry: ReceiptEntry, error: KQueueyError, nowMs: number): void {
  if (entry.fail === undefined) entry.settle({ outcome: "error", error }, nowMs);
  else entry.fail(error);
}
