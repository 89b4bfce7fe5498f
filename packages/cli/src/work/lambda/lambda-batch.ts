/**
 * Invokes a Lambda handler with one batch, and marks the messages that it lists as failed.
 *
 * A listed message normally uses an attempt and waits for its retry. In two cases it first runs again alone, uncounted:
 * - It is on its last attempt. The list has no reasons, but Powertools' batch processor throws if every record fails,
 *   so an invocation with one record yields the exception for the dead letter.
 * - It follows another failure in a FIFO batch. Such handlers stop at the first failure and list all the remaining
 *   messages, even those of other groups, without having processed them.
 *
 * The handler's own calls of the SQS API come first, even if it then throws. A message that it has deleted is complete,
 * and a failed message whose visibility timeout it has changed uses an attempt and waits for that time.
 */
import type { BatchContext, Message } from "@kqueuey/client";
import {
  type BatchApplication,
  type BatchResponse,
  JobFailure,
  Unavailable,
} from "../application.ts";
import type { Environment } from "../job-metadata.ts";
import { readFailedIds } from "./batch-response.ts";
import { emulatorErrorOf, FunctionError, parseJson } from "./function-error.ts";
import {
  isCertain,
  type LeaseChange,
  type LeaseObserver,
  ScheduledFailure,
} from "./lease-observer.ts";
import { encodeSqsEvent } from "./sqs-event.ts";

interface LambdaDeps {
  readonly application: Pick<BatchApplication, "runBatch">;
  readonly leases: Pick<LeaseObserver, "watch" | "readChanges">;
  readonly env: Environment;
}

type Marks = Pick<BatchContext, "signal" | "fail" | "retryAlone">;

/** Runs one invocation. It rejects as `BatchApplication.runBatch` does. */
export async function runLambdaBatch(
  deps: LambdaDeps,
  messages: readonly Message[],
  batch: Marks,
): Promise<void> {
  const unwatch = deps.leases.watch(messages);
  try {
    const ids = await invoke(deps, messages, batch.signal);
    if (ids.size === 0) return;
    const listed = messages.filter(({ id }) => ids.has(id));
    const changes = await deps.leases.readChanges(listed);
    const error = new JobFailure("the handler listed the message in batchItemFailures");
    for (const [index, message] of listed.entries())
      mark(batch, message, {
        error,
        change: changes.get(message),
        isRepeated: runsAlone(message, index),
      });
  } catch (error) {
    if (!(error instanceof JobFailure) || batch.signal.aborted) throw error;
    markThrown(batch, messages, error, await deps.leases.readChanges(messages));
  } finally {
    unwatch();
  }
}

/** Whether the message at this index of the listed ones runs again before it uses an attempt. */
function runsAlone(message: Message, index: number): boolean {
  return message.isLastAttempt !== false || (index > 0 && message.sequenceNumber !== undefined);
}

/** Throws the error of the whole invocation, unless the handler has decided the outcomes of some messages itself. */
function markThrown(
  batch: Marks,
  messages: readonly Message[],
  error: JobFailure,
  changes: ReadonlyMap<Message, LeaseChange>,
): void {
  const all = [...changes.values()];
  if (messages.length === 1) throw withRetryTime(error, all[0]);
  if (!all.some(isCertain)) throw error;
  const areAllDeleted = messages.every((message) => changes.get(message)?.kind === "deleted");
  for (const message of messages) {
    // Failing a deleted message has no effect in the cluster, but the error would otherwise not be logged.
    if (areAllDeleted) batch.fail(message, error);
    else mark(batch, message, { error, change: changes.get(message), isRepeated: true });
  }
}

function mark(
  batch: Marks,
  message: Message,
  {
    error,
    change,
    isRepeated,
  }: { error: JobFailure; change: LeaseChange | undefined; isRepeated: boolean },
): void {
  if (change?.kind === "deleted") return;
  // A last attempt has no retry to wait for, and must not be lost to the failure of another message.
  const isDecided =
    change?.kind === "ended" || (isCertain(change) && message.isLastAttempt !== true);
  if (isRepeated && !isDecided) batch.retryAlone(message, withRetryTime(error, change));
  else batch.fail(message, withRetryTime(error, change));
}

function withRetryTime(error: JobFailure, change: LeaseChange | undefined): JobFailure {
  return change?.kind === "rescheduled" ? new ScheduledFailure(error, change.visibleAtMs) : error;
}

/** Resolves to the ids of the failed messages. */
async function invoke(
  { application, env }: LambdaDeps,
  messages: readonly Message[],
  signal: AbortSignal,
): Promise<ReadonlySet<string>> {
  const ids = new Set(messages.map(({ id }) => id));
  const causesRepeat = (response: BatchResponse): boolean => {
    const failed = readFailedIds(response, ids);
    return messages.length > 1 && messages.filter(({ id }) => failed.has(id)).some(runsAlone);
  };
  const body = encodeSqsEvent(messages, env);
  const batch = { queue: messages[0]?.queue ?? "", messages, body, causesRepeat };
  try {
    return readFailedIds(await application.runBatch(batch, signal), ids);
  } catch (thrown) {
    const error = errorInResponse(thrown) ?? thrown;
    if (!(error instanceof FunctionError)) throw error;
    if (error.isInitError) throw new Unavailable(String(error));
    // The batch processor has already tried each record, so halving the batch would find no good one.
    if (error.isFullBatchFailure && messages.length > 1) return ids;
    throw error;
  }
}

/** The emulator reports a runtime that has exited with status 502 and an error document. */
function errorInResponse(error: unknown): FunctionError | undefined {
  const body = error instanceof JobFailure && "body" in error ? error.body : undefined;
  return Buffer.isBuffer(body) ? emulatorErrorOf(parseJson(body.toString())) : undefined;
}
