/**
 * The features that only some kinds of queue have. The broker enforces this table. YAML files, `kqueuey apply` and the
 * console read it to report a conflict before they make a call.
 */

/** What decides which features a queue has. */
export interface QueueKind {
  readonly isFifo: boolean;
  /** Whether it has more than one partition. */
  readonly isPartitioned: boolean;
}

/** The name of a row of `QUEUE_FEATURES`. */
export type QueueFeature = "fifo" | "fairness" | "priority" | "slots" | "limits" | "maxLength";

/** A queue is either standard or FIFO. If it is also partitioned, it needs the support of both its columns. */
type Column = "standard" | "fifo" | "partitioned";

/** A column has the reason why that kind of queue lacks the feature, and is absent if it has the feature. */
interface FeatureRow extends Readonly<Partial<Record<Column, string>>> {
  /** Names the feature in an error message. */
  readonly noun: string;
}

const COUNTS_SEPARATELY = "each partition would count separately";

/** The support for each feature in each kind of queue. */
export const QUEUE_FEATURES: Readonly<Record<QueueFeature, FeatureRow>> = {
  fifo: {
    noun: "FIFO settings",
    standard: "they deliver in any order",
  },
  fairness: {
    noun: "fairness",
    fifo: "they deliver in the order of sending",
  },
  priority: {
    noun: "priorities",
    fifo: "they deliver in the order of sending",
  },
  slots: {
    noun: "slots",
    fifo: "replacing a message would change the order of its group",
  },
  limits: {
    noun: "a queue-wide rate or concurrency limit",
    partitioned: COUNTS_SEPARATELY,
  },
  maxLength: {
    noun: "a maximum number of messages",
    partitioned: COUNTS_SEPARATELY,
  },
};

const ADVICE: Readonly<Record<Column, string>> = {
  standard: "use a FIFO queue",
  fifo: "use a standard queue",
  partitioned: "use a queue without partitions",
};

/** Returns the property of a queue that rules a feature out, or undefined if the queue can have it. */
export function excludedBy(
  feature: QueueFeature,
  { isFifo, isPartitioned }: QueueKind,
): Column | undefined {
  const row = QUEUE_FEATURES[feature];
  const type = isFifo ? "fifo" : "standard";
  if (row[type] !== undefined) return type;
  return isPartitioned && row.partitioned !== undefined ? "partitioned" : undefined;
}

/** Like `excludedBy`, but returns an error message. `advice` replaces the advice to use another kind of queue. */
export function whyUnsupported(
  feature: QueueFeature,
  kind: QueueKind,
  advice?: string,
): string | undefined {
  const column = excludedBy(feature, kind);
  if (column === undefined) return undefined;
  const { noun, [column]: reason } = QUEUE_FEATURES[feature];
  const refusal = `${column === "fifo" ? "FIFO" : column} queues do not support ${noun}`;
  return `${refusal}, because ${reason}: ${advice ?? ADVICE[column]}`;
}
