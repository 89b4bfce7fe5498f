/** Validates queue attributes and converts them between the public types and their protobuf messages. */
import { create } from "@bufbuild/protobuf";
import {
  type QueueAttributes as AttributesMessage,
  BASIC_SCALARS,
  effectiveJobAttributes,
  type Fairness as FairnessMessage,
  FIFO_DEFAULTS,
  type FifoAttributes as FifoMessage,
  isFifoQueueName,
  isRecord,
  KQueueyError,
  mapScalars,
  PARTITIONS_ATTRIBUTE,
  parseQueueName,
  QueueAttributesSchema,
  RELAXED_LIMITS,
  withRetentionOff,
} from "@kqueuey/contract";
import type {
  Fairness,
  FifoAttributes,
  NewQueueAttributes,
  QueueAttributes,
  WantedQueueAttributes,
  WithDeadLetterQueue,
} from "../api/attribute-types.ts";
import {
  checkValues,
  integerInRange,
  invalidValue,
  normalise,
  oneOf,
  type Rules,
} from "../validation/arguments.ts";
import { rejectUnknownOptions } from "../validation/unknown-options.ts";
import { checkJobAttributes, JOB_RULES, jobAttributesMessage } from "./job-attributes.ts";

const CODE = { code: "INVALID_ATTRIBUTE" } as const;

const NUMBERS: Rules = Object.fromEntries(
  [...BASIC_SCALARS, PARTITIONS_ATTRIBUTE].map(({ name, range, off }) => {
    const isInRange = integerInRange(range);
    return [name, (value: unknown) => (value === off ? undefined : isInRange(value))];
  }),
);
const FIFO: Rules = {
  deduplicationScope: oneOf("queue", "messageGroup"),
  contentBasedDeduplication: oneOf(true, false),
};
const FAIRNESS: Rules = {
  inFlightMin: integerInRange(RELAXED_LIMITS.fairInFlightMin),
  inFlightPercent: integerInRange(RELAXED_LIMITS.fairPercent),
};
const DEAD_LETTER: Rules = {
  queue: (name) =>
    typeof name === "string" && parseQueueName(name).ok ? undefined : "the name of a queue",
  maximumReceives: integerInRange(RELAXED_LIMITS.maximumReceives),
};
/** The attributes whose values are objects, each with an example for error messages. */
const OBJECTS: Readonly<Record<string, string>> = {
  deadLetter: '{ queue: "orders-dead" }',
  fifo: '{ deduplicationScope: "queue", contentBasedDeduplication: true }',
  fairness: "{ inFlightMin: 30, inFlightPercent: 10 }",
};
const ATTRIBUTES = { ...NUMBERS, ...OBJECTS, ...JOB_RULES };
/** The names of all queue attributes. */
export const ATTRIBUTE_NAMES: readonly string[] = Object.keys(ATTRIBUTES);

/** Returns the attributes to use. Throws INVALID_ATTRIBUTE for unknown ones, and for values that the server rejects. */
export function checkAttributes<Attributes extends object>(
  queue: string,
  given: WithDeadLetterQueue<Attributes>,
): Attributes;
export function checkAttributes(queue: string, given: object): object {
  if (!isRecord(given)) {
    const expected = "an object, such as { visibilityTimeoutMs: 60000 }";
    throw invalidValue("attributes", given, expected, CODE.code);
  }
  rejectUnknownOptions("attributes", given, ATTRIBUTES, CODE.code);
  const retention = given["retentionMs"] === null && { retentionMs: 0 };
  const attributes: Readonly<Record<string, unknown>> = normalise(
    { ...withAttemptsInPolicy(given), ...retention },
    NUMBERS,
  );
  checkValues(attributes, NUMBERS, CODE);
  const objects = checkJobAttributes(given);
  for (const [name, example] of Object.entries(OBJECTS)) {
    const value = attributes[name];
    if (value === undefined || (value === null && name === "deadLetter")) continue;
    if (value !== null && !isRecord(value))
      throw invalidValue(name, value, `an object, such as ${example}`, CODE.code);
    objects[name] = value === null ? undefined : checkObject(name, value);
  }
  if (objects["fifo"] === undefined || isFifoQueueName(queue)) return { ...attributes, ...objects };
  const text = `the fifo attribute requires a queue name that ends with .fifo: name it ${queue}.fifo, or omit fifo`;
  throw new KQueueyError("INVALID_QUEUE_NAME", text, { details: { queue } });
}

