/** Converts between SQS queue attributes (a map of strings) and the broker's attributes, and validates them. */
import {
  KQueueyError,
  PARTITIONS_ATTRIBUTE,
  QUEUE_ATTRIBUTES,
  withScopeAdvice,
} from "@kqueuey/contract";
import { RETENTION_OFF_MS } from "@kqueuey/queue";
import { parsePolicy } from "../../../auth/policy/policy-document.ts";
import { isAccessPolicy, normalizePolicy } from "../../../auth/policy/policy-validation.ts";
import { checkJobAttributes } from "../../../broker/attributes/job-attributes.ts";
import { allowsSource } from "../../../broker/attributes/redrive-allow-policy.ts";
import { differingJobAttributes } from "../../../broker/attributes/stored-attributes.ts";
import {
  OMIT_COUNTS,
  type QueueAttributeChanges,
  type QueueAttributes,
  type QueueDescription,
} from "../../../broker/broker.ts";
import { arnToStore, WRITTEN_ARNS } from "../../aws/written-arns.ts";
import type { SqsCall, SqsIdentity } from "../call.ts";
import {
  invalidAttributeValue,
  invalidParameter,
  invalidValueBecause,
  unknownAttribute,
} from "../errors.ts";
import { isWithinRange, type SqsLimits, type SqsRange } from "../limits.ts";
import { isFifoQueueName, queueArn } from "../queue-url.ts";
import { reusePeriodText, withOneEncryption } from "./encryption-attributes.ts";
import {
  checkThroughputLimit,
  FIFO_ATTRIBUTES,
  fifoOnly,
  fifoTexts,
  readFifoAttribute,
} from "./fifo-attributes.ts";
import { isJobAttribute, jobAttributeText, readJobAttributes } from "./job-attributes.ts";
import { AMAZON_NUMBER_NAMES, NUMBERS } from "./number-attributes.ts";
import { checkPolicyCounts } from "./queue-policy.ts";
import {
  checkRedriveAllowPolicy,
  parseRedrivePolicy,
  redrivePolicyText,
} from "./redrive-policy.ts";

const SECOND = 1_000;
/** The attribute that Amazon SQS does not have. "All" includes it only for a partitioned queue. */
const PARTITIONS = PARTITIONS_ATTRIBUTE.sqs;

/** The attributes that are stored as strings with the queue, and their defaults. "" means unset. */
const TEXT_DEFAULTS: Readonly<Record<string, string>> = {
  KmsDataKeyReusePeriodSeconds: "",
  KmsMasterKeyId: "",
  Policy: "",
  RedriveAllowPolicy: "",
  SqsManagedSseEnabled: "true",
};

const COMPUTED: Readonly<
  Record<string, (queue: QueueDescription, identity: SqsIdentity) => string>
> = {
  ApproximateNumberOfMessages: (queue) => String(queue.available),
  ApproximateNumberOfMessagesDelayed: (queue) => String(queue.delayed),
  ApproximateNumberOfMessagesNotVisible: (queue) => String(queue.inFlight),
  CreatedTimestamp: (queue) => String(Math.floor(queue.createdAtMs / SECOND)),
  LastModifiedTimestamp: (queue) => String(Math.floor(queue.modifiedAtMs / SECOND)),
  QueueArn: (queue, identity) => queueArn(identity, queue.name),
};

/** The attribute changes of a request. */
export interface AttributeChanges {
  readonly attributes: QueueAttributeChanges;
  readonly extra: Readonly<Record<string, string>>;
  /** The FIFO attributes, as normalized strings. */
  readonly fifo: Readonly<Record<string, string>>;
}

