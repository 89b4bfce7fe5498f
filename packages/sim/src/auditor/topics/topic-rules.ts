/** The reference implementation of publishing to the topics of a Raft group, and of storing copies in its queues. */

import type { MessageId } from "../../history/event.ts";
import { messageIdOf } from "../../workload/response.ts";
import { LIMITS_ATTRIBUTE } from "../../workload/topics/topic-plan.ts";
import type { TextsByName } from "../attribute-reader.ts";
import { MOVED } from "../fifo-rules.ts";
import type { Envelope, LaneRange } from "../group-commands.ts";
import { NO_OPTIONS, type SendOptions } from "../jobs/job-commands.ts";
import { storeFailure } from "../jobs/job-rules.ts";
import { JobStore } from "../jobs/job-store.ts";
import type { Message, Moment, Queue } from "../model.ts";
import { type AuditedOutcome, done, rejected } from "../outcome.ts";
import { callerKeyOf, isDeduplicationKey } from "../request-table.ts";
import type { Rules } from "../rules.ts";
import { addCopy, divert } from "./lane-rules.ts";
import type { PublishedMessage, ShippedCopy, TopicCommand } from "./topic-commands.ts";
import { type Copy, type Result, Topic } from "./topic-model.ts";

/** What a queue did with a copy in a new shipment. */
export interface Offer {
  readonly id: MessageId;
  readonly index: number;
  readonly result: Result;
  readonly isDeadLetter: boolean;
  readonly failure: string;
  readonly options: SendOptions;
  /** The record in the queue, if the copy was stored. */
  readonly message: Message | undefined;
}

const DEDUPLICATION_WINDOW_MS = 300_000;

/** Holds the topics of one group. */
export class TopicRules {
  /** Every topic and partition that ever existed in this group, by id. */
  readonly all: Map<number, Topic> = new Map();
  readonly offers: Offer[] = [];
  /** The index of the entry that raised the level to 10, from which a copy in a managed queue has a source. */
  sourcesFrom: number = Number.POSITIVE_INFINITY;
  /** From feature level 10, a dead letter may exceed the size limit of its queue. */
  storesLargeDeadLetters = false;
  readonly #rules: Rules;
  readonly #store: JobStore;

  constructor(rules: Rules) {
    this.#rules = rules;
    this.#store = new JobStore(rules);
  }

  /** Brings the topic of a hidden queue to a version from group 0. */
  sync(queue: Queue, version: number, texts: TextsByName): void {
    const topic = this.all.get(queue.id) ?? new Topic(queue);
    const [full, backlog] = texts.get(LIMITS_ATTRIBUTE)?.split(",").map(Number) ?? [];
    if (full !== undefined && backlog !== undefined) topic.limits = { full, backlog };
    topic.version = Math.max(topic.version, version);
    this.all.set(queue.id, topic);
    this.#rules.topicIds.add(queue.id).add(queue.publicId);
  }

  /** Records the loss of the copies that a topic or partition still has when it is removed. There must be none. */
  remove(id: number, at: Moment): void {
    divert([...(this.all.get(id)?.waiting ?? [])], "topic-removed", false, at.index);
  }

  /** Returns the copy with this sequence number if it is in the lane and is not shipped. */
  findWaiting(topic: number, sequence: number, lane: number): Copy | undefined {
    const copy = this.all
      .get(topic)
      ?.lane(lane)
      .find((each) => each.sequence === sequence);
    return copy?.state === "waiting" ? copy : undefined;
  }

  /** Returns the copies at the head of a lane, up to the first one that is shipped. */
  findRun({ source, lane, count }: LaneRange): Copy[] {
    const head = this.all.get(source)?.lane(lane).slice(0, count) ?? [];
    const shipped = head.findIndex(({ state }) => state === "shipped");
    return shipped < 0 ? head : head.slice(0, shipped);
  }