/** Copies `attempts` into a dead-letter policy that only names its queue, because the API needs a complete policy. */
function withAttemptsInPolicy(
  given: Readonly<Record<string, unknown>>,
): Readonly<Record<string, unknown>> {
  const { deadLetter, attempts } = given;
  if (!isRecord(deadLetter) || deadLetter["maximumReceives"] !== undefined) return given;
  const rules = { attempts: integerInRange(RELAXED_LIMITS.maximumReceives) };
  checkValues(normalise({ attempts }, rules), rules, { required: true, ...CODE });
  return { ...given, deadLetter: { ...deadLetter, maximumReceives: attempts } };
}

function checkObject(name: string, given: Readonly<Record<string, unknown>>): object {
  const options = { prefix: `${name}.`, required: name !== "fifo", ...CODE };
  const rules = { fifo: FIFO, fairness: FAIRNESS }[name] ?? DEAD_LETTER;
  rejectUnknownOptions(name, given, rules, CODE.code);
  const value = normalise(given, rules);
  checkValues(value, rules, options);
  return value;
}

/** Converts new or changed attributes to their protobuf message. */
export function attributesMessage(attributes: WantedQueueAttributes): AttributesMessage {
  const { deadLetter, fifo, fairness, partitions, retentionMs, ...numbers } = attributes;
  return create(QueueAttributesSchema, {
    ...numbers,
    retentionMs: retentionMs === null ? 0 : retentionMs,
    deadLetter: deadLetter ?? undefined,
    fifo,
    fairness,
    partitions,
    jobs: jobAttributesMessage(attributes),
  });
}

/**
 * Converts the attributes of a new queue, adding the default FIFO settings if its name ends with `.fifo`. The request
 * has no field for `deadLetter: null`, so it turns off the default attempts instead.
 */
export function newAttributesMessage(
  queue: string,
  attributes: NewQueueAttributes,
): AttributesMessage {
  const isBareFifo = isFifoQueueName(queue) && attributes.fifo === undefined;
  return attributesMessage({
    ...attributes,
    ...(isBareFifo && { fifo: FIFO_DEFAULTS }),
    ...(attributes.deadLetter === null && { attempts: attributes.attempts ?? 0 }),
  });
}

/** Converts a protobuf message to the public attributes, filling in defaults. */
export function attributesOf(message: AttributesMessage | undefined): QueueAttributes {
  const deadLetter = message?.deadLetter;
  const scalars = message && withRetentionOff(message);
  return {
    ...mapScalars(BASIC_SCALARS, (row) => scalars?.[row.name] ?? row.default),
    deadLetter:
      deadLetter === undefined
        ? undefined
        : { queue: deadLetter.queue, maximumReceives: deadLetter.maximumReceives },
    fifo: message?.fifo === undefined ? undefined : fifoOf(message.fifo),
    fairness: fairnessOf(message?.fairness),
    ...(message?.partitions === undefined ? {} : { partitions: message.partitions }),
    ...effectiveJobAttributes(message?.jobs),
  };
}

function fifoOf(message: FifoMessage): FifoAttributes {
  const { contentBasedDeduplication } = message;
  const isPerGroup = message.deduplicationScope === "messageGroup";
  return { deduplicationScope: isPerGroup ? "messageGroup" : "queue", contentBasedDeduplication };
}

function fairnessOf(message: FairnessMessage | undefined): Fairness | undefined {
  if (message === undefined) return undefined;
  const { inFlightMin, inFlightPercent } = message;
  return { inFlightMin, inFlightPercent };
}
