/** Chooses and encodes the commands that extend or release leases. */
import { type ByteWriter, decodeUtf8, encodeUtf8, must } from "@kqueuey/base";
import {
  describeOutOfRange,
  JOB_LIMITS,
  KQueueyError,
  RELAXED_LIMITS,
  redact,
} from "@kqueuey/contract";
import type { LeaseReference, QueueId, RequestId } from "@kqueuey/queue";
import {
  DEAD_LETTER_NOW,
  encodeExtend,
  encodeExtendJobs,
  encodeFail,
  encodeRelease,
  encodeReleaseJobs,
  encodeStoreTraces,
  FAILURE_BYTES_MAX,
  KEEP_DEADLINE,
  KEEP_DEADLINE_STOPPING,
  STACK_BYTES_MAX,
} from "@kqueuey/queue";
import type { LeaseExtension, LeaseRelease } from "../broker.ts";

/** Redaction shortens a text, so this many times the stored length is scanned. The rest is discarded. */
const SCANNED_FACTOR = 4;

/** One action on a batch of receipts. */
export interface ReceiptAction {
  readonly action: string;
  readonly handles: readonly string[];
  /** The content that the request id covers. Defaults to the handles. */
  readonly content?: unknown;
  readonly encode: Encode;
  /** Returns the error of an entry that must be left out of the command. */
  readonly validate?: (position: number) => KQueueyError | undefined;
}

/** Encodes a command. `positions` gives, for each lease, the index of its handle in the request. */
export type Encode = (
  writer: ByteWriter,
  command: ReceiptCommand,
  positions: readonly number[],
) => void;

/** The fields that all receipt commands have. */
export interface ReceiptCommand {
  readonly requestId: RequestId;
  readonly queueId: QueueId;
  readonly leases: readonly LeaseReference[];
}

/** The stored checksum of a request id covers neither a claim nor the running time, which grows with each attempt. */
function contentOfExtension(entry: LeaseExtension): LeaseExtension {
  return { ...entry, isClaim: undefined, runningMs: undefined };
}

/** Describes an extension, with the smallest command that can carry its options. */
export function extensionOf(entries: readonly LeaseExtension[], revives: boolean): ReceiptAction {
  const hasProgress = entries.some(({ progress = "" }) => progress !== "");
  if ((hasProgress && !revives) || entries.some(({ keepsDeadline }) => keepsDeadline))
    return jobExtension(entries);
  return {
    action: "extend",
    handles: entries.map((entry) => entry.receiptHandle),
    content: entries.map(contentOfExtension),
    encode: (writer, command, positions) => {
      const leases = command.leases.map(({ sequence, token }, i) => {
        const { visibilityTimeoutMs: ms = 0, isClaim } = entries[positions[i] ?? 0] ?? {};
        return { ms, isFlagged: isClaim, sequence, token };
      });
      encodeExtend(writer, { revives, ...command, leases });
    },
  };
}

/** Describes an extension that also stores progress reports. */
function jobExtension(entries: readonly LeaseExtension[]): ReceiptAction {
  return {
    action: "extendJobs",
    handles: entries.map((entry) => entry.receiptHandle),
    content: entries.map(contentOfExtension),
    encode: (writer, command, positions) => {
      const leases = command.leases.map(({ sequence, token }, i) => {
        const {
          visibilityTimeoutMs: ms = 0,
          progress = "",
          keepsDeadline,
          isClaim,
          isStopping,
        } = entries[positions[i] ?? 0] ?? {};
        const keep = isStopping ? KEEP_DEADLINE_STOPPING : KEEP_DEADLINE;
        return {
          ms: keepsDeadline ? keep : ms,
          isFlagged: isClaim,
          progress: truncateText(progress),
          sequence,
          token,
        };
      });
      encodeExtendJobs(writer, { ...command, leases });
    },
  };
}

/** Describes the step that stores the stack traces of failures before their release. */
export function stackTraces(entries: readonly LeaseRelease[]): ReceiptAction {
  return {
    action: "storeTraces",
    handles: entries.map((entry) => entry.receiptHandle),
    encode: (writer, command, positions) => {
      const leases = command.leases.map(({ sequence, token }, i) => ({
        stack: storedFailure(entries[positions[i] ?? 0]?.stack ?? "", STACK_BYTES_MAX),
        sequence,
        token,
      }));
      encodeStoreTraces(writer, { ...command, leases });
    },
  };
}

/** Describes a release, with the smallest command that can carry its options. */
export function releaseOf(entries: readonly LeaseRelease[]): ReceiptAction {
  return entries.some(usesJobControl) ? jobRelease(entries) : plainRelease(entries);
}

function usesJobControl({
  delayMs,
  holdGroupMs = 0,
  isPostponed = false,
  useRetryPolicy = false,
  isInterrupted,
}: LeaseRelease): boolean {
  return (
    delayMs > RELAXED_LIMITS.delayMs.max ||
    holdGroupMs !== 0 ||
    isPostponed ||
    useRetryPolicy ||
    isInterrupted === true
  );
}

