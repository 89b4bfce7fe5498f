/**
 * Implements the calls that act on receipts: acknowledge (`tombstone`), extend and release. It verifies the receipt
 * handles, proposes one command for the valid handles of each partition and returns a result for every handle.
 */

import { ByteWriter, must } from "@kqueuey/base";
import { KQueueyError } from "@kqueuey/contract";
import type { LeaseReference, LeaseRun, QueueId, SettledOutcome } from "@kqueuey/queue";
import {
  encodePackedTombstoneRanges,
  encodeTombstone,
  encodeTombstoneEarlier,
  encodeTombstoneRanges,
  encodeUndelivered,
  RECEIPT_PART_BYTES,
  requestIdAtPartition,
  SETTLED,
} from "@kqueuey/queue";
import type {
  CallContext,
  ExtendOptions,
  LeaseExtension,
  LeaseRelease,
  ReceiptResult,
  ReceiptRun,
} from "../broker.ts";
import type { Holder } from "../calls/holders.ts";
import type { CommandOutcome, MessageCalls } from "../calls/queue-calls.ts";
import type { QueueLocation } from "../calls/queue-directory.ts";
import { hasDrained, holderOf, wasRemovedAfterDraining } from "../calls/receipt-holders.ts";
import { invalidReceipt } from "../calls/receipts.ts";
import { contentOfValues } from "../calls/request-ids.ts";
import {
  type Encode,
  extensionOf,
  type ReceiptAction,
  type ReceiptCommand,
  releaseOf,
  stackTraces,
} from "./receipt-commands.ts";
import { reportHoldersOf, sendReport, startReport } from "./worker-reports.ts";

/** One attempt of a call with receipts. */
interface ReceiptCall {
  readonly context: CallContext;
  readonly queue: string;
  readonly location: QueueLocation;
}

/** The receipts of a call that one queue or partition issued, and their positions in the call. */
interface Share<Item> {
  readonly holder: Holder;
  readonly items: Item[];
  readonly positions: number[];
}

/** The receipts without a holder by position. Each has the id of its issuer, or undefined if it is malformed. */
type Unheld = ReadonlyMap<number, QueueId | undefined>;

const NONE_UNHELD: Unheld = new Map();

/** Serves the broker's calls that act on receipts. */
export class ReceiptActions {
  readonly #calls: MessageCalls;

  constructor(calls: MessageCalls) {
    this.#calls = calls;
  }

  tombstone(
    context: CallContext,
    queue: string,
    handles: readonly string[],
    options?: { readonly acceptsEarlier: boolean },
  ): Promise<readonly ReceiptResult[]> {
    const encode = handles.length > 1 ? encodeTombstoneRanges : encodeTombstone;
    const fenced = this.#settle(context, queue, { action: "tombstone", handles, encode });
    if (options?.acceptsEarlier !== true || queue.endsWith(".fifo")) return fenced;
    return fenced.then((results) =>
      results.includes(STALE) ? this.#tombstoneEarlier(context, queue, handles, results) : results,
    );
  }

