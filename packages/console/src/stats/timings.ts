/** Samples the wait and run times from a queue's history, and computes their percentiles over time. */
import { inspectApi } from "../api/clients.ts";

/** The times of one message that finished with an attempt. */
export interface Timing {
  readonly atMs: number;
  readonly waitMs: number;
  readonly runMs: number;
}

/** The median and the 95th percentile of a duration. */
export interface Percentiles {
  readonly median: number;
  readonly p95: number;
}

/** The percentiles of the messages that finished in one interval. */
export interface TimingPoint {
  readonly atMs: number;
  /** An interval in which nothing finished is not a gap in the data. */
  readonly gapMs: number;
  readonly wait: Percentiles;
  readonly run: Percentiles;
}

const PAGE_SIZE = 100;
/** The number of pages that the first load reads. Each later load reads only the newest page. */
const FIRST_PAGES = 20;
const TIMINGS_MAX = 10_000;
const INTERVALS = 40;

/** Adds the newest records of a queue's history to `known`. Both lists are newest first. */
export async function loadTimings(
  queue: string,
  known: readonly Timing[] | undefined,
  signal: AbortSignal,
): Promise<readonly Timing[]> {
  const timings: Timing[] = [];
  const newestMs = known?.[0]?.atMs ?? 0;
  const request = { queue, state: "finished", limit: PAGE_SIZE, bodyBytes: 0, after: 0n };
  for (let pages = 1; ; pages++) {
    const { messages, nextAfter } = await inspectApi.peekMessages(request, { signal });
    // The history is empty after a purge, and so is the sample.
    if (pages === 1 && messages.length === 0 && nextAfter === undefined) return [];
    for (const { finished } of messages) {
      if (finished?.runMs === undefined || finished.finishedAtMs <= newestMs) continue;
      const { finishedAtMs, waitMs, runMs } = finished;
      timings.push({ atMs: Number(finishedAtMs), waitMs: Number(waitMs), runMs: Number(runMs) });
    }
    if (nextAfter === undefined || known !== undefined || pages === FIRST_PAGES)
      return [...timings, ...(known ?? [])].sort((a, b) => b.atMs - a.atMs).slice(0, TIMINGS_MAX);
    request.after = nextAfter;
  }
}

/** Divides timings, which are newest first, into intervals of whole seconds. Returns one point each, oldest first. */
export function timingPointsOf(timings: readonly Timing[]): readonly TimingPoint[] {
  const spanMs = (timings[0]?.atMs ?? 0) - (timings.at(-1)?.atMs ?? 0);
  // The interval only ever doubles, so that the chart keeps its shape between refreshes.
  const intervalMs = 1_000 * 2 ** Math.max(0, Math.ceil(Math.log2(spanMs / INTERVALS / 1_000)));
  const intervals = new Map<number, Timing[]>();
  for (const timing of timings.toReversed()) {
    const startMs = timing.atMs - (timing.atMs % intervalMs);
    const members = intervals.get(startMs) ?? [];
    members.push(timing);
    intervals.set(startMs, members);
  }
  return [...intervals].map(([atMs, members]) => ({
    atMs,
    gapMs: Number.POSITIVE_INFINITY,
    ...summarize(members),
  }));
}

/** Returns the nearest-rank percentiles of the wait and run times. */
export function summarize(timings: readonly Timing[]): Pick<TimingPoint, "wait" | "run"> {
  const of = (field: "waitMs" | "runMs"): Percentiles => {
    const sorted = timings.map((timing) => timing[field]).sort((a, b) => a - b);
    const at = (share: number): number => sorted[Math.ceil(share * sorted.length) - 1] ?? 0;
    return { median: at(0.5), p95: at(0.95) };
  };
  return { wait: of("waitMs"), run: of("runMs") };
}
