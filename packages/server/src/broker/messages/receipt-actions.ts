/**
 * Implements the calls that act on receipts: acknowledge (`tombstone`), extend and release. It verifies the receipt
 * handles, proposes one command for the valid handles and returns a result for every handle.
 */

import { ByteWriter, decodeUtf8, encodeUtf8 } from "@kqueuey/base";
import { KQueueyError } from "@kqueuey/contract";
import type {
  LeaseReference,
  LeaseRun,
  QueueId,
  Receipt,
  RequestId,
  SettledOutcome,
} from "@kqueuey/queue";
import {
  DEAD_LETTER_NOW,
  encodeExtend,
  encodeFail,
  encodePackedTombstone,
  encodeRelease,
  encodeTombstone,
  encodeUndelivered,
  FAILURE_BYTES_MAX,
  NO_REQUEST_ID,
  RECEIPT_PART_BYTES,
  SETTLED,
} from "@kqueuey/queue";
import type {
  CallContext,
  LeaseExtension,
  LeaseRelease,
  ReceiptResult,
  ReceiptRun,
} from "../broker.ts";
import type { CommandOutcome, MessageCalls } from "../queue-calls.ts";
import type { QueueLocation } from "../queue-directory.ts";
import { contentOfValues } from "../request-ids.ts";

/** One action on a batch of receipts. */
interface ReceiptAction {
  readonly action: string;
  readonly handles: readonly string[];
  /** The content that the request id covers. Defaults to the handles. */
  readonly content?: unknown;
  readonly encode: Encode;
  /** A fallback command, proposed if the leader rejects the first one with "wrong-state". */
  readonly fallback?: Encode;
}

/** Encodes a command. `positions` gives, for each lease, the index of its handle in the request. */
type Encode = (writer: ByteWriter, command: ReceiptCommand, positions: readonly number[]) => void;