  /** Presents the stale handles again in a second command, so that all others keep the faster range tombstones. */
  async #tombstoneEarlier(
    context: CallContext,
    queue: string,
    handles: readonly string[],
    fenced: readonly ReceiptResult[],
  ): Promise<readonly ReceiptResult[]> {
    const results = await this.#settle(context, queue, {
      action: "tombstoneEarlier",
      handles: handles.filter((_, at) => fenced[at] === STALE),
      encode: encodeTombstoneEarlier,
    });
    let next = 0;
    return fenced.map((result) => (result === STALE ? must(results[next++], "a result") : result));
  }

  extend(
    context: CallContext,
    queue: string,
    entries: readonly LeaseExtension[],
    { revives = false, ...details }: ExtendOptions = {},
  ): Promise<readonly ReceiptResult[]> {
    const { engine } = this.#calls;
    if (entries.length === 0 && details.report !== undefined) {
      return this.#calls.onQueue(context, queue, async (location) => {
        const holders = reportHoldersOf(location, details);
        await Promise.all(holders.map((holder) => sendReport(engine, context, holder, details)));
        return [];
      });
    }
    const report = ({ holder, items, positions }: Share<LeaseReference>): void => {
      if (details.worker === undefined && details.report === undefined) return;
      const leases = items.map(({ sequence, token }, i) => {
        const { runningMs, isClaim } = must(entries[positions[i] ?? 0], "an entry");
        // A claimed job starts as soon as the response arrives.
        return { sequence, token, runningMs: runningMs ?? (isClaim ? 0 : undefined) };
      });
      startReport(engine, context, holder, { leases, ...details });
    };
    return this.#settle(context, queue, extensionOf(entries, revives), report);
  }

  release(
    context: CallContext,
    queue: string,
    entries: readonly LeaseRelease[],
  ): Promise<readonly ReceiptResult[]> {
    const release = (): Promise<readonly ReceiptResult[]> =>
      this.#settle(context, queue, releaseOf(entries));
    const traced = entries.filter(({ stack }) => stack !== undefined);
    if (traced.length === 0 || !this.#keepsHistory(queue)) return release();
    // A stack trace is never a reason to keep a message leased, so the release follows whatever the outcome.
    return this.#settle(context, queue, stackTraces(traced)).then(release, release);
  }

  #keepsHistory(queue: string): boolean {
    const { directory } = this.#calls;
    const location = directory.findLocal(queue);
    return (location && directory.localAttributes(location))?.jobs?.historyMs !== undefined;
  }

  /** Releases unprocessed messages without counting the receive. */
  releaseUnprocessed(
    context: CallContext,
    queue: string,
    entries: readonly { readonly receiptHandle: string }[],
  ): Promise<readonly ReceiptResult[]> {
    return this.#settle(context, queue, {
      action: "undelivered",
      handles: entries.map((entry) => entry.receiptHandle),
      encode: encodeUndelivered,
    });
  }

  async tombstoneRuns(
    context: CallContext,
    queue: string,
    runs: readonly ReceiptRun[],
  ): Promise<readonly ReceiptResult[]> {
    const { receipts } = this.#calls.secret.get();
    return this.#calls.onQueue(context, queue, async (location) => {
      const call = { context, queue, location };
      const grants = runs.map((run) => receipts.readRun(run));
      const { shares, unheld } = divide(location, grants);
      const drained = unheld.size > 0 ? await this.#drainedAmong(call, unheld) : undefined;
      const counts = runs.map(({ parts }) => parts.length / RECEIPT_PART_BYTES);
      const starts: number[] = [];
      let total = 0;
      for (const count of counts) {
        starts.push(total);
        total += count;
      }
      const results = new Array<ReceiptResult>(total);
      for (const [at, id] of unheld) {
        const start = starts[at] ?? 0;
        results.fill(
          drained?.has(id) === true ? GONE : { ok: false, error: invalidReceipt() },
          start,
          start + (counts[at] ?? 0),
        );
      }
      await forEach(shares, async ({ holder, items, positions }) => {
        const valid = items.map(({ grantFirst }, i): LeaseRun => {
          return { grantFirst, parts: must(runs[positions[i] ?? 0], "a run").parts };
        });
        const outcome = await this.#tombstoneValidRuns(call, holder, valid);
        let ordinal = 0;
        for (const at of positions) {
          const start = starts[at] ?? 0;
          for (let i = 0; i < (counts[at] ?? 0); i++)
            results[start + i] = receiptResult(outcome, ordinal++);
        }
      });
      return results;
    });
  }

  #tombstoneValidRuns(
    call: ReceiptCall,
    holder: Holder,
    valid: readonly LeaseRun[],
  ): Promise<SettledOutcome | "gone"> {
    const { context, queue, location } = call;
    const id = this.#calls.ids.make(context, "tombstone", queue, (crc) =>
      valid.reduce((checksum, { parts }) => crc(parts, checksum), 0),
    );
    const { queueId } = holder;
    const requestId = requestIdAtPartition(id, location.queueId, queueId);
    const writer = new ByteWriter();
    encodePackedTombstoneRanges(writer, { requestId, queueId, runs: valid });
    return this.#propose(call, holder, writer.view());
  }

  async #settle(
    context: CallContext,
    queue: string,
    { action, handles, content = handles, encode, validate }: ReceiptAction,
    beforeProposal?: (share: Share<LeaseReference>) => void,
  ): Promise<readonly ReceiptResult[]> {
    const { receipts } = this.#calls.secret.get();
    return this.#calls.onQueue(context, queue, async (location) => {
      const results: ReceiptResult[] = [];
      const read = handles.map((handle) => receipts.read(handle));
      const { shares: all, unheld } = divide(location, read);
      const shares = validate === undefined ? all : leaveOutInvalid(all, validate, results);
      if (unheld.size > 0) {
        const drained = await this.#drainedAmong({ context, queue, location }, unheld);
        for (const [at, id] of unheld) {
          results[at] = drained.has(id) ? GONE : { ok: false, error: invalidReceipt(handles[at]) };
        }
      }
      if (shares.length === 0) return results;
      if (beforeProposal !== undefined) shares.forEach(beforeProposal);
      const id = this.#calls.ids.make(context, action, queue, (crc) =>
        contentOfValues(content, crc),
      );
      await forEach(shares, async ({ holder, items: leases, positions }) => {
        const { queueId } = holder;
        const command = {
          requestId: requestIdAtPartition(id, location.queueId, queueId),
          queueId,
          leases,
        };
        const encoded = encodeCommand(encode, command, positions);
        const outcome = await this.#propose({ context, queue, location }, holder, encoded);
        positions.forEach((at, ordinal) => {
          results[at] = receiptResult(outcome, ordinal);
        });
      });
      return results;
    });
  }

  /** Confirms that the receipts have no holder, and returns the ids among them that belong to drained partitions. */
  async #drainedAmong(
    { context, queue, location }: ReceiptCall,
    unheld: Unheld,
  ): Promise<ReadonlySet<QueueId | undefined>> {
    await this.#calls.confirmLocation(context, queue, location);
    const { signal } = context;
    const drained = new Set<QueueId>();
    for (const id of new Set(unheld.values())) {
      if (id === undefined) continue;
      if (await hasDrained(this.#calls.directory, location, { id, signal })) drained.add(id);
    }
    return drained;
  }

  /** Proposes a command. Resolves with "gone" if its partition has drained and was removed. */
  async #propose(
    { context, queue, location }: ReceiptCall,
    holder: Holder,
    command: Uint8Array,
  ): Promise<SettledOutcome | "gone"> {
    const to = { group: holder.group, queue };
    try {
      return settled(await this.#calls.command(context, to, command));
    } catch (error) {
      const isNotFound = KQueueyError.is(error) && error.code === "QUEUE_NOT_FOUND";
      const partition = { id: holder.queueId, signal: context.signal };
      if (isNotFound && (await wasRemovedAfterDraining(this.#calls.directory, location, partition)))
        return "gone";
      throw error;
    }
  }
}

/** Divides verified receipts among the partitions that issued them. */
function divide<Item extends { readonly queueId: QueueId }>(
  location: QueueLocation,
  items: readonly (Item | undefined)[],
): { readonly shares: readonly Share<Item>[]; readonly unheld: Unheld } {
  const shares: Share<Item>[] = [];
  let unheld: Map<number, QueueId | undefined> | undefined;
  items.forEach((item, at) => {
    let share = shareOf(shares, item?.queueId);
    const holder = share?.holder ?? (item && holderOf(location, item.queueId));
    if (item === undefined || holder === undefined) {
      unheld ??= new Map();
      unheld.set(at, item?.queueId);
      return;
    }
    if (share === undefined) {
      share = { holder, items: [], positions: [] };
      shares.push(share);
    }
    share.items.push(item);
    share.positions.push(at);
  });
  return { shares, unheld: unheld ?? NONE_UNHELD };
}

/** Returns the shares without their invalid entries, whose errors it stores in `results`. */
function leaveOutInvalid<Item>(
  shares: readonly Share<Item>[],
  errorAt: (position: number) => KQueueyError | undefined,
  results: ReceiptResult[],
): readonly Share<Item>[] {
  return shares.flatMap(({ holder, items, positions }) => {
    const isValid = positions.map((at) => {
      const error = errorAt(at);
      if (error !== undefined) results[at] = { ok: false, error };
      return error === undefined;
    });
    const valid = (_: unknown, i: number): boolean => isValid[i] === true;
    return isValid.includes(true)
      ? [{ holder, items: items.filter(valid), positions: positions.filter(valid) }]
      : [];
  });
}

/** This runs for every receipt, so it allocates no callback. */
function shareOf<Item>(
  shares: readonly Share<Item>[],
  id: QueueId | undefined,
): Share<Item> | undefined {
  for (const share of shares) if (share.holder.queueId === id) return share;
  return undefined;
}

/** Runs `action` for all shares at once. Nearly every call has only one. */
function forEach<Item>(
  shares: readonly Share<Item>[],
  action: (share: Share<Item>) => Promise<void>,
): Promise<unknown> {
  const [only] = shares;
  return only !== undefined && shares.length === 1 ? action(only) : Promise.all(shares.map(action));
}

function settled(outcome: CommandOutcome): SettledOutcome {
  if (outcome.kind === "settled") return outcome;
  throw new KQueueyError(
    "INTERNAL",
    `unexpected outcome "${outcome.kind}" of a receipt command: please report this bug`,
  );
}

function encodeCommand(
  encode: Encode,
  command: ReceiptCommand,
  positions: readonly number[],
): Uint8Array {
  const writer = new ByteWriter(64 + command.leases.length * 16);
  encode(writer, command, positions);
  return writer.view();
}

function receiptResult(outcome: SettledOutcome | "gone", ordinal: number): ReceiptResult {
  if (outcome === "gone") return GONE;
  switch (outcome.results[ordinal] ?? SETTLED.stale) {
    case SETTLED.ok:
      return EFFECTIVE;
    case SETTLED.cancelled:
      return { ok: true, effective: true, isCancelled: true };
    case SETTLED.gone:
      return GONE;
    case SETTLED.tooLong:
      return {
        ok: false,
        error: new KQueueyError(
          "INVALID_ARGUMENT",
          "the lease would end more than 12 hours after the message was received: use a shorter visibility timeout",
        ),
      };
    default:
      return STALE;
  }
}

const EFFECTIVE: ReceiptResult = Object.freeze({ ok: true, effective: true });
const GONE: ReceiptResult = Object.freeze({ ok: true, effective: false, reason: "gone" });
const STALE: ReceiptResult = Object.freeze({ ok: true, effective: false, reason: "stale" });
