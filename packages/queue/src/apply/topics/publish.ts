/**
 * Applies a publish, which puts one copy of each message in the lane of every subscription that the message matches.
 * All copies of a message refer to its one body record. Every check precedes the first change, so a batch is atomic.
 *
 * The messages take their sequence numbers before any copy does. Their numbers are therefore consecutive, and the
 * retry record of a batch is as small as that of a send.
 */

import type { Original } from "../../format/commands/outcome.ts";
import { isKeyHash } from "../../format/dedup/request-hash.ts";
import { sequence as asSequence } from "../../format/ids.ts";
import type { Key } from "../../format/keys.ts";
import { KEY_WORDS, readKey } from "../../format/keys.ts";
import { sizeClassOf } from "../../format/messages/size-class.ts";
import {
  countMatches,
  flagsAt,
  type LocatedPublish,
  MATCH,
  MATCH_BYTES,
  readPublish,
  subscriptionAt,
} from "../../format/topics/publish-commands.ts";
import { type Core, STEP } from "../../state/core.ts";
import type { QueuePage, QueueState } from "../../state/queue.ts";
import { copyTag, withCause } from "../../state/topics/copy-tag.ts";
import { type Call, reject } from "../call.ts";
import { lookUpDuplicate, recordDeduplication } from "../dedup/fifo-deduplication.ts";
import { appendMessage, openPage, skipPosition } from "../messages/state-transitions.ts";
import { joinTenant } from "../order/fair.ts";
import { enterLane } from "../outbox/outbox.ts";
import { MOVED_SEQUENCE, turnsMessageAway } from "../partitions/sealed.ts";
import { completeSend } from "../sends/send-fifo.ts";
import { exceedsHardLimits, findDuplicate, findOriginalId } from "../sends/store-message.ts";
import {
  mayRefusePublishes,
  overflows,
  refusesMessage,
  updateBacklogMemory,
} from "./backlog-limits.ts";
import { addressedTopic, countEnd, topicOf } from "./copy-lanes.ts";

const groupKey: Key = new Uint32Array(KEY_WORDS);
const deduplicationKey: Key = new Uint32Array(KEY_WORDS);

/** Applies `publish` or `publishFifo`. */
export function applyPublish(core: Core, call: Call): void {
  const queue = addressedTopic(core, call);
  if (queue === undefined) return;
  const messages = readPublish(call.reader());
  const isFifo = queue.fifo !== undefined;
  if (isFifo !== (call.kind === "publishFifo")) reject(core, call, "wrong-kind");
  else if (!isFifo && queue.sealedAtMs !== undefined) reject(core, call, "moved");
  else if (isStale(queue, messages[0]?.version ?? 0)) reject(core, call, "not-as-expected");
  else if (exceedsHardLimits(queue, messages)) reject(core, call, "limit-reached");
  else if (exceedsBacklog(core, queue, messages)) reject(core, call, "queue-full");
  else {
    const newFrom = asSequence(queue.nextSequence);
    const sequences = publishMessages(core, queue, messages);
    // A sealed partition stays until its keys have expired. The tag of a request id precedes the hash.
    if (call.requestId !== undefined && isKeyHash(call.requestId, 1)) queue.keyedAtMs = core.now;
    const areAllNew = sequences.at(-1) === newFrom + messages.length - 1;
    const duplicates = areAllNew
      ? undefined
      : { newFrom, originals: originalsOf(core, queue, messages) };
    completeSend(call, queue, sequences, duplicates);
  }
}

/** The id of a follow-up message is not derived from its sequence number in the topic, so its duplicates need it. */
function originalsOf(
  core: Core,
  queue: QueueState,
  messages: readonly LocatedPublish[],
): Original[] {
  if (!queue.isFollowUpTarget) return [];
  return messages.flatMap(({ options }, position) => {
    const id = findOriginalId(core, queue, options);
    return id === undefined ? [] : { position, ...id };
  });
}

/** Whether the subscriptions of a topic may have changed since this version. */
export function isStale(queue: QueueState, version: number): boolean {
  return version < topicOf(queue).version;
}

function exceedsBacklog(
  core: Core,
  queue: QueueState,
  messages: readonly LocatedPublish[],
): boolean {
  const isFollowUp =
    queue.fifo === undefined && messages[0]?.options.deduplicationKey !== undefined;
  if (isFollowUp) return messages.some((message) => refusesMessage(core, queue, message, true));
  // A batch usually has many more copies than the topic has lanes.
  const hasFewLanes = (queue.lanes?.size ?? 0) < countMatches(messages);
  if (hasFewLanes && !mayRefusePublishes(core, queue)) return false;
  return messages.some(
    (message) =>
      refusesMessage(core, queue, message, false) &&
      findDuplicate(core, queue, message.options) === undefined &&
      !turnsMessageAway(core, queue, message.options),
  );
}

