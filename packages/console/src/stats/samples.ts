/** Records each queue's statistics while the page is open, and merges them with the samples that the node stores. */
import type { QueueSample, QueueStats } from "@kqueuey/contract";

/** One sample of a queue's message counts and per-second rates. */
export interface Point {
  readonly atMs: number;
  readonly available: number;
  readonly inFlight: number;
  readonly delayed: number;
  readonly sent: number;
  readonly received: number;
  readonly deleted: number;
  readonly failed: number;
  /** For a sample that the node stored, the longest time until the next one that is not a gap. */
  readonly gapMs?: number;
}

/** How long live samples are kept, which is the time span of the sparklines. */
export const SAMPLES_KEPT_MS = 300_000;
/** A node samples every two seconds, and sends an update when something changed or after ten seconds. */
const SAMPLE_INTERVAL_MS = 2_000;
const SILENCE_MS = 13_000;
/** Bounds memory use when the user scrolls through thousands of queues. */
const QUEUES_MAX = 500;

/** The key for the totals of all queues. No queue can have this name. */
export const ALL_QUEUES = "";

const samplesByQueue = new Map<string, readonly Point[]>();

/** Adds a sample of a queue and drops expired ones. */
export function recordSample(stats: QueueStats, atMs: number): void {
  const before = samplesByQueue.get(stats.queue) ?? [];
  // Also drop samples from the future, which remain after the clock is set back.
  const kept = before.filter((point) => point.atMs > atMs - SAMPLES_KEPT_MS && point.atMs < atMs);
  const last = kept.at(-1);
  const silentMs = atMs - (last?.atMs ?? atMs);
  // No update means no change. Repeat the last sample, so that the chart shows a step and not a slope.
  if (last !== undefined && silentMs > 1.5 * SAMPLE_INTERVAL_MS && silentMs <= SILENCE_MS) {
    kept.push({ ...last, atMs: atMs - SAMPLE_INTERVAL_MS });
  }
  // Reinsert the entry, so that the least recently updated queue is evicted first.
  samplesByQueue.delete(stats.queue);
  samplesByQueue.set(stats.queue, [...kept, pointOf(stats, atMs)]);
  const [oldest] = samplesByQueue.keys();
  if (samplesByQueue.size > QUEUES_MAX && oldest !== undefined) samplesByQueue.delete(oldest);
}

function pointOf(stats: QueueStats | QueueSample, atMs: number): Point {
  return {
    atMs,
    available: stats.available,
    inFlight: stats.inFlight,
    delayed: stats.delayed,
    sent: stats.sentPerSecond,
    received: stats.receivedPerSecond,
    deleted: stats.deletedPerSecond,
    failed: stats.failedPerSecond,
  };
}

/** Whether samples are missing between two times, in which case a chart draws no line there. */
export function isGap(fromMs: number, toMs: number, gapMs: number = SILENCE_MS): boolean {
  return toMs - fromMs > gapMs;
}

/** Returns a queue's live samples, oldest first. */
export function samplesOf(queue: string): readonly Point[] {
  return samplesByQueue.get(queue) ?? [];
}

/** The time between the samples that a node stores. Two missing samples make a gap. */
const STORED_INTERVAL_MS = 30_000;

/** Converts the node's samples. If the browser's clock is behind the node's, they are shifted to end at `nowMs`. */
export function storedPointsOf(samples: readonly QueueSample[], nowMs: number): readonly Point[] {
  const aheadMs = Math.max(0, Number(samples.at(-1)?.atMs ?? 0) - nowMs);
  const gapMs = 2.5 * STORED_INTERVAL_MS;
  return samples.map((sample) => ({ gapMs, ...pointOf(sample, Number(sample.atMs) - aheadMs) }));
}

/** Returns the live samples, and the stored ones for the times without live samples. All lists are oldest first. */
export function mergeSamples(stored: readonly Point[], live: readonly Point[]): readonly Point[] {
  let next = 0;
  const uncovered = stored.filter(({ atMs }) => {
    while ((live[next]?.atMs ?? Number.POSITIVE_INFINITY) < atMs) next++;
    const [before, after] = [live[next - 1], live[next]];
    if (after === undefined) return before === undefined || isGap(before.atMs, atMs);
    return after.atMs !== atMs && (before === undefined || isGap(before.atMs, after.atMs));
  });
  return [...uncovered, ...live].sort((a, b) => a.atMs - b.atMs);
}