/** Parses the attributes to set. Throws InvalidAttributeName, InvalidAttributeValue or InvalidParameterValue. */
export function readAttributeChanges(
  limits: SqsLimits,
  texts: ReadonlyMap<string, string>,
  kind: "standard" | "fifo" = "standard",
): AttributeChanges {
  const attributes: { -readonly [K in keyof QueueAttributeChanges]: QueueAttributeChanges[K] } = {};
  const extra: Record<string, string> = {};
  const fifo: Record<string, string> = {};
  for (const [name, text] of texts) {
    const number = NUMBERS.get(name);
    if (number !== undefined) {
      // A retention that is off is reported as this period, so a program that copies attributes can set it again.
      const isOff =
        number.key === "retentionMs" && text === String(RETENTION_OFF_MS / number.scale);
      attributes[number.key] = isOff
        ? RETENTION_OFF_MS
        : readNumber(name, text, number.range(limits)) * number.scale;
    } else if (name === PARTITIONS) {
      attributes.partitions = readPartitions(text);
    } else if (name === "RedrivePolicy") {
      const policy = text === "" ? undefined : parseRedrivePolicy(text);
      attributes.deadLetter = policy && {
        queue: policy.queue,
        maximumReceives: policy.maximumReceives,
      };
    } else if (Object.hasOwn(TEXT_DEFAULTS, name)) {
      extra[name] = readTextAttribute(name, text);
    } else if (kind === "fifo" && FIFO_ATTRIBUTES.includes(name)) {
      fifo[name] = readFifoAttribute(name, text);
    } else if (!isJobAttribute(name)) {
      throw fifoOnly(name) ?? unknownAttribute(name);
    }
  }
  const jobs = readJobAttributes(texts);
  if (jobs !== undefined) attributes.jobs = jobs;
  return { attributes, extra: withOneEncryption(extra), fifo };
}

/** Adds the ARN of the dead-letter queue as the client wrote it, if `texts` sets or removes the RedrivePolicy. */
export function withWrittenArn(
  identity: SqsIdentity,
  texts: ReadonlyMap<string, string>,
  changes: AttributeChanges,
): AttributeChanges {
  const text = texts.get("RedrivePolicy");
  if (text === undefined) return changes;
  const policy = text === "" ? undefined : parseRedrivePolicy(text);
  const stored = policy ? arnToStore(policy.arn, queueArn(identity, policy.queue)) : "";
  return { ...changes, extra: { ...changes.extra, [WRITTEN_ARNS.deadLetter]: stored } };
}

/** Adds the broker's FIFO settings to the attributes of a new FIFO queue. */
export function asNewFifo(changes: AttributeChanges): AttributeChanges {
  const { fifo } = changes;
  checkThroughputLimit(fifo);
  const deduplicationScope =
    fifo["DeduplicationScope"] === "messageGroup" ? "messageGroup" : "queue";
  const contentBasedDeduplication = fifo["ContentBasedDeduplication"] === "true";
  const limit = fifo["FifoThroughputLimit"];
  return {
    ...changes,
    attributes: { ...changes.attributes, fifo: { deduplicationScope, contentBasedDeduplication } },
    extra: limit === undefined ? changes.extra : { ...changes.extra, FifoThroughputLimit: limit },
  };
}

/**
 * Adapts changes for an existing FIFO queue. A new deduplication scope takes effect only together with new partitions.
 * Otherwise it is stored for display only.
 */
export function asFifoChange(changes: AttributeChanges, queue: QueueDescription): AttributeChanges {
  const { fifo } = changes;
  checkThroughputLimit({ ...fifoTexts(queue), ...fifo });
  const extra: Record<string, string> = { ...changes.extra };
  for (const name of ["DeduplicationScope", "FifoThroughputLimit"]) {
    const text = fifo[name];
    if (text !== undefined) extra[name] = text;
  }
  const scope = fifo["DeduplicationScope"];
  const { partitions } = changes.attributes;
  if (scope === "queue" && (queue.attributes.partitions !== undefined || (partitions ?? 1) > 1)) {
    const reason = "A partitioned queue needs the DeduplicationScope messageGroup.";
    throw invalidValueBecause("DeduplicationScope", reason);
  }
  const narrows = scope === "messageGroup" && partitions !== undefined;
  const isContentBased = fifo["ContentBasedDeduplication"];
  const known = queue.attributes.fifo;
  if (known === undefined || (isContentBased === undefined && !narrows))
    return { ...changes, extra };
  const updated = {
    deduplicationScope: narrows ? scope : known.deduplicationScope,
    contentBasedDeduplication:
      isContentBased === undefined ? known.contentBasedDeduplication : isContentBased === "true",
  } as const;
  return { ...changes, attributes: { ...changes.attributes, fifo: updated }, extra };
}

