/**
 * The features that only some kinds of queue have. The broker enforces this table. YAML files, `kqueuey apply` and the
 * console read it to report a conflict before they make a call.
 */
import { JOBS_LEVEL, UNIFORM_LEVEL } from "./feature-levels.ts";

/** What decides which features a queue has. */
export interface QueueKind {
  readonly isFifo: boolean;
  /** Whether it has more than one partition or, below `UNIFORM_LEVEL`, has ever been partitioned. */
  readonly isPartitioned: boolean;
}

/** The name of a row of `QUEUE_FEATURES`. */
export type QueueFeature =
  | "fifo"
  | "fairness"
  | "priority"
  | "slots"
  | "limits"
  | "groupLimits"
  | "holds"
  | "maxLength"
  | "history"
  | "schedules";

/** The feature level from which a kind of queue has a feature, or the reason why it never has it. */
type Support = number | { readonly never: string };
/** A queue is either standard or FIFO. If it is also partitioned, it needs the support of both its columns. */
type Column = "standard" | "fifo" | "partitioned";

interface FeatureRow extends Readonly<Record<Column, Support>> {
  /** Names the feature in an error message. */
  readonly noun: string;
}

const COUNTS_SEPARATELY = { never: "each partition would count separately" };

/** The support for each feature in each kind of queue. */
export const QUEUE_FEATURES: Readonly<Record<QueueFeature, FeatureRow>> = {
  fifo: {
    noun: "FIFO settings",
    standard: { never: "they deliver in any order" },
    fifo: 1,
    partitioned: 1,
  },
  fairness: {
    noun: "fairness",
    standard: 1,
    fifo: { never: "they deliver in the order of sending" },
    partitioned: 1,
  },
  priority: {
    noun: "priorities",
    standard: JOBS_LEVEL,
    fifo: { never: "they deliver in the order of sending" },
    partitioned: JOBS_LEVEL,
  },
  slots: {
    noun: "slots",
    standard: JOBS_LEVEL,
    fifo: { never: "replacing a message would change the order of its group" },
    partitioned: UNIFORM_LEVEL,
  },
  limits: {
    noun: "a queue-wide rate or concurrency limit",
    standard: JOBS_LEVEL,
    fifo: JOBS_LEVEL,
    partitioned: COUNTS_SEPARATELY,
  },
  groupLimits: {
    noun: "limits per message group",
    standard: JOBS_LEVEL,
    fifo: JOBS_LEVEL,
    partitioned: UNIFORM_LEVEL,
  },
  holds: {
    noun: "holding a message group",
    standard: JOBS_LEVEL,
    fifo: JOBS_LEVEL,
    partitioned: UNIFORM_LEVEL,
  },
  maxLength: {
    noun: "a maximum number of messages",
    standard: JOBS_LEVEL,
    fifo: JOBS_LEVEL,
    partitioned: COUNTS_SEPARATELY,
  },
  history: {
    noun: "history",
    standard: UNIFORM_LEVEL,
    fifo: UNIFORM_LEVEL,
    partitioned: UNIFORM_LEVEL,
  },
  schedules: {
    noun: "schedules",
    standard: JOBS_LEVEL,
    fifo: JOBS_LEVEL,
    partitioned: UNIFORM_LEVEL,
  },
};

const ADVICE: Readonly<Record<Column, string>> = {
  standard: "use a FIFO queue",
  fifo: "use a standard queue",
  partitioned: "use a queue without partitions",
};

/**
 * Returns the property of a queue that rules a feature out, or undefined if the queue can have it. A caller that does
 * not know the cluster's feature level leaves it out, and learns only what no level allows.
 */
export function excludedBy(
  feature: QueueFeature,
  { isFifo, isPartitioned }: QueueKind,
  level: number = Number.POSITIVE_INFINITY,
): Column | undefined {
  const row = QUEUE_FEATURES[feature];
  const type = isFifo ? "fifo" : "standard";
  if (!isReached(row[type], level)) return type;
  return isPartitioned && !isReached(row.partitioned, level) ? "partitioned" : undefined;
}

/** Like `excludedBy`, but returns an error message. `advice` replaces the advice to use another kind of queue. */
export function whyUnsupported(
  feature: QueueFeature,
  kind: QueueKind,
  level?: number,
  advice?: string,
): string | undefined {
  const column = excludedBy(feature, kind, level);
  if (column === undefined) return undefined;
  const { noun, [column]: support } = QUEUE_FEATURES[feature];
  const refusal = `${column === "fifo" ? "FIFO" : column} queues do not support ${noun}`;
  return typeof support === "number"
    ? `${refusal} below feature level ${support}: upgrade all nodes, then run kqueuey cluster upgrade`
    : `${refusal}, because ${support.never}: ${advice ?? ADVICE[column]}`;
}

function isReached(support: Support, level: number): boolean {
  return typeof support === "number" && support <= level;
}