interface ReceiptCommand {
  readonly requestId: RequestId;
  readonly queueId: QueueId;
  readonly leases: readonly LeaseReference[];
}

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
  ): Promise<readonly ReceiptResult[]> {
    return this.#settle(context, queue, {
      action: "tombstone",
      handles,
      encode: (writer, command) => encodeTombstone(writer, command),
    });
  }

  extend(
    context: CallContext,
    queue: string,
    {
      entries,
      revives,
    }: { readonly entries: readonly LeaseExtension[]; readonly revives: boolean },
  ): Promise<readonly ReceiptResult[]> {
    return this.#settle(context, queue, {
      action: "extend",
      handles: entries.map((entry) => entry.receiptHandle),
      content: entries,
      encode: (writer, command, positions) => {
        const leases = command.leases.map((lease, i) => {
          return { ms: entries[positions[i] ?? 0]?.visibilityTimeoutMs ?? 0, ...lease };
        });
        encodeExtend(writer, { revives, ...command, leases });
      },
    });
  }

  release(
    context: CallContext,
    queue: string,
    entries: readonly LeaseRelease[],
  ): Promise<readonly ReceiptResult[]> {
    const release: Encode = (writer, command, positions) => {
      const leases = command.leases.map((lease, i) => {
        return { ms: entries[positions[i] ?? 0]?.delayMs ?? 0, ...lease };
      });
      encodeRelease(writer, { ...command, leases });
    };
    const common = { handles: entries.map((entry) => entry.receiptHandle), content: entries };
    const isFailure = entries.some(({ failure, isFinal }) => failure !== undefined || isFinal);
    if (!isFailure) {
      return this.#settle(context, queue, { action: "release", encode: release, ...common });
    }
    return this.#settle(context, queue, {
      action: "fail",
      ...common,
      encode: (writer, command, positions) => {
        const leases = command.leases.map((lease, i) => {
          const { delayMs = 0, failure = "", isFinal } = entries[positions[i] ?? 0] ?? {};
          return {
            ms: isFinal === true ? DEAD_LETTER_NOW : delayMs,
            failure: truncateFailure(failure),
            ...lease,
          };
        });
        encodeFail(writer, { ...command, leases });
      },
      // While some node runs a version without failure reasons, the leader rejects `fail`, and a plain release is used
      // instead. The release has no request id, because the id belongs to the rejected command.
      fallback: (writer, command, positions) =>
        release(writer, { ...command, requestId: NO_REQUEST_ID }, positions),
    });
  }

  /**
   * Releases unprocessed messages without counting the receive. A leader of an older version rejects this command for
   * leases that it did not create. The fallback is then a plain release, which does count the receive.
   */
  releaseUnprocessed(
    context: CallContext,
    queue: string,
    entries: readonly { readonly receiptHandle: string }[],
  ): Promise<readonly ReceiptResult[]> {
    return this.#settle(context, queue, {
      action: "undelivered",
      handles: entries.map((entry) => entry.receiptHandle),
      encode: (writer, command) => encodeUndelivered(writer, command),
      fallback: (writer, command) => {
        // The fallback has no request id, because the id belongs to the rejected command.
        const leases = command.leases.map((lease) => ({ ms: 0, ...lease }));
        encodeRelease(writer, { ...command, requestId: NO_REQUEST_ID, leases });
      },
    });
  }

  async tombstoneRuns(
    context: CallContext,
    queue: string,
    runs: readonly ReceiptRun[],
  ): Promise<readonly ReceiptResult[]> {
    const { receipts } = this.#calls.secret.get();
    return this.#calls.onQueue(context, queue, async (location) => {
      const read = runs.map((run) => receipts.readRun(run, location.queueId));
      if (read.some((each) => typeof each !== "number")) {
        await this.#calls.confirmLocation(context, queue, location);
      }
      const valid: LeaseRun[] = [];
      read.forEach((grantFirst, at) => {
        const parts = runs[at]?.parts;
        if (typeof grantFirst === "number" && parts !== undefined)
          valid.push({ grantFirst, parts });
      });
      const settled =
        valid.length === 0
          ? undefined
          : await this.#tombstoneValidRuns(context, queue, { location, valid });
      const results: ReceiptResult[] = [];
      let ordinal = 0;
      read.forEach((grantFirst, at) => {
        const count = (runs[at]?.parts.length ?? 0) / RECEIPT_PART_BYTES;
        for (let i = 0; i < count; i++) {
          if (typeof grantFirst !== "number") results.push({ ok: false, error: grantFirst });
          else if (settled !== undefined) results.push(receiptResult(settled, ordinal++));
        }
      });
      return results;
    });
  }

  async #tombstoneValidRuns(
    context: CallContext,
    queue: string,
    { location, valid }: { readonly location: QueueLocation; readonly valid: readonly LeaseRun[] },
  ): Promise<SettledOutcome> {
    const requestId = this.#calls.ids.make(context, "tombstone", queue, (crc) =>
      valid.reduce((checksum, { parts }) => crc(parts, checksum), 0),
    );
    let bytes = 64;
    for (const { parts } of valid) bytes += parts.length * 2;
    const writer = new ByteWriter(bytes);
    encodePackedTombstone(writer, { requestId, queueId: location.queueId, runs: valid });
    return this.#propose(context, { group: location.group, queue }, writer.view());
  }

  async #settle(
    context: CallContext,
    queue: string,
    { action, handles, content = handles, encode, fallback }: ReceiptAction,
  ): Promise<readonly ReceiptResult[]> {
    const { receipts } = this.#calls.secret.get();
    return this.#calls.onQueue(context, queue, async (location) => {
      const { group, queueId } = location;
      const results: ReceiptResult[] = [];
      const leases: Receipt[] = [];
      const positions: number[] = [];
      handles.forEach((handle, at) => {
        const receipt = receipts.read(handle, queueId);
        if (receipt instanceof Error) {
          results[at] = { ok: false, error: receipt };
        } else {
          leases.push(receipt);
          positions.push(at);
        }
      });
      if (leases.length < handles.length)
        await this.#calls.confirmLocation(context, queue, location);
      if (leases.length === 0) return results;
      const requestId = this.#calls.ids.make(context, action, queue, (crc) =>
        contentOfValues(content, crc),
      );
      const command = { requestId, queueId, leases };
      const first = encodeCommand(encode, command, positions);
      const to = { group, queue };
      const outcome =
        fallback === undefined
          ? await this.#propose(context, to, first)
          : await this.#proposeWithFallback(context, to, [
              first,
              () => encodeCommand(fallback, command, positions),
            ]);
      positions.forEach((at, ordinal) => {
        results[at] = receiptResult(outcome, ordinal);
      });
      return results;
    });
  }

  async #propose(
    context: CallContext,
    to: { readonly group: QueueLocation["group"]; readonly queue: string },
    command: Uint8Array,
  ): Promise<SettledOutcome> {
    return settled(await this.#calls.command(context, to, command));
  }

  async #proposeWithFallback(
    context: CallContext,
    to: { readonly group: QueueLocation["group"]; readonly queue: string },
    [first, second]: readonly [Uint8Array, () => Uint8Array],
  ): Promise<SettledOutcome> {
    const proposal = { ...to, command: first };
    const outcome = await this.#calls.commandUnless("wrong-state", context, proposal);
    return outcome === undefined ? this.#propose(context, to, second()) : settled(outcome);
  }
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

/** Truncates a failure reason to the stored maximum, at a UTF-8 character boundary. */
function truncateFailure(failure: string): string {
  const bytes = encodeUtf8(failure);
  if (bytes.length <= FAILURE_BYTES_MAX) return failure;
  let end = FAILURE_BYTES_MAX;
  while (end > 0 && ((bytes[end] ?? 0) & 0xc0) === 0x80) end -= 1;
  return decodeUtf8(bytes.subarray(0, end)) ?? "";
}

function receiptResult(outcome: SettledOutcome, ordinal: number): ReceiptResult {
  switch (outcome.results[ordinal] ?? SETTLED.stale) {
    case SETTLED.ok:
      return EFFECTIVE;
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
