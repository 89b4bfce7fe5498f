/**
 * Publishes a batch that has deduplication keys to a standard topic. As in a send to a standard queue, each keyed
 * message becomes its own command, whose request id is derived from the key alone and is archived for 24 hours.
 */
import { must } from "@kqueuey/base";
import { PARTITIONED, PUBLISH_COPIES_MAX, storedTopicName } from "@kqueuey/queue";
import { METADATA_GROUP, type SentMessage } from "@kqueuey/replica";
import type { CallContext } from "../call-context.ts";
import { CallAborter } from "../call-signal.ts";
import { callEngine, isNothingStored, throwAsPartial } from "../calls/engine-call.ts";
import type { MessageCalls } from "../calls/queue-calls.ts";
import type { QueueLocation } from "../calls/queue-directory.ts";
import type { PublishedMessage } from "../publish-api.ts";
import { DuplicateDetector } from "../send/duplicates.ts";
import { messagesOf, type PartReply } from "./part-reply.ts";
import { type Batch, matchPart } from "./publish-part.ts";
import { TimeSlice } from "./time-slices.ts";
import { isSameVersion, type TopicRoute, type TopicSource } from "./topic-source.ts";

/** How long a call with duplicates waits for the current subscriptions. */
const RECOUNT_WAIT_MS = 500;

/** The collaborators of {@link KeyedPublisher}. */
interface KeyedPublisherDeps {
  readonly calls: MessageCalls;
  readonly topics: TopicSource;
  publishAll(context: CallContext, topic: string, batch: Batch): Promise<readonly SentMessage[]>;
  publishOne(context: CallContext, topic: string, batch: Batch): Promise<PartReply>;
}

/** Divides a batch by its keys, and reports the duplicates. */
export class KeyedPublisher {
  readonly #deps: KeyedPublisherDeps;
  readonly #duplicates: DuplicateDetector;

  constructor(deps: KeyedPublisherDeps) {
    this.#deps = deps;
    this.#duplicates = new DuplicateDetector(deps.calls);
  }

  /** Returns one result for each message. `hash` is the request id of the call. */
  async publish(
    context: CallContext,
    topic: string,
    batch: Batch,
    hash: Uint8Array,
  ): Promise<readonly SentMessage[]> {
    const deps = this.#deps;
    const route =
      deps.topics.local(topic) ?? (await deps.topics.refresh(context, topic, undefined));
    const queue = storedTopicName(topic);
    const location = (await this.#locate(context, queue)) ?? route;
    const byKey = divideByKey(batch.messages);
    const firstKey = [...byKey.keys()].find((key) => key !== undefined) ?? "";
    const call = { context, queue, location, requestId: { kind: "hash", hash } } as const;
    const storedBelow = this.#duplicates.storedBelow(location);
    const isFirstAttempt = this.#duplicates.isFirstAttempt(call, firstKey);
    // The messages may go to other partitions than the marker, so no log orders them after it.
    if (location.group === PARTITIONED) await isFirstAttempt;
    let unkeyed: readonly SentMessage[] = [];
    const keyed = new Map<string, SentMessage>();
    const tasks = [...byKey].map(([key, messages]) => async (): Promise<void> => {
      if (key === undefined) {
        unkeyed = await deps.publishAll(context, topic, { ...batch, messages });
        return;
      }
      const reply = await deps.publishOne(context, topic, {
        key,
        ...batch,
        messages,
      });
      keyed.set(key, this.#messageOf(reply, await isFirstAttempt, storedBelow));
    });
    // The keyed messages in flight have about as many copies as one command may have.
    await this.#run(tasks, Math.ceil(PUBLISH_COPIES_MAX / (route.subscriptions.length || 1)));
    const duplicates = [...keyed].flatMap(
      ([key, sent]) => (sent.isDuplicate && byKey.get(key)) || [],
    );
    if (duplicates.length > 0)
      await this.#recount(context, topic, route, { ...batch, messages: duplicates });
    let next = 0;
    return batch.messages.map(({ deduplicationId: key }) =>
      must(key === undefined ? unkeyed[next++] : keyed.get(key), "a result for each message"),
    );
  }

  /**
   * Corrects the numbers of matches of duplicates. The topic's group recognises a key before it checks the version, so
   * `known` may be outdated. A publish must not depend on group 0, so the numbers are omitted if it does not respond.
   */
  async #recount(
    context: CallContext,
    topic: string,
    known: TopicRoute,
    batch: Batch,
  ): Promise<void> {
    const { calls, topics } = this.#deps;
    const signal = new CallAborter();
    const cancelTimer = calls.host.after(RECOUNT_WAIT_MS, () => signal.abort());
    const route = await topics.refresh({ ...context, signal }, topic, known).catch(() => undefined);
    cancelTimer();
    if (isSameVersion(known, route)) return;
    for (const message of batch.messages) {
      const matches =
        route && (await matchPart(calls, [message], route.subscriptions, batch.signal))[0];
      if (matches === undefined) batch.matchCounts.delete(message);
      else batch.matchCounts.set(message, matches.length);
    }
  }

  /** Returns the topic's catalogue entry, which lists its partitions. */
  async #locate({ signal: caller }: CallContext, name: string): Promise<QueueLocation | undefined> {
    const { engine } = this.#deps.calls;
    const local = engine.replica(METADATA_GROUP)?.machine.findQueue(name);
    if (local !== undefined) return local;
    const reply = await callEngine(engine, METADATA_GROUP, { kind: "find", name, caller });
    return reply.kind === "found" ? reply.entry : undefined;
  }

  /** A replayed key belongs to another call, unless this call or this command may have run before. */
  #messageOf(reply: PartReply, isFirstAttempt: boolean, storedBelow: number): SentMessage {
    const sent = must(messagesOf(reply)[0], "a result for the message");
    if (reply.kind !== "sent") return sent;
    this.#duplicates.observe(reply);
    const isEarlier = reply.wasResent !== true || sent.sequence < storedBelow;
    return { ...sent, isDuplicate: reply.replayed && isFirstAttempt && isEarlier };
  }

  /** Runs the tasks in groups. An error says that nothing was stored only if that is true for all of them. */
  async #run(tasks: readonly (() => Promise<void>)[], concurrency: number): Promise<void> {
    const errors: unknown[] = [];
    const started: Promise<unknown>[] = [];
    const slice = new TimeSlice(this.#deps.calls.host);
    for (const task of tasks) {
      if (errors.length > 0) break;
      started.push(task().catch((error: unknown) => errors.push(error)));
      if (started.length % concurrency === 0) await Promise.all(started.slice(-concurrency));
      if (slice.isOver) await slice.renew();
    }
    await Promise.all(started);
    if (errors.length === 0) return;
    if (errors.length === started.length && errors.every(isNothingStored)) throw errors[0];
    throwAsPartial(errors[0]);
  }
}

/** Returns the first message of each key, and under `undefined` all messages without a key. */
function divideByKey(
  messages: readonly PublishedMessage[],
): ReadonlyMap<string | undefined, readonly PublishedMessage[]> {
  const byKey = new Map<string | undefined, PublishedMessage[]>();
  for (const message of messages) {
    const { deduplicationId: key } = message;
    if (!byKey.has(key)) byKey.set(key, [message]);
    else if (key === undefined) byKey.get(key)?.push(message);
  }
  return byKey;
}
