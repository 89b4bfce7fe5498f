/**
 * The table of queue attributes. The APIs, the client, the CLI, YAML files, the console and the reference derive their
 * lists from it. Its keys are the fields of the protobuf messages, so a field without a row does not compile.
 *
 * A scalar attribute is a duration, size, count or flag, and each entry point has one adapter per type. A compound
 * attribute has a row for its names and availability, and its own parsers and form controls. The stored form and its
 * ranges are in the package `queue`, because an API limit must never change how an old Raft log decodes.
 */
import type { Message } from "@bufbuild/protobuf";
import type { JobAttributes } from "./gen/kqueuey/v1/job_types_pb.ts";
import type { QueueAttributes } from "./gen/kqueuey/v1/queue_pb.ts";
import { JOB_LIMITS } from "./job-limits.ts";
import { type Range, RELAXED_LIMITS } from "./limits.ts";
import type { QueueFeature } from "./queue-features.ts";

/** The attributes within `jobs`. The value 0, false or an empty value turns one off. */
export type JobAttributeName = Exclude<keyof JobAttributes, keyof Message>;
/** The name of any queue attribute. */
export type AttributeName =
  Exclude<keyof QueueAttributes, keyof Message | "jobs" | "retentionOff"> | JobAttributeName;

/** The type of an attribute in its protobuf message. */
export type AttributeValue<Name extends AttributeName> = NonNullable<
  (Omit<QueueAttributes, keyof Message> & Omit<JobAttributes, keyof Message>)[Name]
>;

interface CommonColumns {
  /** The feature that a queue needs while the attribute is on. Without one, every kind of queue can have it. */
  readonly feature?: QueueFeature;
  /** The key in a YAML file. */
  readonly yaml: string;
  /** The name that the console shows. The CLI shows it in lower case. */
  readonly label: string;
  /** One sentence for the console's form and the reference. */
  readonly description: string;
}

interface ScalarColumns extends CommonColumns {
  /** The name in the SQS API. It starts with `KQueuey.` if the attribute is within `jobs`. */
  readonly sqs: string;
  /** The option of `queue create` and `queue set`, and its help text. */
  readonly flag: `--${string}`;
  readonly help: string;
}

interface NumberColumns extends ScalarColumns {
  /** A duration is in ms and a size in bytes. */
  readonly type: "duration" | "size" | "count";
  /** The range of the native API. */
  readonly range: Range;
  /** Set if the attribute also accepts 0, which turns it off. Every attribute within `jobs` does. */
  readonly off?: 0;
}

interface FlagColumns extends ScalarColumns {
  readonly type: "flag";
  /** The help text of the option with `--no-`. */
  readonly helpOff: string;
}

interface CompoundColumns extends CommonColumns {
  readonly type: "compound";
  /** The name in the SQS API, if that API has the attribute. */
  readonly sqs?: string;
  /** The options that set its parts. */
  readonly flags: readonly `--${string}`[];
}

type JobColumns<Value> = Value extends number
  ? NumberColumns & { readonly off: 0 }
  : Value extends boolean
    ? FlagColumns & { readonly off: false }
    : CompoundColumns;

/** A flag has an off state, so it belongs within `jobs`. */
type BasicColumns<Value> = Value extends number
  ? NumberColumns & { readonly default: number }
  : Value extends boolean
    ? never
    : CompoundColumns;

/** The row of an attribute, whose columns follow from the place and type of its protobuf field. */
export type AttributeRow<Name extends AttributeName> = Name extends JobAttributeName
  ? JobColumns<AttributeValue<Name>> & {
      readonly within: "jobs";
      readonly sqs: `KQueuey.${string}`;
    }
  : BasicColumns<AttributeValue<Name>> & { readonly within?: undefined };

