/** Queue attributes as options of `queue create` and `queue set`, and their text and JSON output. */
import type {
  DeadLetterPolicy,
  Fairness,
  FifoAttributes,
  NewQueueAttributes,
  QueueAttributes,
  QueueDescription,
} from "@kqueuey/client";
import {
  BASIC_SCALARS,
  mapScalars,
  PARTITIONS_ATTRIBUTE,
  withScopeAdvice,
} from "@kqueuey/contract";
import { type Command, Option } from "commander";
import { UsageError } from "../../args/usage-error.ts";
import { countParser, OFF, type OrOff } from "../../args/values.ts";
import { jobAttributePairs } from "../../render/jobs.ts";
import { scalarPairs } from "../../render/scalar-attributes.ts";
import { scalarIn, scalarOption } from "./scalar-options.ts";

/** The parsed options of the compound attributes. `scalarIn` reads the others. */
export interface AttributeOptions {
  readonly deadLetterQueue?: string;
  readonly attempts?: OrOff<number>;
  readonly fairnessInFlightMin?: number;
  readonly fairnessInFlightPercent?: number;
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
  for (const row of BASIC_SCALARS) command.addOption(scalarOption(row));
  return command
    .option(
      "--dead-letter-queue <queue>",
      "store the dead letters in this queue, for example to share it; requires --attempts",
    )
    .option(
      "--fairness-in-flight-min <n>",
      "for statistics only: in-flight messages from which a message group can count as noisy: 1 to 1000000",
      countParser(1, 1_000_000),
    )
    .option(
      "--fairness-in-flight-percent <n>",
      "for statistics only: share of all in-flight messages that a noisy group exceeds: 1 to 100",
      countParser(1, 100),
    )
    .addOption(scalarOption(PARTITIONS_ATTRIBUTE));
}

/** Returns the dead-letter policy of the options, if any. Throws if it is incomplete. */
function deadLetterOf(options: AttributeOptions): DeadLetterPolicy | undefined {
  const { deadLetterQueue: queue, attempts: maximumReceives } = options;
  if (queue === undefined) return undefined;
  if (maximumReceives === undefined || maximumReceives === OFF) {
    throw new UsageError("--dead-letter-queue requires a number of --attempts");
  }
  return { queue, maximumReceives };
}

/**
 * Returns the fairness thresholds of the options, if any. A message group that exceeds both thresholds counts as "noisy" in
 * the statistics. Throws if only one of the two options is given.
 */
function fairnessOf(options: AttributeOptions): Fairness | undefined {
  const { fairnessInFlightMin: inFlightMin, fairnessInFlightPercent: inFlightPercent } = options;
  if (inFlightMin === undefined && inFlightPercent === undefined) return undefined;
  if (inFlightMin === undefined || inFlightPercent === undefined) {
    throw new UsageError(
      "--fairness-in-flight-min and --fairness-in-flight-percent must be given together",
    );
  }
  return { inFlightMin, inFlightPercent };
}

/** Converts the options to queue attributes, leaving out those that were not given. */
export function attributesOf(options: AttributeOptions): NewQueueAttributes {
  const deadLetter = deadLetterOf(options);
  const fairness = fairnessOf(options);
  return {
    ...mapScalars(BASIC_SCALARS, (row) => scalarIn(options, row)),
    ...(deadLetter === undefined ? {} : { deadLetter }),
    ...(fairness === undefined ? {} : { fairness }),
    ...mapScalars([PARTITIONS_ATTRIBUTE], (row) => scalarIn(options, row)),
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
    ...scalarPairs(BASIC_SCALARS, attributes),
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
