/** Checks the samples of a soak run for unbounded growth of memory, file descriptors, disk usage and latency. */
import type { Sample } from "./sample.ts";
import { type Bound, isBounded, type Point, type Trend, trendOf } from "./trend.ts";

/** The result of checking one measurement against its growth bound. */
export interface GrowthCheck {
  /** The name of the measurement, including its node. */
  readonly what: string;
  readonly unit: "MiB" | "ms" | "";
  readonly trend: Trend;
  readonly bound: Bound;
  readonly holds: boolean;
}

const MIB = 1_048_576;
/** A node that becomes leader for the first time fills its caches within this many seconds. */
const CACHE_FILL_S = 90;
/** A shorter half is not evaluated, because caches fill and code is compiled in the first minutes. */
const HALF_S_MIN = 300;

/**
 * The bounds, in MiB, milliseconds or descriptors. The fraction allows for fluctuation, the constant for small levels.
 */
const BOUNDS = {
  outsideHeap: { ofLevel: 0.1, plus: 24 },
  liveHeap: { ofLevel: 0.15, plus: 16 },
  fileDescriptors: { ofLevel: 0, plus: 6 },
  disk: { ofLevel: 0.2, plus: 96 },
  latencyP50: { ofLevel: 0.5, plus: 10 },
  latencyP99: { ofLevel: 0.5, plus: 100 },
  loop: { ofLevel: 0.5, plus: 20 },
} as const satisfies Readonly<Record<string, Bound>>;

/** Describes each measurement that grew beyond its bound in a run of `soakS` seconds. */
export function describeGrowth(samples: readonly Sample[], soakS: number): string[] {
  return checkGrowth(samples, soakS / 2)
    .filter(({ holds }) => !holds)
    .map(({ what, unit, trend }) => `${what} keeps growing: by ${trend.growth.toFixed(1)} ${unit}`);
}

/** Checks the samples from `halfS` on, which are the second half of the run. */
export function checkGrowth(samples: readonly Sample[], halfS: number): readonly GrowthCheck[] {
  if (halfS < HALF_S_MIN) return [];
  const half = samples.filter(({ atS }) => atS >= halfS);
  const ids = [...new Set(half.flatMap(({ nodes }) => nodes.map(({ id }) => id)))].sort();
  return [
    ...ids.flatMap((id) => checkNode(half, id, cachesFullAt(samples, id))),
    ...checkSeries("send latency, median", "ms", {
      points: pointsOf(half, ({ p50Ms }) => p50Ms),
      bound: BOUNDS.latencyP50,
    }),
    ...checkSeries("send latency, 99th percentile", "ms", {
      points: pointsOf(half, ({ p99Ms }) => p99Ms),
      bound: BOUNDS.latencyP99,
    }),
  ];
}

/**
 * Returns when the node's latest process had filled its leader caches, or 0 if it never led. Earlier growth is
 * expected.
 */
function cachesFullAt(samples: readonly Sample[], id: number): number {
  const pidIn = ({ nodes }: Sample): number | undefined => nodes.find((one) => one.id === id)?.pid;
  const pid = samples.map(pidIn).findLast((each) => each !== undefined);
  const first = samples.find((sample) => sample.leader === id && pidIn(sample) === pid);
  return first === undefined ? 0 : first.atS + CACHE_FILL_S;
}

/** Checks one node. If its process restarted, only disk usage is checked, because a restart would hide a leak. */
function checkNode(half: readonly Sample[], id: number, fullS: number): readonly GrowthCheck[] {
  const seen = half.flatMap(({ atS, nodes }) => {
    const node = nodes.find((one) => one.id === id);
    return node === undefined ? [] : [{ atS, ...node }];
  });
  const node = (what: string): string => `node ${id}, ${what}`;
  const disk = checkSeries(node("disk"), "MiB", {
    points: seen.map(({ atS, diskBytes }) => ({ atS, value: diskBytes / MIB })),
    bound: BOUNDS.disk,
  });
  if (new Set(seen.map(({ pid }) => pid)).size > 1) return disk;
  const full = seen.filter(({ atS }) => atS >= fullS);
  return [
    ...checkSeries(node("memory outside the heap"), "MiB", {
      points: full.map(({ atS, outsideHeapBytes }) => ({ atS, value: outsideHeapBytes / MIB })),
      bound: BOUNDS.outsideHeap,
    }),
    ...checkSeries(node("live heap"), "MiB", {
      points: full.map(({ atS, liveHeapBytes }) => ({ atS, value: liveHeapBytes / MIB })),
      bound: BOUNDS.liveHeap,
    }),
    ...checkSeries(node("file descriptors"), "", {
      // Clients follow the leaders. Their moves are several times the bound, so they would imitate or hide a leak.
      points: seen.map(({ atS, fileDescriptors, clientConnections }) => ({
        atS,
        value: fileDescriptors - clientConnections,
      })),
      bound: BOUNDS.fileDescriptors,
    }),
    ...checkSeries(node("event loop delay"), "ms", {
      points: seen.map(({ atS, loopMs }) => ({ atS, value: loopMs })),
      bound: BOUNDS.loop,
    }),
    ...disk,
  ];
}

function checkSeries(
  what: string,
  unit: GrowthCheck["unit"],
  { points, bound }: { readonly points: readonly Point[]; readonly bound: Bound },
): readonly GrowthCheck[] {
  const trend = trendOf(points);
  if (trend === undefined) return [];
  return [{ what, unit, trend, bound, holds: isBounded(trend, bound) }];
}

function pointsOf(
  samples: readonly Sample[],
  read: (sample: Sample) => number | undefined,
): readonly Point[] {
  return samples.flatMap((sample) => {
    const value = read(sample);
    return value === undefined ? [] : [{ atS: sample.atS, value }];
  });
}
