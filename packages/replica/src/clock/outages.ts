/** The decisions with which a leader keeps an outage from using up the retention periods of its group's messages. */
import { OUTAGE_MS_MIN, type QueueMachine } from "@kqueuey/queue";
import { UNCONDITIONAL_CATCH_UP_MS } from "./cluster-clock.ts";

/**
 * Returns whether an entry with the time `clusterMs` is the first after an outage. A serving leader writes no entries
 * while its group has no timer, so a gap is no evidence of an outage then.
 */
export function endsOutage(machine: QueueMachine, clusterMs: number, isServing: boolean): boolean {
  if (clusterMs - machine.now < OUTAGE_MS_MIN || !machine.retentionSkipsOutages) return false;
  return !isServing || machine.nextDue() !== undefined;
}

/**
 * Returns the cluster time beyond which a new leader should not advance. Below feature level 7 an outage counts toward
 * retention, so the leader leaves the workers a day for the oldest message.
 */
export function catchUpLimit(machine: QueueMachine): number {
  if (machine.retentionSkipsOutages) return Number.POSITIVE_INFINITY;
  return machine.retentionDueMs - UNCONDITIONAL_CATCH_UP_MS;
}
