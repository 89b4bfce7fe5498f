/**
 * Selects the attributes and values for the audit record of a change. The table lists what may be recorded, so the
 * arguments of any other operation never reach the audit log. Values are recorded as requested, before validation.
 */
import { isRecord } from "@kqueuey/contract";
import type { Broker } from "../../broker/broker.ts";

/** The new value of each attribute that a call sets. `null` stands for a removed tag or dead-letter queue. */
export type AuditedChanges = Readonly<Record<string, unknown>>;

type Input<Name extends keyof Broker> = Parameters<Broker[Name]>[2];

/** The maximum size of one record's changes in JSON. Further attributes are only counted, in `omitted`. */
const CHANGES_BYTES_MAX = 8_192;
/** A longer value is recorded as the beginning of its text. */
const VALUE_LENGTH_MAX = 4_000;
/** The internal attributes in which SQS and SNS store how a caller has spelled an ARN. */
const STORED_ARN = /^kqueuey\.\w+Arn$/;

const SELECTORS: { readonly [Name in keyof Broker]?: (input: Input<Name>) => AuditedChanges } = {
  createQueue: queueChanges,
  setQueueAttributes: queueChanges,
  replaceText: ({ name, to }) => ({ [name]: to }),
  pauseQueue: (paused) => ({ paused }),
  pauseGroup: ({ groupId, isPaused }) => ({ groupId, paused: isPaused }),
  setGroupLimits: ({ groups }) =>
    Object.fromEntries(Object.entries(groups).map(([id, change]) => [`groups.${id}`, change])),
  startMoveTask: ({ source, selection, destination, messagesPerSecond }) => ({
    source: source ?? selection?.source,
    destination,
    messagesPerSecond,
  }),
  deleteDeadLetters: ({ selection }) => ({ source: selection.source }),
  redriveChildren: ({ messageId }) => ({ messageId }),
  cancelMessages: ({ groupId, includesRunning, includesDeadLetters }) => ({
    groupId,
    running: includesRunning || undefined,
    deadLetters: includesDeadLetters || undefined,
  }),
  cancelFlow: (target) => ("messageId" in target ? { messageId: target.messageId } : {}),
  // The definition also has a message, of which nothing may be recorded.
  putSchedule: ({ definition: { timing, timeZone, missed, overlap } }) => ({
    ...timing,
    timeZone: timeZone || undefined,
    missed: missed || undefined,
    overlap: overlap || undefined,
  }),
  pauseSchedule: ({ isPaused }) => ({ paused: isPaused }),
  createTopic: topicChanges,
  setTopicAttributes: topicChanges,
  replaceTopicText: ({ name, to }) => ({ [name]: to }),
  subscribe: subscriptionChanges,
  changeSubscription: subscriptionChanges,
};

/** Returns what a call sets, if anything. `input` is its argument after the name of the queue or topic. */
export function changesOf(operation: keyof Broker, input: unknown): AuditedChanges | undefined {
  const select = SELECTORS[operation] as ((input: unknown) => AuditedChanges) | undefined;
  const given = Object.entries(select?.(input) ?? {}).filter(
    ([name, value]) => value !== undefined && !STORED_ARN.test(name),
  );
  const kept: [string, unknown][] = [];
  let freeBytes = CHANGES_BYTES_MAX;
  for (const [name, value] of given) {
    const entry: [string, unknown] = [name, recordedValue(value)];
    const bytes = Buffer.byteLength(JSON.stringify(entry));
    if (bytes > freeBytes) continue;
    freeBytes -= bytes;
    kept.push(entry);
  }
  if (kept.length < given.length) kept.push(["omitted", given.length - kept.length]);
  return kept.length === 0 ? undefined : Object.fromEntries(kept);
}

/** Copies a value as plain JSON. */
function recordedValue(value: unknown): unknown {
  const json = JSON.stringify(value, (_name, part: unknown) =>
    isRecord(part) ? withoutInternalFields(part) : part,
  );
  const text = typeof value === "string" ? value : json;
  return text.length > VALUE_LENGTH_MAX ? `${text.slice(0, VALUE_LENGTH_MAX)}…` : JSON.parse(json);
}

/** The native API passes job attributes on as Protobuf messages. */
function withoutInternalFields({ $typeName, $unknown, ...fields }: AuditedChanges): AuditedChanges {
  return fields;
}

function queueChanges({ attributes, extra, tags }: Input<"setQueueAttributes">): AuditedChanges {
  const { jobs, ...basic } = attributes;
  const deadLetter = "deadLetter" in basic ? (basic.deadLetter ?? null) : undefined;
  return {
    ...basic,
    deadLetter,
    ...withoutInternalFields({ ...jobs }),
    ...extra,
    ...tagChanges(tags),
  };
}

function topicChanges({ extra, tags, ...attributes }: Input<"setTopicAttributes">): AuditedChanges {
  return { ...attributes, ...extra, ...tagChanges(tags) };
}

function tagChanges(tags: Input<"setTopicAttributes">["tags"] = {}): AuditedChanges {
  return Object.fromEntries(
    Object.entries(tags).map(([name, value]) => [`tags.${name}`, value ?? null]),
  );
}

function subscriptionChanges(changes: Input<"changeSubscription">): AuditedChanges {
  const { filter, filterScope, isRaw, deadLetterQueue, extra } = changes;
  return { filter, filterScope, raw: isRaw, deadLetterQueue, ...extra };
}
