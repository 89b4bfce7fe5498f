/**
 * Reads the job control options of a message from its `kqueuey.*` attributes. Only the names in this file have a
 * meaning. A name that is evidently meant as an option is refused, so that the option is not silently dropped. Any
 * other name with that prefix is an ordinary attribute, because applications may already use it.
 */
import { JOB_LIMITS, parseReceiptHandle, type Range } from "@kqueuey/contract";
import type { MessageAttribute } from "../../../broker/broker.ts";
import type { JobOptions } from "../../../broker/job-types.ts";
import { describeInvalidSlot } from "../../../broker/messages/job-options.ts";
import { isJsonRecord } from "../../../http/json.ts";
import type { AwsError } from "../../aws/aws-error.ts";
import type { Members } from "../../aws/input.ts";
import { invalidParameter } from "../errors.ts";
import { queueNameIn } from "../queue-url.ts";
import { parseTextAttribute } from "./message-attributes.ts";
import { DEDUPLICATION_ATTRIBUTE, FAN_IN_ATTRIBUTES } from "./system-attributes.ts";

/** A delivery that a send acknowledges in the same step. */
export interface CompletedDelivery {
  readonly queue: string;
  readonly receiptHandle: string;
}

/** What the attributes of a message ask for. */
export interface JobRequest {
  readonly job: JobOptions | undefined;
  readonly completes: CompletedDelivery | undefined;
  /** The attributes to store. They exclude `kqueuey.completes`, so that no receiver gets another worker's receipt. */
  readonly attributes: readonly MessageAttribute[];
}

const PREFIX = /^kqueuey\./i;
const PRIORITY = "kqueuey.priority";
const TTL = "kqueuey.ttlSeconds";
const SLOT = "kqueuey.slot";
/** These two are not in `SPELLINGS`, because applications may already use similar names as ordinary attributes. */
const UNIQUE_SLOT = "kqueuey.uniqueSlot";
const COST = "kqueuey.cost";
const MAX_DELAY = "kqueuey.maxDelaySeconds";
const KEEP_RESULT = "kqueuey.keepResultSeconds";
const COMPLETES = "kqueuey.completes";

/** How a send must state each option, by the option's `stemOf`. */
const SPELLINGS: ReadonlyMap<string, string> = new Map([
  ...[PRIORITY, TTL, SLOT, MAX_DELAY, KEEP_RESULT, COMPLETES].map(
    (name) => [stemOf(name), name] as const,
  ),
  ["delay", "the parameter DelaySeconds"],
  ["groupid", "the parameter MessageGroupId"],
  ["deduplicationid", `${DEDUPLICATION_ATTRIBUTE} in MessageSystemAttributes`],
]);

const SECOND = 1_000;

/**
 * Returns undefined if no attribute has the prefix. Throws InvalidParameterValue for a bad value. The broker checks
 * whether the queue supports the options.
 */
export function readJobRequest(attributes: readonly MessageAttribute[]): JobRequest | undefined {
  if (!attributes.some(({ name }) => PREFIX.test(name))) return undefined;
  for (const { name } of attributes) checkName(name);
  const read = <T>(name: string, parse: (text: string, name: string) => T): T | undefined =>
    parseTextAttribute(attributes, name, parse);
  const job = {
    priority: read(PRIORITY, parsePriority),
    ttlMs: read(TTL, secondsWithin(JOB_LIMITS.ttlMs)),
    slot: read(SLOT, parseSlot),
    uniqueSlot: read(UNIQUE_SLOT, parseSlot),
    maxDelayMs: read(MAX_DELAY, secondsWithin(JOB_LIMITS.maxDelayMs)),
    keepResultMs: read(KEEP_RESULT, secondsWithin(JOB_LIMITS.keepResultMs)),
    cost: read(COST, (text, name) => parseWholeNumber(text, name, JOB_LIMITS.cost)),
  };
  if (job.uniqueSlot !== undefined && job.slot !== undefined) {
    throw invalidParameter(UNIQUE_SLOT, job.uniqueSlot, `It cannot be combined with ${SLOT}.`);
  }
  if (job.maxDelayMs !== undefined && job.slot === undefined) {
    throw invalidParameter(MAX_DELAY, job.maxDelayMs / SECOND, `It requires ${SLOT}.`);
  }
  return {
    job: Object.values(job).some((value) => value !== undefined) ? job : undefined,
    completes: read(COMPLETES, parseCompletes),
    attributes: attributes.filter(({ name }) => name !== COMPLETES),
  };
}

function checkName(name: string): void {
  if (!PREFIX.test(name)) return;
  const spelling = FAN_IN_ATTRIBUTES.includes(name)
    ? `${name} in MessageSystemAttributes`
    : SPELLINGS.get(stemOf(name));
  if (spelling === undefined || spelling === name) return;
  throw invalidParameter(
    "MessageAttributes",
    name,
    `This name would have no effect. Use ${spelling}.`,
  );
}

/** Removes the prefix, the letter case, the separators and the unit. */
function stemOf(name: string): string {
  return name
    .replace(PREFIX, "")
    .toLowerCase()
    .replace(/[_-]|(ms|seconds)$/g, "");
}

function parsePriority(text: string): string {
  if (text === "high" || text === "normal" || text === "low") return text;
  throw invalidParameter(PRIORITY, text, "It must be high, normal or low.");
}

function parseSlot(text: string, name: string): string {
  const problem = describeInvalidSlot(text);
  if (problem !== undefined) throw invalidParameter(name, text, `The ${problem}.`);
  return text;
}

/** Returns a parser of whole seconds into the milliseconds of `range`. */
function secondsWithin(range: Range): (text: string, name: string) => number {
  const seconds = { min: Math.ceil(range.min / SECOND), max: Math.floor(range.max / SECOND) };
  return (text, name) => parseWholeNumber(text, name, seconds) * SECOND;
}

function parseWholeNumber(text: string, name: string, { min, max }: Range): number {
  const value = /^\d{1,10}$/.test(text) ? Number(text) : -1;
  if (value >= min && value <= max) return value;
  throw invalidParameter(name, text, `It must be a whole number from ${min} to ${max}.`);
}

function parseCompletes(text: string): CompletedDelivery {
  const [source = "", receiptHandle = "", more] = text.split(" ", 3);
  const queue = queueNameIn(source);
  if (queue !== undefined && more === undefined && parseReceiptHandle(receiptHandle).ok) {
    return { queue, receiptHandle };
  }
  const reason = "It must be a queue's name or URL, a space and a receipt handle.";
  throw invalidParameter(COMPLETES, text, reason);
}

/** Returns the receipt handle that a batch entry names in `kqueuey.completes`. The entry may be invalid in any way. */
export function completedHandleOf(entry: Members): string | undefined {
  const attributes = entry["MessageAttributes"];
  const attribute = isJsonRecord(attributes) ? attributes[COMPLETES] : undefined;
  const value = isJsonRecord(attribute) ? attribute["StringValue"] : undefined;
  if (typeof value !== "string") return undefined;
  const text = value.trimEnd();
  return text.slice(text.lastIndexOf(" ") + 1);
}

/** Creates the error for a message that was not sent, because its delivery could not be acknowledged. */
export function notCompletedError(delivery: CompletedDelivery, reason: string): AwsError {
  const value = `${delivery.queue} ${delivery.receiptHandle}`;
  return invalidParameter(COMPLETES, value, `${reason} The message was not sent.`);
}
