/**
 * Decides how the leases of an exiting process end, after an uncaught exception or `process.exit`.
 *
 * - A job that has not started is returned without counting its delivery.
 * - A job that has ended gets the acknowledgement or release that was still unconfirmed.
 * - A running job of a stopping worker is treated as in any graceful shutdown, which never uses the last attempt.
 * - Any other running job has failed, and may have caused the exit.
 */
import type { Leased } from "../consumer/lease-batch.ts";
import { releaseEntryOf } from "../consumer/receipt-call.ts";
import { BATCH_MAX, groupOf } from "../consumer/receipt-groups.ts";
import type { LeaseEnding } from "../consumer/receipt-operation.ts";
import { defaultRetryDelay } from "../failures/retry-delays.ts";
import type { ExitCall } from "./thread-messages.ts";

/** The failure reason of a job that a graceful shutdown has interrupted. */
export const STOPPED = "the worker stopped while processing this message";
const EXITED = "the worker's process exited while processing this message";

/** Returns the calls that end the leases, each with one action for one Raft group. */
export function exitCallsOf(messages: readonly Leased[]): ExitCall[] {
  const calls: { queue: string; action: LeaseEnding["action"]; endings: LeaseEnding[] }[] = [];
  const open = new Map<string, LeaseEnding[]>();
  for (const message of messages) {
    const { queue } = message;
    const ending = message.ending ?? endingOf(message);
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

function endingOf(message: Leased): LeaseEnding {
  const { receipt, batch, isStarted, isLastAttempt } = message;
  const isStopping = batch?.policy.isStopping?.() === true;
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
