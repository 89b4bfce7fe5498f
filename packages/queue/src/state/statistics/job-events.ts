/**
 * Counts what fails, delays, drops or refuses the messages of a queue. The counts are not replicated: each replica
 * derives them while it applies entries, from 0 whenever it loads its state.
 */

/** The counted events. */
export const JOB_EVENTS = [
  /** A worker reported a failure. */
  "failed",
  "leaseExpired",
  "deadLettered",
  /** A message reached the end of its time to live. */
  "ttlExpired",
  "cancelled",
  /** A newer message of the same slot took a message's place. */
  "replaced",
  /** The queue was full when a message was sent. */
  "refused",
  /** A receive reached the queue's limit, or a message group was parked because of its own. */
  "limited",
  /** A schedule sent a message. */
  "scheduled",
  /** A schedule left out a tick, because it was missed, would have overlapped, or found the queue full. */
  "tickSkipped",
  /** A follow-up message was dropped, because its queue had been deleted. */
  "undeliverable",
] as const;
/** One of `JOB_EVENTS`. */
export type JobEvent = (typeof JOB_EVENTS)[number];
/** The number of times that each event has happened. An event that has not happened is absent. */
export type JobEventCounts = Partial<Record<JobEvent, number>>;

/** Counts an event of a queue. */
export function countEvent(
  queue: { events: JobEventCounts | undefined },
  event: JobEvent,
  count = 1,
): void {
  queue.events ??= {};
  queue.events[event] = (queue.events[event] ?? 0) + count;
}
