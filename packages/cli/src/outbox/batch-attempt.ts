/**
 * Sends a batch once, and decides what becomes of its rows.
 *
 * A refused batch shrinks but keeps its key, because a frozen relay may still send the larger form. The cluster stores
 * whichever arrives first, and reports `batch-changed` for the other.
 */
import type { ClusterClient, SendFailure } from "@kqueuey/client";
import {
  BATCH_KEY_WINDOW_MS,
  type ErrorCode,
  failWholeBatch,
  hasReason,
  isFifoQueueName,
  KQueueyError,
  parseQueueName,
  parseTopicName,
  RELAXED_LIMITS,
} from "@kqueuey/contract";
import type { Batch, Settlement } from "./batch-store.ts";
import { describeInvalidOption, messageOf, type OutboxRow, ROW_BYTES_MAX } from "./outbox-row.ts";

/** The errors that the content of a batch causes, so that repeating it unchanged cannot succeed. */
const CONTENT_ERRORS: readonly ErrorCode[] = [
  "INVALID_ARGUMENT",
  "INVALID_MESSAGE",
  "INVALID_QUEUE_NAME",
  "MESSAGE_TOO_LARGE",
  "BATCH_TOO_LARGE",
  "REQUEST_TOO_LARGE",
];
/**
 * The errors which prove that the target does not have the batch. A denial of access is not among them, because it may
 * be the response to the client's own retry of a send that was stored.
 */
const CONCLUSIVE_ERRORS: readonly ErrorCode[] = [
  "QUEUE_FULL",
  "QUEUE_NOT_FOUND",
  "TOPIC_NOT_FOUND",
];
/** A failed batch waits for a tenth of its age, within this range. */
const RETRY_DELAY_MS = { min: 250, max: 10_000 };
const ERROR_CHARACTERS_MAX = 500;
const NOTHING: Settlement = { stored: [], failed: [], remaining: [] };

/** Makes one attempt. It never rejects. */
export async function attemptBatch(
  client: ClusterClient,
  batch: Batch,
  rows: readonly OutboxRow[],
): Promise<Settlement> {
  if (rows.length === 0) return NOTHING;
  if (batch.ageMs >= BATCH_KEY_WINDOW_MS)
    return failAsUnknown(batch, rows, "its batch was not confirmed within 23 hours");
  try {
    return settleRows(batch, rows, await send(client, batch, rows));
  } catch (thrown) {
    const error = KQueueyError.from(thrown);
    if (hasReason(error, "batch-changed"))
      return failAsUnknown(batch, rows, "the cluster has stored an earlier form of its batch");
    if (rows.length === 1 && CONTENT_ERRORS.includes(error.code))
      return settleRows(batch, rows, [{ index: 0, error }]);
    return planRetry(batch, rows, error);
  }
}

/** Returns whether the recorded error of a batch says that its target is full or missing. */
export function isRefusalByTarget(error: string): boolean {
  return CONCLUSIVE_ERRORS.some((code) => error.startsWith(`${code}:`));
}

async function send(
  client: ClusterClient,
  { target, key, createdAtMs }: Batch,
  rows: readonly OutboxRow[],
): Promise<readonly SendFailure[]> {
  const isTopic = target.startsWith("topic ");
  const name = target.slice(target.indexOf(" ") + 1);
  const parsed = isTopic ? parseTopicName(name) : parseQueueName(name);
  if (!parsed.ok) {
    const error = new KQueueyError("INVALID_QUEUE_NAME", parsed.reason);
    return rows.map((_, index) => ({ index, error }));
  }
  const errors = rows.map((row) => fetchErrorOf(row) ?? optionErrorOf(row));
  if (errors.some((error) => error !== undefined)) return failWholeBatch(errors);
  const batchKey = { id: key, createdAt: new Date(createdAtMs) };
  const options = { batchKey, failures: "return" } as const;
  const messages = rows.map(messageOf);
  const { failures } = await (isTopic
    ? client.topic(name).publishBatch(messages, options)
    : client.queue(name).sendBatch(messages, options));
  return failures;
}

