/** Tells from a queue's statistics alone why its available messages are not being delivered. */
import { isFifoQueueName } from "@kqueuey/contract";
import type { QueueStats } from "../inspect-api.ts";

/** `blocked` applies to a FIFO message group. A dead-letter queue is normally `unconsumed`. `limited` is no fault. */
type BacklogProblem = "blocked" | "unconsumed" | "paused" | "limited";

/** A backlog can count as stalled once its oldest message has this age. */
const STALLED_MS = 60_000;
/** A queue with fewer receives is idle. The rate need not be 0, because an idle leader averages over a long time. */
const IDLE_PER_SECOND = 0.05;

/** Returns why the queue's available messages are not being delivered, or undefined if nothing is wrong. */
export function diagnoseBacklog(backlog: QueueStats): BacklogProblem | undefined {
  const { queue, available, inFlight, receivedPerSecond, receivesWaiting } = backlog;
  if (available === 0) return undefined;
  if (backlog.isPaused) return "paused";
  if (!isOldBacklog(backlog)) return undefined;
  const isIdle = receivedPerSecond < IDLE_PER_SECOND;
  const isUnattended = isIdle && inFlight === 0 && receivesWaiting === 0;
  // Under a slow rate limit, a worker that polls without waiting shows only in the number of workers.
  if (backlog.limitedBy !== undefined)
    return isUnattended && backlog.workers === 0 ? "unconsumed" : "limited";
  if (isUnattended) return "unconsumed";
  // A receive waits despite available messages only if their groups are held back by earlier messages.
  return isFifoQueueName(queue) && (isIdle || receivesWaiting > 0) ? "blocked" : undefined;
}

/** Whether the queue's oldest message is old enough for the backlog to count as stalled. */
export function isOldBacklog({ oldestMs }: QueueStats): boolean {
  return oldestMs >= STALLED_MS;
}