/**
 * Publishes messages whose version is not stale and whose bodies are in the entry that is being applied. Returns for
 * each its sequence number, that of the message that it duplicates, or `MOVED_SEQUENCE`.
 */
export function publishMessages(
  core: Core,
  queue: QueueState,
  messages: readonly LocatedPublish[],
): Float64Array {
  const topic = topicOf(queue);
  core.touch(queue);
  let next = queue.nextSequence;
  const expected = messages.length + countMatches(messages);
  const sequences = Float64Array.from(messages, (message, position) =>
    numberMessage(core, queue, message, expected - position),
  );
  for (const [position, message] of messages.entries()) {
    topic.version = Math.max(topic.version, message.version);
    if (sequences[position] !== next) continue;
    addCopies(core, queue, message, next);
    topic.published += 1;
    next += 1;
  }
  core.chain.mix(STEP.publish);
  core.chain.number(queue.id);
  core.chain.number(next);
  core.chain.number(queue.nextSequence);
  updateBacklogMemory(core, queue);
  return sequences;
}

function numberMessage(
  core: Core,
  queue: QueueState,
  { options, origin, ageMs = 0 }: LocatedPublish,
  expected: number,
): number {
  if (options.groupKey !== undefined) readKey(options.groupKey, 0, groupKey);
  const key = queue.fifo && options.deduplicationKey;
  const keys = key && { group: groupKey, deduplication: deduplicationKey, origin, ageMs };
  if (key !== undefined && keys !== undefined) {
    readKey(key, 0, deduplicationKey);
    const original = lookUpDuplicate(core, queue, keys);
    if (original !== undefined) return original;
  }
  if (turnsMessageAway(core, queue, options)) return MOVED_SEQUENCE;
  const sequence = skipPosition(core, queue, expected);
  if (keys !== undefined) recordDeduplication(core, queue, keys, sequence);
  return sequence;
}

function addCopies(core: Core, queue: QueueState, message: LocatedPublish, sequence: number): void {
  const { matches, options, offset } = message;
  const topic = topicOf(queue);
  const body = { entry: core.appliedIndex, offset, sizeClass: sizeClassOf(message.length) };
  let references = core.addedBodies;
  const second = Math.floor(core.now / 1_000);
  if (options.groupKey !== undefined) readKey(options.groupKey, 0, groupKey);
  for (let at = 0; at < matches.length; at += MATCH_BYTES) {
    const subscription = subscriptionAt(matches, at);
    const flags = flagsAt(matches, at);
    topic.countersOf(subscription).matched += 1;
    const lane = laneFor(core, queue, subscription, flags);
    if (lane === undefined) {
      countEnd(core, queue, { subscription, isStored: false, cause: "full" });
      continue;
    }
    const hasEnvelope = (flags & MATCH.hasEnvelope) !== 0;
    const tag = copyTag(queue.nextSequence - sequence, hasEnvelope, (flags & MATCH.isKept) !== 0);
    const page = openPage(core, queue, queue.nextSequence - sequence, second);
    const position = appendMessage(core, page, body);
    references.add(body.entry, 1);
    references = core.sharedBodies;
    if (options.groupKey !== undefined) holdGroup(core, page, position);
    page.setVisibleAt(position, core.now);
    enterLane(core, { page, position }, lane, lane === subscription ? tag : withCause(tag, "full"));
  }
}

/** Returns the lane for a new copy, or undefined if the copy must be dropped. */
function laneFor(core: Core, queue: QueueState, id: number, flags: number): number | undefined {
  if ((flags & MATCH.isKept) !== 0 || !overflows(core, queue, id)) return id;
  const canDeadLetter = (flags & MATCH.hasDeadLetterQueue) !== 0 && !overflows(core, queue, id + 1);
  return canDeadLetter ? id + 1 : undefined;
}

/** A copy counts towards its message group, so that a sealed partition keeps the group until its last copy has left. */
function holdGroup(core: Core, page: QueuePage, position: number): void {
  const groups = page.queue.fifo?.groups;
  if (groups === undefined) {
    joinTenant(core, page, position, groupKey);
    return;
  }
  page.setGroup(position, groups.open(groupKey));
  groups.retain(page.group(position));
}
