/** The reference implementation of claims, crashes, interruptions and the grace after an outage. */

import type { Message } from "./model.ts";

/** The longest time from a grant to the end of its lease. */
export const LEASE_TOTAL_MS_MAX = 43_200_000;
const GRACE_MS = 15_000;
const GRACES_MAX = 15;
const INTERRUPTIONS_MAX = 10;

/** Protects a message's last lease if it is a worker's. Unlike the state machine, the model visits every message. */
export function grantGrace({ grant }: Message, now: number): void {
  const worker = grant?.worker;
  if (worker !== undefined && worker.startedAt < now)
    worker.graceUntil = Math.min(now + GRACE_MS, worker.startedAt + LEASE_TOTAL_MS_MAX);
}

/** Returns the cluster time until which a grace protects the lease of a message, or 0. */
export function graceUntil({ grant }: Message): number {
  return grant?.worker !== undefined && grant.worker.graces < GRACES_MAX
    ? grant.worker.graceUntil
    : 0;
}

/** Counts an interruption, and returns whether it uses no attempt. */
export function tryInterrupt(message: Message): boolean {
  message.interruptions += 1;
  return message.interruptions <= INTERRUPTIONS_MAX;
}

/** Takes back the latest grant. If a history records its run, a cancelled message keeps the attempt. */
export function uncountGrant(message: Message, isRecorded: boolean): void {
  if (isRecorded && message.job?.endsAs) return;
  if (isRecorded) message.uncountedToken = message.token;
  message.count -= 1;
  message.token = 0;
}

/** Records the end of a counted attempt. */
export function endAttempt(message: Message, isCrash: boolean): void {
  const { grant } = message;
  if (grant?.worker !== undefined) grant.worker.isUnclaimed = false;
  message.stoppingToken = undefined;
  if (!isCrash) message.crashes = [];
  else if (grant?.worker !== undefined) message.crashes.push(grant.token);
}

/** Forgets the crash of the message's current lease, which is being revived or undone. */
export function forgetCrash(message: Message): void {
  message.crashes = message.crashes.filter((token) => token !== message.token);
}