/** The attributes, in the order in which they are shown. Add a row at the end, because request ids cover the order. */
export const QUEUE_ATTRIBUTES: { readonly [Name in AttributeName]: AttributeRow<Name> } = {
  visibilityTimeoutMs: {
    type: "duration",
    range: RELAXED_LIMITS.visibilityTimeoutMs,
    default: 30_000,
    sqs: "VisibilityTimeout",
    yaml: "visibilityTimeout",
    flag: "--visibility-timeout",
    help: "how long a received message is leased: 0 to 12h",
    label: "Visibility timeout",
    description: "How long a received message is hidden before it is redelivered.",
  },
  delayMs: {
    type: "duration",
    range: RELAXED_LIMITS.delayMs,
    default: 0,
    sqs: "DelaySeconds",
    yaml: "delay",
    flag: "--delay",
    help: "delivery delay of new messages: 0 to 15m",
    label: "Delay",
    description: "How long a new message waits before it can be received.",
  },
  retentionMs: {
    type: "duration",
    range: RELAXED_LIMITS.retentionMs,
    off: 0,
    default: 0,
    sqs: "MessageRetentionPeriod",
    yaml: "retention",
    flag: "--retention",
    help: "delete messages after this period, even unprocessed ones: 1m to 49d, or off",
    label: "Retention",
    description: "Messages are deleted after this period, even if no worker has processed them.",
  },
  maximumMessageBytes: {
    type: "size",
    range: RELAXED_LIMITS.maximumMessageBytes,
    default: 1_048_576,
    sqs: "MaximumMessageSize",
    yaml: "maximumMessageSize",
    flag: "--maximum-message-size",
    help: "1KiB to 1MiB, including attributes",
    label: "Maximum message size",
    description: "The largest size of a message's body and attributes together.",
  },
  receiveWaitMs: {
    type: "duration",
    range: RELAXED_LIMITS.receiveWaitMs,
    default: 0,
    sqs: "ReceiveMessageWaitTimeSeconds",
    yaml: "receiveWait",
    flag: "--receive-wait",
    help: "default long-poll wait time: 0 to 20s",
    label: "Receive wait",
    description: "How long a receive waits for the first message.",
  },
  deadLetter: {
    type: "compound",
    sqs: "RedrivePolicy",
    yaml: "deadLetter",
    flags: ["--dead-letter-queue"],
    label: "Dead-letter queue",
    description: "A queue of your own that stores the messages that have used up their attempts.",
  },
  fifo: {
    type: "compound",
    feature: "fifo",
    sqs: "FifoQueue",
    yaml: "fifo",
    flags: ["--fifo", "--deduplication-scope", "--content-based-deduplication"],
    label: "FIFO",
    description: "Delivers the messages of each group in order, and drops duplicates.",
  },
  fairness: {
    type: "compound",
    feature: "fairness",
    yaml: "fairness",
    flags: ["--fairness-in-flight-min", "--fairness-in-flight-percent"],
    label: "Fairness",
    description:
      "When a message group counts as noisy in the statistics that correspond to those of Amazon SQS. It does not change the order of delivery.",
  },
  partitions: {
    type: "count",
    range: RELAXED_LIMITS.partitions,
    default: 1,
    sqs: "Partitions",
    yaml: "partitions",
    flag: "--partitions",
    help: "spread a busy queue over this many partitions: 1 to 64",
    label: "Partitions",
    description: "Spreads a busy queue over several nodes: 1 to 64.",
  },
  retry: {
    type: "compound",
    within: "jobs",
    sqs: "KQueuey.RetryPolicy",
    yaml: "retry",
    flags: ["--retry-initial", "--retry-max", "--retry-factor", "--retry-jitter"],
    label: "Retry policy",
    description: "Exponential backoff after a failed attempt or an expired lease.",
  },
  limit: {
    type: "compound",
    within: "jobs",
    feature: "limits",
    sqs: "KQueuey.Limit",
    yaml: "limit",
    flags: ["--rate", "--burst", "--in-flight"],
    label: "Queue limit",
    description: "Limits the rate and concurrency of deliveries, across all workers.",
  },
  groupLimit: {
    type: "compound",
    within: "jobs",
    sqs: "KQueuey.GroupLimit",
    yaml: "groupLimit",
    flags: ["--group-rate", "--group-burst", "--group-in-flight"],
    label: "Limit per group",
    description: "Limits the rate and concurrency of each message group separately.",
  },
  groupOverrides: {
    type: "compound",
    within: "jobs",
    sqs: "KQueuey.GroupOverrides",
    yaml: "groupOverrides",
    flags: ["--for-group"],
    label: "Groups with their own limit",
    description: "Replaces the limit per group for the listed message groups.",
  },
  maxMessages: {
    type: "count",
    range: JOB_LIMITS.maxMessages,
    off: 0,
    within: "jobs",
    feature: "maxLength",
    sqs: "KQueuey.MaxMessages",
    yaml: "maxMessages",
    flag: "--max-messages",
    help: "refuse sends while the queue holds this many messages",
    label: "Maximum length",
    description: "A full queue refuses sends.",
  },
  deadLetterExpired: {
    type: "flag",
    off: false,
    within: "jobs",
    sqs: "KQueuey.DeadLetterExpired",
    yaml: "deadLetterExpired",
    flag: "--dead-letter-expired",
    help: "dead-letter messages whose --ttl has ended",
    helpOff: "delete them instead",
    label: "Dead-letter expired messages",
    description: "Otherwise a message is deleted when its time to live ends.",
  },
  strictPriority: {
    type: "flag",
    off: false,
    within: "jobs",
    feature: "priority",
    sqs: "KQueuey.StrictPriority",
    yaml: "strictPriority",
    flag: "--strict-priority",
    help: "always deliver higher priorities first",
    helpOff: "give every tenth delivery to the oldest message",
    label: "Strict priority order",
    description: "Otherwise every tenth delivery is the oldest message of any priority.",
  },
  attempts: {
    type: "count",
    range: RELAXED_LIMITS.maximumReceives,
    off: 0,
    within: "jobs",
    sqs: "KQueuey.Attempts",
    yaml: "attempts",
    flag: "--attempts",
    help: "dead-letter a message after this many deliveries, or off; a new standard queue has 25",
    label: "Attempts",
    description:
      "A message becomes a dead letter after this many deliveries. No second queue is needed.",
  },
  historyMs: {
    type: "duration",
    range: { min: 1_000, max: 2_592_000_000 },
    off: 0,
    within: "jobs",
    sqs: "KQueuey.HistoryMs",
    yaml: "history",
    flag: "--history",
    help: "keep a record of each finished message: 1s to 30d",
    label: "History",
    description:
      "How long the record of each finished message is kept. A shorter period, or none, deletes the older records.",
  },
};