/** Rephrases the broker's error about the deduplication scope of a partitioned queue in the terms of SQS. */
export function adviseOnScope(error: unknown, queue: string): unknown {
  const advice = "set the attribute DeduplicationScope to messageGroup in the same request";
  return withScopeAdvice(error, queue, advice);
}

function readPartitions(text: string): number {
  const { min, max } = PARTITIONS_ATTRIBUTE.range;
  const count = /^\d{1,10}$/.test(text) ? Number(text) : -1;
  if (count >= min && count <= max) return count;
  throw invalidValueBecause(PARTITIONS, `It must be a whole number from ${min} to ${max}.`);
}

function readNumber(name: string, text: string, range: SqsRange): number {
  const value = /^\d{1,10}$/.test(text) ? Number(text) : -1;
  if (!isWithinRange(range, value)) throw invalidAttributeValue(name);
  return value;
}

function readTextAttribute(name: string, text: string): string {
  switch (name) {
    case "SqsManagedSseEnabled": {
      const value = text.toLowerCase();
      if (value !== "true" && value !== "false") throw invalidAttributeValue(name);
      return value;
    }
    case "KmsDataKeyReusePeriodSeconds":
      return String(readNumber(name, text, { min: 60, max: 86_400 }));
    case "RedriveAllowPolicy":
      if (text !== "") checkRedriveAllowPolicy(text);
      return text;
    case "Policy":
      if (text !== "") checkPolicy(text);
      return text;
    default:
      // A KMS key id or alias has at most 256 characters, and its ARN has somewhat more.
      if (text.length > 2_048) throw invalidAttributeValue(name);
      return text;
  }
}

function checkPolicy(text: string): void {
  const policy = parsePolicy(text);
  if (policy === undefined) throw invalidAttributeValue("Policy");
  checkPolicyCounts(policy);
  if (!isAccessPolicy(policy, "sqs")) throw invalidAttributeValue("Policy");
}

/**
 * Throws InvalidParameterValue unless the dead-letter target exists, has the same queue type and accepts messages from
 * `source`.
 */
export async function checkDeadLetterTarget(
  call: SqsCall,
  source: string,
  changes: AttributeChanges,
): Promise<void> {
  const { deadLetter } = changes.attributes;
  if (deadLetter === undefined) return;
  const text = redrivePolicyText(call.identity, deadLetter, changes.extra);
  if (isFifoQueueName(deadLetter.queue) !== isFifoQueueName(source)) {
    // Amazon SQS also ends this message with two periods.
    const reason = "Dead-letter queue must be same type of queue as the source..";
    throw invalidParameter("RedrivePolicy", text, reason);
  }
  // A queue may be its own target, even while it is being created.
  if (deadLetter.queue === source) return;
  const target = await findQueue(call, deadLetter.queue);
  if (target === undefined) {
    throw invalidParameter("RedrivePolicy", text, "Dead letter target does not exist.");
  }
  if (!allowsSource(target.extra["RedriveAllowPolicy"], source)) {
    const { maximumReceives } = deadLetter;
    const arn = queueArn(call.identity, deadLetter.queue);
    throw invalidParameter(
      "RedrivePolicy",
      `RedrivePolicy(maxReceiveCount=${maximumReceives}, deadLetterTargetArn=${arn})`,
      "The value for the dead-letter queue's RedriveAllowPolicy attribute prevents you from completing this request.",
    );
  }
}

/** Describes a queue without its message counts, or returns undefined if it does not exist. */
export async function findQueue(
  call: SqsCall,
  name: string,
): Promise<QueueDescription | undefined> {
  try {
    return await call.broker.describeQueue(call.context, name, OMIT_COUNTS);
  } catch (error) {
    if (KQueueyError.is(error) && error.code === "QUEUE_NOT_FOUND") return undefined;
    throw error;
  }
}

/** Returns true if any of these attributes is a message count. */
export function includesCounts(names: readonly string[]): boolean {
  return names.some((name) => name === "All" || name.startsWith("ApproximateNumberOf"));
}

/**
 * Returns the attributes in `names` that have a value. "All" selects every attribute except those of job control, which
 * SDKs and infrastructure tools do not expect. Throws InvalidAttributeName.
 */
