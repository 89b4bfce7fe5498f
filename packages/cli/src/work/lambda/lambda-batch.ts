/**
 * Invokes a Lambda handler with one batch, and marks the messages that it lists as failed.
 *
 * A listed message normally uses an attempt and waits for its retry. In two cases it first runs again alone, uncounted:
 * - It is on its last attempt. The list has no reasons, but Powertools' batch processor throws if every record fails,
 *   so an invocation with one record yields the exception for the dead letter.
 * - It follows another failure in a FIFO batch. Such handlers stop at the first failure and list all the remaining
 *   messages, even those of other groups, without having processed them.
 */
import type { BatchContext, Message } from "@kqueuey/client";
import { type BatchApplication, JobFailure, Unavailable } from "../application.ts";
import type { Environment } from "../job-metadata.ts";
import { readFailedIds } from "./batch-response.ts";
import { emulatorErrorOf, FunctionError, parseJson } from "./function-error.ts";
import { encodeSqsEvent } from "./sqs-event.ts";

interface LambdaDeps {
  readonly application: Pick<BatchApplication, "runBatch">;
  readonly env: Environment;
}

/** Runs one invocation. It rejects as `BatchApplication.runBatch` does. */
export async function runLambdaBatch(
  deps: LambdaDeps,
  messages: readonly Message[],
  batch: Pick<BatchContext, "signal" | "fail" | "retryAlone">,
): Promise<void> {
  const ids = await invoke(deps, messages, batch.signal);
  for (const [index, message] of messages.filter(({ id }) => ids.has(id)).entries()) {
    const error = new JobFailure("the handler listed the message in batchItemFailures");
    const mayBeUnprocessed = index > 0 && message.sequenceNumber !== undefined;
    if (mayBeUnprocessed || message.isLastAttempt !== false) batch.retryAlone(message, error);
    else batch.fail(message, error);
  }
}

/** Resolves to the ids of the failed messages. */
async function invoke(
  { application, env }: LambdaDeps,
  messages: readonly Message[],
  signal: AbortSignal,
): Promise<ReadonlySet<string>> {
  const ids = new Set(messages.map(({ id }) => id));
  const batch = { queue: messages[0]?.queue ?? "", messages, body: encodeSqsEvent(messages, env) };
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
