/** Queue attributes as options of `queue create` and `queue set`, and their text and JSON output. */
import type {
  DeadLetterPolicy,
  Fairness,
  FifoAttributes,
  NewQueueAttributes,
  QueueAttributes,
  QueueDescription,
} from "@kqueuey/client";
import { RELAXED_LIMITS, withScopeAdvice } from "@kqueuey/contract";
import { type Command, Option } from "commander";
import { UsageError } from "../../args/usage-error.ts";
import { countParser, parseDuration, parseSize } from "../../args/values.ts";
import { jobAttributePairs } from "../../render/jobs.ts";
import { formatBytes, formatDuration } from "../../render/table.ts";

/** The parsed attribute options. */
export interface AttributeOptions {
  readonly visibilityTimeout?: number;
  readonly delay?: number;
  readonly retention?: number;
  readonly maximumMessageSize?: number;
  readonly receiveWait?: number;
  readonly deadLetterQueue?: string;
  readonly maximumReceives?: number;
  readonly noisyInFlight?: number;
  readonly noisyPercent?: number;
  readonly partitions?: number;
}

const SCOPES: readonly FifoAttributes["deduplicationScope"][] = ["queue", "messageGroup"];

/** Creates the option `--deduplication-scope`. */
export function scopeOption(description: string): Option {
  return new Option("--deduplication-scope <scope>", description).choices(SCOPES);
}

/** Returns a rejection handler that names the option which a partitioned FIFO queue needs. */
export function adviseOnScope(queue: string, options: string): (error: unknown) => never {
  return (error) => {
    throw withScopeAdvice(error, queue, `run the command again with ${options}`);
  };
}

/** Adds the attribute options to a command. */
export function addAttributeOptions(command: Command): Command {
  return command
    .option(
      "--visibility-timeout <time>",
      "how long a received message is leased: 0 to 12h",
      parseDuration,
    )
    .option("--delay <time>", "delivery delay of new messages: 0 to 15m", parseDuration)
    .option(
      "--retention <time>",
      "how long a message is kept: 1m to 49d (the SQS API allows 14d)",
      parseDuration,
    )
    .option("--maximum-message-size <bytes>", "1KiB to 1MiB, including attributes", parseSize)
    .option("--receive-wait <time>", "default long-poll wait time: 0 to 20s", parseDuration)
    .option("--dead-letter-queue <queue>", "queue for messages that exceed --maximum-receives")
    .option(
      "--maximum-receives <count>",
      "receives before a message is dead-lettered: 1 to 1000",
      countParser(1, 1_000),
    )
    .option(
      "--noisy-in-flight <count>",
      "in-flight messages from which a message group can count as noisy: 1 to 1000000",
      countParser(1, 1_000_000),
    )
    .option(
      "--noisy-percent <percent>",
      "share of all in-flight messages that a noisy group exceeds: 1 to 100; 100 disables fairness",
      countParser(1, 100),
    )
    .option(
      "--partitions <count>",
      "spread a busy queue over this many partitions: 1 to 64",
      countParser(RELAXED_LIMITS.partitions.min, RELAXED_LIMITS.partitions.max),
    );
}

/** Returns the dead-letter policy of the options, if any. Throws if only one of its two options is given. */
function deadLetterOf(options: AttributeOptions): DeadLetterPolicy | undefined {
  const { deadLetterQueue: queue, maximumReceives } = options;
  if (queue === undefined && maximumReceives === undefined) return undefined;
  if (queue === undefined) {
    throw new UsageError("--maximum-receives requires --dead-letter-queue");
  }
  if (maximumReceives === undefined) {
    throw new UsageError("--dead-letter-queue requires --maximum-receives");
  }
  return { queue, maximumReceives };
}

/**
 * Returns the fairness thresholds of the options, if any. A message group that exceeds both thresholds is "noisy", and
 * other groups are served before it. Throws if only one of the two options is given.
 */
function fairnessOf(options: AttributeOptions): Fairness | undefined {
  const { noisyInFlight: inFlightMin, noisyPercent: inFlightPercent } = options;
  if (inFlightMin === undefined && inFlightPercent === undefined) return undefined;
  if (inFlightMin === undefined || inFlightPercent === undefined) {
    throw new UsageError("--noisy-in-flight and --noisy-percent must be given together");
  }
  return { inFlightMin, inFlightPercent };
}

/** Converts the options to queue attributes, leaving out those that were not given. */
export function attributesOf(options: AttributeOptions): NewQueueAttributes {
  const { visibilityTimeout, delay, retention, maximumMessageSize, receiveWait } = options;
  const deadLetter = deadLetterOf(options);
  const fairness = fairnessOf(options);
  return {
    ...(visibilityTimeout === undefined ? {} : { visibilityTimeoutMs: visibilityTimeout }),
    ...(delay === undefined ? {} : { delayMs: delay }),
    ...(retention === undefined ? {} : { retentionMs: retention }),
    ...(maximumMessageSize === undefined ? {} : { maximumMessageBytes: maximumMessageSize }),
    ...(receiveWait === undefined ? {} : { receiveWaitMs: receiveWait }),
    ...(deadLetter === undefined ? {} : { deadLetter }),
    ...(fairness === undefined ? {} : { fairness }),
    ...(options.partitions === undefined ? {} : { partitions: options.partitions }),
  };
}

/** Returns the attributes as labels and formatted values. */
export function attributePairs(
  attributes: QueueAttributes,
): readonly (readonly [name: string, value: string])[] {
  const { deadLetter } = attributes;
  const target =
    deadLetter === undefined ? "none" : `${deadLetter.queue} after ${deadLetter.maximumReceives}`;
  return [
    ["visibility timeout", formatDuration(attributes.visibilityTimeoutMs)],
    ["delay", formatDuration(attributes.delayMs)],
    ["retention", formatDuration(attributes.retentionMs)],
    ["maximum message size", formatBytes(attributes.maximumMessageBytes)],
    ["receive wait", formatDuration(attributes.receiveWaitMs)],
    ["dead-letter queue", target],
    ...fifoPairs(attributes),
    ...fairnessPairs(attributes),
    ...jobAttributePairs(attributes),
  ];
}

function fifoPairs({ fifo }: QueueAttributes): readonly (readonly [string, string])[] {
  if (fifo === undefined) return [];
  return [
    ["deduplication scope", fifo.deduplicationScope],
    ["content-based deduplication", fifo.contentBasedDeduplication ? "yes" : "no"],
  ];
}

function fairnessPairs({ fairness }: QueueAttributes): readonly (readonly [string, string])[] {
  if (fairness === undefined) return [];
  const { inFlightMin, inFlightPercent } = fairness;
  const rule = `${inFlightMin} in flight, and more than ${inFlightPercent} %`;
  return [["noisy group threshold", inFlightPercent === 100 ? "disabled" : rule]];
}

/** Converts a queue description to its `--json` form. */
export function descriptionToJson(description: QueueDescription): Record<string, unknown> {
  const { deadLetter, fifo, fairness, ...attributes } = description.attributes;
  const fair = fairness === undefined ? {} : { fairness };
  const kind = fifo === undefined ? fair : { fifo };
  return { ...description, attributes: { ...attributes, deadLetter: deadLetter ?? null, ...kind } };
}