export function writeAttributes(
  queue: QueueDescription,
  names: readonly string[],
  identity: SqsIdentity,
): Readonly<Record<string, string>> {
  for (const name of names) {
    if (name !== "All" && !isKnown(name)) throw unknownAttribute(name);
  }
  const hasPartitions = queue.attributes.partitions !== undefined || names.includes(PARTITIONS);
  const all = hasPartitions ? [...ALL_NAMES, PARTITIONS] : ALL_NAMES;
  const wanted = names.includes("All") ? [...all, ...names.filter(isKnown)] : names;
  const written: Record<string, string> = {};
  for (const name of new Set(wanted)) {
    const value = attributeText(queue, name, identity);
    if (isReturned(name, value)) written[name] = value;
  }
  return written;
}

const ALL_NAMES: readonly string[] = [
  ...Object.keys(COMPUTED),
  ...AMAZON_NUMBER_NAMES,
  "RedrivePolicy",
  ...Object.keys(TEXT_DEFAULTS),
  ...FIFO_ATTRIBUTES,
];

function isKnown(name: string): boolean {
  return (
    name === PARTITIONS || ALL_NAMES.includes(name) || NUMBERS.has(name) || isJobAttribute(name)
  );
}

function isReturned(name: string, value: string): boolean {
  return name === "SqsManagedSseEnabled" || value !== (TEXT_DEFAULTS[name] ?? "");
}

/** An attribute's value as a string, or "" if it is not set. */
function attributeText(queue: QueueDescription, name: string, identity: SqsIdentity): string {
  const computed = COMPUTED[name];
  if (computed !== undefined) return computed(queue, identity);
  const number = NUMBERS.get(name);
  if (number !== undefined) return String(Math.floor(queue.attributes[number.key] / number.scale));
  if (name === PARTITIONS) return String(queue.attributes.partitions ?? 1);
  if (isJobAttribute(name)) return jobAttributeText(queue.attributes.jobs, name);
  if (name === "RedrivePolicy") {
    const { deadLetter } = queue.attributes;
    return deadLetter === undefined ? "" : redrivePolicyText(identity, deadLetter, queue.extra);
  }
  if (FIFO_ATTRIBUTES.includes(name)) return fifoTexts(queue)[name] ?? "";
  if (name === "KmsDataKeyReusePeriodSeconds") return reusePeriodText(queue.extra);
  return queue.extra[name] ?? TEXT_DEFAULTS[name] ?? "";
}

/**
 * The first requested attribute whose value differs from that of `queue`, or undefined if none does. Values are
 * compared by meaning: "030" equals "30", "True" equals "true", and the key order of a policy is ignored, as are the
 * region and account of the dead-letter queue.
 */
export function differingAttribute(
  queue: QueueDescription,
  wanted: { readonly names: Iterable<string>; readonly changes: AttributeChanges },
  identity: SqsIdentity,
): string | undefined {
  const { attributes, extra } = wanted.changes;
  const jobs = checkJobAttributes(attributes.jobs ?? {});
  const differingJobs = new Set(
    differingJobAttributes(queue.attributes, jobs).map((name) => QUEUE_ATTRIBUTES[name].sqs),
  );
  // The other attributes are compared as SQS shows them, which is in whole seconds.
  const requested: QueueDescription = {
    ...queue,
    attributes: { ...queue.attributes, ...definedOnly({ ...attributes, jobs: undefined }) },
    extra: {
      ...queue.extra,
      ...extra,
      [WRITTEN_ARNS.deadLetter]: queue.extra[WRITTEN_ARNS.deadLetter] ?? "",
    },
  };
  const names = [...wanted.names];
  const withoutDeadLetter =
    names.includes("RedrivePolicy") && attributes.deadLetter === undefined
      ? { ...requested, attributes: { ...requested.attributes, deadLetter: undefined } }
      : requested;
  const meaning = (description: QueueDescription, name: string): string => {
    const text = attributeText(description, name, identity);
    return name === "Policy" || name === "RedriveAllowPolicy" ? normalizePolicy(text) : text;
  };
  return names.find(
    (name) => differingJobs.has(name) || meaning(queue, name) !== meaning(withoutDeadLetter, name),
  );
}

function definedOnly(changes: QueueAttributeChanges): Partial<QueueAttributes> {
  return Object.fromEntries(Object.entries(changes).filter(([, value]) => value !== undefined));
}
