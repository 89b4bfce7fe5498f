/**
 * Decides how the leases of an exiting process end, after an uncaught exception or `process.exit`.
 *
 * - A job that has not started is returned without counting its delivery.
 * - A job that has ended gets the acknowledgement, completion or release that was still unconfirmed.
 * - A running job of a stopping worker is treated as in any graceful shutdown, which never uses the last attempt.
 *   That excludes a worker that was stopped because of a crash, or the job that causes it would run for ever.
 * - Any other running job has failed, and may have caused the exit.
 */
import { encodeCompleteRequest, WireWriter } from "@kqueuey/contract";
import type { Leased } from "../consumer/lease-batch.ts";
import { releaseEntryOf } from "../consumer/receipt-call.ts";
import { BATCH_MAX, groupOf } from "../consumer/receipt-groups.ts";
import type { LeaseEnding } from "../consumer/receipt-operation.ts";
import { defaultRetryDelay } from "../failures/retry-delays.ts";
import type { ExitCause } from "./exit-hooks.ts";
import type { ExitCall } from "./thread-messages.ts";

/** The failure reason of a job that a graceful shutdown has interrupted. */
export const STOPPED = "the worker stopped while processing this message";
const EXITED = "the worker's process exited while processing this message";
/** A failing exit this soon after `stop()` comes from an error handler, and not from a deadline for the shutdown. */
const CRASH_STOP_MS = 1_000;

/** Returns the calls that end the leases. */
export function exitCallsOf(messages: readonly Leased[], cause: ExitCause): ExitCall[] {
  const isCompleting = ({ completion, ending }: Leased): boolean =>
    completion !== undefined && ending === undefined;
  const others = messages.filter((message) => !isCompleting(message));
  return [...receiptCallsOf(others, cause), ...completionsOf(messages.filter(isCompleting))];
}

function completionsOf(messages: readonly Leased[]): ExitCall[] {
  const writer = new WireWriter();
  return messages
    .flatMap(({ queue, completion }) => (completion === undefined ? [] : { queue, ...completion }))
    .sort((a, b) => (a.turn?.number ?? 0) - (b.turn?.number ?? 0))
    .map(({ queue, turn, ...completion }) => {
      encodeCompleteRequest(writer, queue, { ...completion, requestId: "" });
      return { method: "Complete", request: writer.take(), isOrdered: turn !== undefined };
    });
}

/** Each call has one action for one Raft group. */
function receiptCallsOf(messages: readonly Leased[], cause: ExitCause): ExitCall[] {
  const calls: { queue: string; action: LeaseEnding["action"]; endings: LeaseEnding[] }[] = [];
  const open = new Map<string, LeaseEnding[]>();
  for (const message of messages) {
    const { queue } = message;
    const ending = message.ending ?? endingOf(message, cause);
    const key = `${queue} ${groupOf(ending.receipt)} ${ending.action}`;
    const endings = open.get(key) ?? [];
    if (endings.push(ending) === 1) calls.push({ queue, action: ending.action, endings });
    open.set(key, endings.length < BATCH_MAX ? endings : []);
  }
  return calls.map(({ queue, action, endings }): ExitCall => {
    const head = { queue, omitSuccesses: true };
    const entries = endings.map((ending) => releaseEntryOf(action, ending));
    if (action === "tombstone") {
      const receiptHandles = entries.map(({ receiptHandle }) => receiptHandle);
      return { method: "Tombstone", request: { ...head, receiptHandles } };
    }
    const notBegun = action === "releaseUnprocessed";
    return {
      method: "Release",
      request: { ...head, notBegun, entries: entries.map(withoutDefaults) },
    };
  });
}

function endingOf(message: Leased, cause: ExitCause): LeaseEnding {
  const { receipt, batch, isStarted, isLastAttempt } = message;
  const stoppingMs = batch?.policy.stoppingMs?.();
  const isStopping =
    stoppingMs !== undefined &&
    (cause === "success" || (cause === "failure" && stoppingMs > CRASH_STOP_MS));
  if (!isStarted || (isStopping && isLastAttempt !== false))
    return { action: "releaseUnprocessed", receipt, ms: 0 };
  if (isStopping) return { action: "release", receipt, ms: 0, failure: STOPPED };
  return {
    action: "release",
    receipt,
    ms: defaultRetryDelay(message),
    failure: EXITED,
    usesRetryPolicy: batch?.policy.usesRetryPolicy,
    hasCrashed: message.grant?.requiresClaims,
  };
}

/** A node of an earlier release may reject a JSON field that it does not know, even with its default value. */
function withoutDefaults(entry: object): object {
  return Object.fromEntries(Object.entries(entry).filter(([, value]) => Boolean(value)));
}