/** Describes a release without job control. */
function plainRelease(entries: readonly LeaseRelease[]): ReceiptAction {
  const release: Encode = (writer, command, positions) => {
    const leases = command.leases.map(({ sequence, token }, i) => {
      const { delayMs = 0, isCrash } = entries[positions[i] ?? 0] ?? {};
      return { ms: delayMs, isFlagged: isCrash, sequence, token };
    });
    encodeRelease(writer, { ...command, leases });
  };
  const common = {
    handles: entries.map((entry) => entry.receiptHandle),
    // The stored checksum of a request id does not cover the crashes.
    content: entries.map((entry) => ({ ...entry, isCrash: undefined })),
  };
  const isFailure = entries.some(({ failure, isFinal }) => failure !== undefined || isFinal);
  if (!isFailure) return { action: "release", encode: release, ...common };
  return {
    action: "fail",
    ...common,
    encode: (writer, command, positions) => {
      const leases = command.leases.map(({ sequence, token }, i) => {
        const { delayMs = 0, failure = "", isFinal, isCrash } = entries[positions[i] ?? 0] ?? {};
        return {
          ms: isFinal === true ? DEAD_LETTER_NOW : delayMs,
          isFlagged: isCrash,
          failure: storedFailure(failure),
          sequence,
          token,
        };
      });
      encodeFail(writer, { ...command, leases });
    },
  };
}

/** Describes a release with long delays, the queue's retry policy or holds of message groups. */
function jobRelease(entries: readonly LeaseRelease[]): ReceiptAction {
  const entryAt = (position: number | undefined): LeaseRelease =>
    must(entries[position ?? 0], "an entry");
  return {
    action: "releaseJobs",
    handles: entries.map((entry) => entry.receiptHandle),
    // The stored checksum of a request id does not cover the batch caps.
    content: entries.map((entry) => ({ ...entry, batchCap: undefined, isCrash: undefined })),
    validate: (position) => validateJobRelease(entryAt(position)),
    encode: (writer, command, positions) => {
      const leases = command.leases.map(({ sequence, token }, i) => {
        const {
          delayMs,
          failure = "",
          isFinal,
          useRetryPolicy,
          isPostponed,
          batchCap,
          isCrash,
          isInterrupted,
          holdGroupMs = 0,
        } = entryAt(positions[i]);
        return {
          ms: isFinal === true ? DEAD_LETTER_NOW : delayMs,
          usesRetryPolicy: useRetryPolicy === true,
          isFlagged: isCrash,
          isInterrupted,
          isPostponed,
          batchCap,
          holdGroupMs,
          failure: storedFailure(failure),
          sequence,
          token,
        };
      });
      encodeReleaseJobs(writer, { ...command, leases });
    },
  };
}

function validateJobRelease({
  delayMs,
  holdGroupMs = 0,
  isPostponed,
  failure,
  isFinal,
  useRetryPolicy,
  isInterrupted,
}: LeaseRelease): KQueueyError | undefined {
  if (isInterrupted && (isPostponed === true || isFinal === true || holdGroupMs > 0)) {
    const text =
      "interrupted excludes postpone, final and hold_group_ms: omit them, or omit interrupted";
    return new KQueueyError("INVALID_ARGUMENT", text);
  }
  if (
    isPostponed === true &&
    (failure !== undefined || isFinal === true || useRetryPolicy === true)
  ) {
    const text =
      "a postponed message has not failed: omit postpone, or omit the failure reason, final and use_retry_policy";
    return new KQueueyError("INVALID_ARGUMENT", text);
  }
  const problem =
    describeOutOfRange("delay_ms", delayMs, JOB_LIMITS.retryDelayMs) ??
    describeOutOfRange("hold_group_ms", holdGroupMs, JOB_LIMITS.holdGroupMs);
  return problem === undefined ? undefined : new KQueueyError("INVALID_ARGUMENT", problem);
}

/** Truncates a text to the stored maximum, at a UTF-8 character boundary. */
export function truncateText(text: string, bytesMax: number = FAILURE_BYTES_MAX): string {
  if (text.length * 3 <= bytesMax) return text;
  const bytes = encodeUtf8(text);
  if (bytes.length <= bytesMax) return text;
  let end = bytesMax;
  while (end > 0 && ((bytes[end] ?? 0) & 0xc0) === 0x80) end -= 1;
  return decodeUtf8(bytes.subarray(0, end)) ?? "";
}

/** Redacts and truncates a failure reason or a stack trace. A request id covers the text as the caller gave it. */
export function storedFailure(text: string, bytesMax: number = FAILURE_BYTES_MAX): string {
  return text === ""
    ? text
    : truncateText(redact(text.slice(0, SCANNED_FACTOR * bytesMax)), bytesMax);
}
