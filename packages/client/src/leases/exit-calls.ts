/**
 * Decides how the leases of an exiting process end, after an uncaught exception or `process.exit`.
 *
 * - A job that has not started is returned without counting its delivery.
 * - A job that has ended gets the acknowledgement, completion or release that was still unconfirmed.
 * - A running job is released as interrupted if its worker was stopping, and otherwise as crashed.
 */
import { encodeCompleteRequest, WireWriter } from "@kqueuey/contract";
import type { Leased } from "../consumer/lease-batch.ts";
import { releaseEntryOf } from "../consumer/receipt-call.ts";
import { BATCH_MAX, groupOf } from "../consumer/receipt-groups.ts";
import type { LeaseEnding } from "../consumer/receipt-operation.ts";
import { releaseAtExit, requestFor } from "./job-ending.ts";
import type { ExitCall } from "./thread-messages.ts";

/** Returns the calls that end the leases. */
export function exitCallsOf(messages: readonly Leased[]): ExitCall[] {
  const isCompleting = ({ completion, ending }: Leased): boolean =>
    completion !== undefined && ending === undefined;
  const others = messages.filter((message) => !isCompleting(message));
  return [...receiptCallsOf(others), ...completionsOf(messages.filter(isCompleting))];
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
function receiptCallsOf(messages: readonly Leased[]): ExitCall[] {
  const calls: { queue: string; action: LeaseEnding["action"]; endings: LeaseEnding[] }[] = [];
  const open = new Map<string, LeaseEnding[]>();
  for (const message of messages) {
    const { queue } = message;
    const ending = message.ending ?? requestFor(releaseAtExit(message), message);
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
      request: { ...head, notBegun, entries },
    };
  });
}
