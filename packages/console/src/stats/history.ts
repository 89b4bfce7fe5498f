/** Records each queue's statistics while the page is open, for the charts and sparklines. */
import type { QueueStats } from "@kqueuey/contract";

/** One sample of a queue's message counts and per-second rates. */
export interface Point {
  readonly atMs: number;
  readonly available: number;
  readonly inFlight: number;
  readonly delayed: number;
  readonly sent: number;
  readonly received: number;
  readonly deleted: number;
}

/** How long samples are kept, which is the time span of the charts. */
export const HISTORY_MS = 300_000;
/** A node samples every two seconds, and sends an update when something changed or after ten seconds. */
const SAMPLE_INTERVAL_MS = 2_000;
const SILENCE_MS = 13_000;
/** Bounds memory use when the user scrolls through thousands of queues. */
const QUEUES_MAX = 500;

/** The key for the totals of all queues. No queue can have this name. */
export const ALL_QUEUES = "";

const histories = new Map<string, readonly Point[]>();

/** Adds a sample to a queue's history and drops expired ones. */
export function recordSample(stats: QueueStats, atMs: number): void {
  const before = histories.get(stats.queue) ?? [];
  // Also drop samples from the future, which remain after the clock is set back.
  const kept = before.filter((point) => point.atMs > atMs - HISTORY_MS && point.atMs < atMs);
  const last = kept.at(-1);
  const silentMs = atMs - (last?.atMs ?? atMs);
  // No update means no change. Repeat the last sample, so that the chart shows a step and not a slope.
  if (last !== undefined && silentMs > 1.5 * SAMPLE_INTERVAL_MS && silentMs <= SILENCE_MS) {
    kept.push({ ...last, atMs: atMs - SAMPLE_INTERVAL_MS });
  }
  // Reinsert the entry, so that the least recently updated queue is evicted first.
  histories.delete(stats.queue);
  histories.set(stats.queue, [
    ...kept,
    {
      atMs,
      available: stats.available,
      inFlight: stats.inFlight,
      delayed: stats.delayed,
      sent: stats.sentPerSecond,
      received: stats.receivedPerSecond,
      deleted: stats.deletedPerSecond,
    },
  ]);
  const [oldest] = histories.keys();
  if (histories.size > QUEUES_MAX && oldest !== undefined) histories.delete(oldest);
}

/** Whether samples are missing between two times, in which case a chart draws no line there. */
export function isGap(fromMs: number, toMs: number): boolean {
  return toMs - fromMs > SILENCE_MS;
}

/** Returns a queue's samples, oldest first. */
export function historyOf(queue: string): readonly Point[] {
  return histories.get(queue) ?? [];
}
