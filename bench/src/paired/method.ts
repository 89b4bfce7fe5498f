/** The rows of the main benchmarks, and the sizes and durations with which they are measured. */
import type { SamplingOptions } from "./sampling.ts";

/** The rows that `--rows` selects, in the order in which they are measured. */
export const ROWS = [
  { name: "sqs", title: "signed SQS calls with an SDK's headers, over all three nodes" },
  { name: "elasticmq", title: "the same calls, relative to a warm ElasticMQ" },
  { name: "idle", title: "their rate after 150 idle seconds, relative to the warm rate" },
  { name: "batches", title: "batches of 1,000 messages" },
  { name: "single-messages", title: "one message per call" },
  { name: "backlog", title: "batches with a backlog of a million, relative to none" },
  { name: "restart", title: "a restart with 10 million messages, relative to an empty cluster" },
  {
    name: "restart-reads",
    title: "bytes read by a restart with 1 KiB bodies, relative to those stored",
  },
] as const;

/** The name of a row of the main benchmarks. */
export type RowName = (typeof ROWS)[number]["name"];

/** On two cores, V8's compiler threads compete with the nodes for about this long. */
export const PAIRED_WARM_UP_SECONDS = 30;

/** The default number of samples of each subject. */
export const DEFAULT_PAIRS = 12;

/** The parameters of one run of the main benchmarks. */
export interface Method extends SamplingOptions {
  readonly rows: readonly RowName[];
  readonly idleSeconds: number;
  readonly backlogMessages: number;
  readonly restartMessages: number;
  readonly restartReadsMessages: number;
}

/** Completes the user's choices. `scalePercent` scales the backlogs and the idle time. */
export function createMethod(
  chosen: Pick<Method, "rows" | "pairs" | "warmUpSeconds">,
  scalePercent: number,
): Method {
  const scaled = (value: number): number => Math.ceil((value * scalePercent) / 100);
  return {
    sampleMs: 1_000,
    // V8 may wait 100 seconds before it discards compiled code.
    idleSeconds: scaled(150),
    backlogMessages: scaled(1_000_000),
    restartMessages: scaled(10_000_000),
    restartReadsMessages: scaled(2_000_000),
    ...chosen,
  };
}
