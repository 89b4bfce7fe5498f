/** Validates and formats the attributes and parameters that only FIFO queues have. */
import type { QueueDescription } from "../../../broker/broker.ts";
import { AwsError } from "../../aws/aws-error.ts";
import { invalidAttributeValue, invalidParameter, unknownAttribute } from "../errors.ts";

const CHOICES: Readonly<Record<string, readonly string[]>> = {
  FifoQueue: ["true"],
  ContentBasedDeduplication: ["true", "false"],
  DeduplicationScope: ["queue", "messageGroup"],
  FifoThroughputLimit: ["perQueue", "perMessageGroupId"],
};

/** The names of the FIFO-only queue attributes. */
export const FIFO_ATTRIBUTES: readonly string[] = Object.keys(CHOICES);

/**
 * Returns the error for using a FIFO-only attribute on a standard queue, or undefined if `name` is not such an
 * attribute.
 */
export function fifoOnly(name: string): AwsError | undefined {
  if (!Object.hasOwn(CHOICES, name)) return undefined;
  if (name === "FifoQueue" || name === "ContentBasedDeduplication") return unknownAttribute(name);
  return new AwsError(
    "InvalidAttributeName",
    `You can specify the ${name} only when FifoQueue is set to true.`,
  );
}

/** Whether a queue with these attributes is a FIFO queue. */
export function isFifo(texts: ReadonlyMap<string, string>): boolean {
  return texts.get("FifoQueue")?.toLowerCase() === "true";
}

/** The FIFO attributes of a queue as GetQueueAttributes returns them. Empty for a standard queue. */
export function fifoTexts(queue: QueueDescription): Readonly<Record<string, string>> {
  const { fifo } = queue.attributes;
  if (fifo === undefined) return {};
  // A scope that was set after creation is returned but has no effect. Only partitioning changes the real scope.
  const displayed =
    queue.attributes.partitions === undefined ? queue.extra["DeduplicationScope"] : undefined;
  return {
    FifoQueue: "true",
    ContentBasedDeduplication: String(fifo.contentBasedDeduplication),
    DeduplicationScope: displayed ?? fifo.deduplicationScope,
    FifoThroughputLimit: queue.extra["FifoThroughputLimit"] ?? "perQueue",
  };
}

/**
 * Validates one FIFO attribute of a FIFO queue and returns its normalized value. `FifoQueue` can only be set to "true".
 */
export function readFifoAttribute(name: string, text: string): string {
  const choices = CHOICES[name] ?? [];
  const value = choices.includes("true") ? text.toLowerCase() : text;
  if (choices.includes(value)) return value;
  if (name === "FifoQueue") {
    throw new AwsError(
      "InvalidAttributeValue",
      "Invalid value for the parameter FifoQueue. Reason: Modifying queue type is not supported.",
    );
  }
  throw invalidAttributeValue(name);
}

/** Throws InvalidAttributeValue if the throughput limit is per message group but the deduplication scope is not. */
export function checkThroughputLimit(texts: Readonly<Record<string, string | undefined>>): void {
  const scope = texts["DeduplicationScope"] ?? "queue";
  if (texts["FifoThroughputLimit"] === "perMessageGroupId" && scope !== "messageGroup") {
    throw new AwsError(
      "InvalidAttributeValue",
      "Invalid value for the parameter FifoThroughputLimit. Reason: perMessageGroupId needs the DeduplicationScope messageGroup.",
    );
  }
}

/** The reason given when a standard queue rejects a FIFO parameter. */
export const NOT_FOR_THIS_TYPE =
  "The request includes a parameter that is not valid for this queue type.";

/** Throws InvalidParameterValue unless `text` is a valid group id, deduplication id or receive attempt id. */
export function checkFifoId(name: string, text: string): void {
  if (/^[!-~]{1,128}$/.test(text)) return;
  const reason = `${name} can only include alphanumeric and punctuation characters. 1 to 128 in length.`;
  throw invalidParameter(name, text, reason);
}
