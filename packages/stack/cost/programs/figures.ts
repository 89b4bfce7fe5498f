/** The figures that are measured for every program. */
import type { Amounts } from "../measurement.ts";

/** The name of each figure in the reports and in figures.json. */
export const FIGURE = {
  memory: "peak memory in KiB",
  reads: "KiB read",
  wait: "longest wait in ms",
  refusals: "refused sends",
  restarts: "worker restarts",
  lost: "lost jobs",
} as const;

/**
 * The smallest tolerances. Some figures are tiny and equal for all seeds, such as a wait of 7 ms. One more round trip
 * would exceed a relative tolerance of such a figure, although no user could notice it.
 */
export const TOLERANCE_MIN: Amounts = {
  [FIGURE.memory]: 16,
  [FIGURE.reads]: 256,
  [FIGURE.wait]: 100,
};
