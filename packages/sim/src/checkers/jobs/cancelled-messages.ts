/**
 * Checks that no client receives a message after the entry that cancelled it, or that replaced it in its slot. A
 * cancellation by filter is also checked without the model's scan. `job-state` checks that it cancels nothing else, and
 * `responses` checks its counts.
 */
import { toHex } from "@kqueuey/base";
import { isSameParent } from "../../auditor/jobs/fan-in-model.ts";
import type { Message } from "../../auditor/model.ts";
import type { Scan } from "../../history/event.ts";
import { keyOf } from "../../workload/commands.ts";
import { clusterTimeBefore, type JobCheck, type JobQueue } from "./job-facts.ts";

/** Compares each delivery with the time at which the model removed the message, and with the scans of the clients. */
export const cancelledMessages: JobCheck = {
  name: "cancelled-messages",
  promise: "a cancelled message is never delivered afterwards",
  *check({ queues, calls }) {
    for (const { body, grantedAt, message } of queues.flatMap(({ deliveries }) => deliveries)) {
      if (message?.fate !== "cancelled" && message?.fate !== "replaced") continue;
      if (grantedAt > message.leftAtMs)
        yield `${body} was ${message.fate} at ${message.leftAtMs}, but granted at ${grantedAt}`;
    }
    for (const { invoked, completed } of calls) {
      const scan = invoked.operation.kind === "job" ? invoked.operation.scan : undefined;
      // A repeated call returns the counts of the original one, and passes no message that has arrived since.
      if (scan?.includesRunning !== true || invoked.repeats !== undefined) continue;
      const queue = queues.find(({ model }) => model.id === scan.partition);
      if (queue === undefined || completed?.response.kind !== "job") continue;
      const passed = { ...scan, end: completed.response.next ?? 0 };
      yield* checkScan(queue, passed, { fromMs: invoked.atMs, untilMs: completed.atMs });
    }
  },
};

/** Of the matching messages that were stored before the call, only one that has been in the outbox may still start. */
function* checkScan(
  queue: JobQueue,
  scan: Scan,
  call: { readonly fromMs: number; readonly untilMs: number },
): Iterable<string> {
  const key = scan.group === undefined ? undefined : toHex(keyOf(scan.group));
  const endedAt = clusterTimeBefore(queue, call.untilMs + 1);
  for (const { body, grantedAt, message } of queue.deliveries) {
    if (grantedAt <= endedAt || message === undefined) continue;
    const { group, arrivedAt, departures } = message;
    if ((key ?? group) !== group || !isMatch(message, scan)) continue;
    if (departures.length === 0 && queue.log.timeOf(arrivedAt) < call.fromMs)
      yield `a scan for ${body} had passed it by ${endedAt}, but it was granted at ${grantedAt}`;
  }
}

/** Tests every condition except the message group. */
function isMatch({ sequence, source, job }: Message, scan: Scan): boolean {
  const { from, end, parents, skipsParents } = scan;
  if (sequence < from || sequence >= end || (scan.source ?? source) !== source) return false;
  if (skipsParents && job?.children !== undefined) return false;
  return parents?.some((each) => job?.place && isSameParent(each, job.place)) ?? true;
}