/** Returns why a row's content was not fetched, if it was not. */
function fetchErrorOf({ bytes, is_convertible }: OutboxRow): KQueueyError | undefined {
  if (!is_convertible)
    return new KQueueyError(
      "INVALID_MESSAGE",
      "the row has text that cannot be converted to UTF-8: correct it, or use binary_body",
    );
  if (bytes <= ROW_BYTES_MAX) return undefined;
  const text = `the row has ${bytes} bytes; the limit is ${RELAXED_LIMITS.maximumMessageBytes.max}`;
  return new KQueueyError("MESSAGE_TOO_LARGE", text);
}

function optionErrorOf(row: OutboxRow): KQueueyError | undefined {
  const problem = describeInvalidOption(row);
  return problem === undefined ? undefined : new KQueueyError("INVALID_ARGUMENT", problem);
}

function settleRows(
  batch: Batch,
  rows: readonly OutboxRow[],
  failures: readonly SendFailure[],
): Settlement {
  const errors = new Map(failures.map(({ index, error }) => [index, error]));
  const stored: string[] = [];
  const failed: { id: string; error: string }[] = [];
  const remaining: OutboxRow[] = [];
  const blockedGroups = new Set<string | null>();
  const isFifo = isFifoQueueName(batch.target);
  let cause: KQueueyError | undefined;
  for (const [index, row] of rows.entries()) {
    const error = errors.get(index);
    if (error === undefined) stored.push(row.id);
    else if (CONTENT_ERRORS.includes(error.code)) {
      failed.push({ id: row.id, error: describe(error) });
      if (isFifo) blockedGroups.add(row.group_id);
    } else if (!blockedGroups.has(row.group_id)) {
      remaining.push(row);
      cause = error;
    }
  }
  if (cause === undefined || failed.length > 0)
    return { stored, failed, remaining: idsOf(remaining) };
  return { ...planRetry(batch, remaining, cause), stored };
}

/** Halves a batch if a smaller one may fit, and otherwise repeats it after a delay. */
function planRetry(batch: Batch, rows: readonly OutboxRow[], error: KQueueyError): Settlement {
  const mayFit = error.code === "QUEUE_FULL" || CONTENT_ERRORS.includes(error.code);
  const smaller = mayFit ? halve(batch, rows, error) : rows;
  if (smaller.length < rows.length) return { ...NOTHING, remaining: idsOf(smaller) };
  const { min, max } = RETRY_DELAY_MS;
  const delayMs = Math.min(max, Math.max(min, Math.round(batch.ageMs / 10)));
  return {
    ...NOTHING,
    remaining: idsOf(rows),
    isInDoubt: !CONCLUSIVE_ERRORS.includes(error.code),
    retry: { delayMs, error: describe(error) },
  };
}

/**
 * On a standard queue, the batch key covers only the rows without a key of their own. The smaller batch must keep one
 * of them, so that it uses the batch key up. That row must not overtake the earlier rows of its slot.
 */
function halve(
  { target }: Batch,
  rows: readonly OutboxRow[],
  { code }: KQueueyError,
): readonly OutboxRow[] {
  const half = rows.slice(0, Math.ceil(rows.length / 2));
  const covered = isFifoQueueName(target) ? undefined : rows.find(({ key }) => key === null);
  if (covered === undefined || half.includes(covered)) return half;
  const earlier = rows.slice(0, rows.indexOf(covered));
  const inSlot = earlier.filter(({ slot }) => slot !== null && slot === covered.slot);
  if (inSlot.length === 0) return [...half.slice(0, -1), covered];
  // The rows of one slot need room for only one message, so they can wait together. Waiting cures no other error.
  return inSlot.length + 1 < rows.length || code === "QUEUE_FULL" ? [...inSlot, covered] : half;
}

/** Sending these rows could duplicate them and deleting them could lose them, so an operator must decide. */
function failAsUnknown(batch: Batch, rows: readonly OutboxRow[], why: string): Settlement {
  const error = `OUTCOME_UNKNOWN: the row may have been stored, because ${why}: delete it, or clear its error to send it again`;
  return {
    ...NOTHING,
    failed: [...idsOf(rows), ...batch.releasedIds].map((id) => ({ id, error })),
  };
}

function idsOf(rows: readonly OutboxRow[]): string[] {
  return rows.map(({ id }) => id);
}

function describe({ code, message }: KQueueyError): string {
  return `${code}: ${message}`.slice(0, ERROR_CHARACTERS_MAX);
}