  execute(
    command: TopicCommand & { readonly queueId: number; readonly requestKey: string | undefined },
    at: Moment,
  ): AuditedOutcome {
    const topic = this.all.get(command.queueId);
    if (topic === undefined || topic.queue.isDeleted) return rejected("queue-not-found");
    if (command.step === "discard") {
      const copies = [...topic.waiting].filter(
        ({ subscription, state }) => subscription === command.subscription && state === "waiting",
      );
      divert(copies, "discarded", false, at.index);
      return done(copies.length > 0);
    }
    const { requestKey = "", queueId } = command;
    const key = isDeduplicationKey(requestKey)
      ? callerKeyOf(requestKey, queueId - topic.queue.publicId)
      : undefined;
    const messages = command.messages.map((message) => ({ key, ...message }));
    if (topic.queue.isSealed && topic.queue.fifo === undefined) return rejected("moved");
    if (messages.some(({ version }) => version < topic.version)) return rejected("not-as-expected");
    const isThrottled = (message: PublishedMessage): boolean =>
      originalOf(topic, message, at) === undefined &&
      !topic.turnsAway(message.group) &&
      message.matches.some((match) => topic.throttles(match));
    if (messages.some(isThrottled)) return rejected("queue-full");
    return { kind: "sent", messageIds: this.#publish(topic, messages, at) };
  }

  /**
   * Publishes a follow-up message from a new shipment, unless its matches are outdated. Only the backlog of a
   * subscription that keeps its copies refuses it, and its topic then joins `refusing` for the rest of the shipment.
   */
  publishFollowUp(
    { target, publish, job, body }: Envelope,
    refusing: Set<number>,
    at: Moment,
  ): void {
    const topic = this.all.get(target);
    if (topic?.queue.isDeleted !== false || publish === undefined) return;
    const { group, deduplicationId } = job?.followUp ?? NO_OPTIONS;
    if (topic.turnsAway(group) || publish.version < topic.version) return;
    if (publish.matches.some((match) => match.isKept && topic.throttles(match)))
      refusing.add(target);
    if (refusing.has(target)) return;
    this.#publish(topic, [{ group, deduplicationId, body, ...publish }], at);
  }

  /** Stores a copy from a new shipment, unless its queue refuses it. */
  offer(copy: ShippedCopy, at: Moment): void {
    const { body, bytes, offset, group, isDeadLetter, failure, source } = copy;
    const options = optionsOf(copy);
    const id = messageIdOf(copy.topic, copy.sequence);
    const queue = this.#rules.queues.get(copy.target);
    const result = queue === undefined ? "no-queue" : this.#resultIn(queue, copy, at);
    const position = this.#rules.messages.length;
    if (queue !== undefined && result === "stored")
      this.#store.store(queue, { ...options, id, body, bytes, offset, group, source }, at);
    const message = this.#rules.messages[position];
    if (message !== undefined) {
      storeFailure(message, failure);
      message.copy = copy.copy;
      message.queue.hasSources ||= copy.copy !== undefined;
    }
    this.offers.push({ id, index: at.index, result, isDeadLetter, failure, options, message });
  }

  #resultIn(queue: Queue, copy: ShippedCopy, at: Moment): Result {
    if (queue.turnsAway(copy, at)) return "no-queue";
    const hasSizeLimit = !(copy.isDeadLetter && this.storesLargeDeadLetters);
    if (hasSizeLimit && copy.bytes > queue.number("maximumMessageBytes")) return "unsuitable";
    if (this.#rules.roomIn(queue) <= 0) return "queue-full";
    return queue.jobs.isCapped && !copy.isDeadLetter ? "full" : "stored";
  }

  /** The messages take their sequence numbers before any of their copies does. */
  #publish(topic: Topic, messages: readonly PublishedMessage[], at: Moment): MessageId[] {
    const { queue, publications } = topic;
    const first = publications.length;
    const ids = messages.map((message) => {
      topic.version = Math.max(topic.version, message.version);
      const original = originalOf(topic, message, at);
      if (original !== undefined || topic.turnsAway(message.group)) return original ?? MOVED;
      const sequence = queue.nextSequence;
      const id = messageIdOf(queue.id, sequence);
      queue.nextSequence += 1;
      queue.fifo?.sends.set(keyOf(message), { id, atMs: at.now });
      publications.push({ ...message, id, topic, sequence, index: at.index, copies: [] });
      return id;
    });
    for (const publication of publications.slice(first)) {
      for (const match of publication.matches) addCopy(publication, match);
    }
    this.#rules.touched.add(queue);
    return ids;
  }
}

/**
 * A delay and a time to live count from the publish. A dead letter has neither, so that an operator can see it. The
 * only option of a FIFO topic's copy is its cost, which does not change when the copy is due.
 */
function optionsOf({
  copyOptions,
  ageMs,
  isDeadLetter,
  isFifo,
}: ShippedCopy): SendOptions & { readonly ageMs: number } {
  if (copyOptions === undefined) return { ...NO_OPTIONS, ageMs };
  const { priority, cost } = copyOptions;
  if (isDeadLetter || isFifo) return { ...NO_OPTIONS, priority, cost, ageMs };
  return { ...copyOptions, ageMs: ageMs + copyOptions.ageMs };
}

function originalOf(topic: Topic, message: PublishedMessage, at: Moment): MessageId | undefined {
  const known = topic.queue.fifo?.sends.get(keyOf(message));
  return known !== undefined && at.now - known.atMs < DEDUPLICATION_WINDOW_MS
    ? known.id
    : undefined;
}

/** The workload's FIFO topics deduplicate within each message group. */
function keyOf({ group, deduplicationId }: PublishedMessage): string {
  return `${group} ${deduplicationId}`;
}
