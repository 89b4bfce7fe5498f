/** Publishes a batch that has deduplication keys to a standard topic. send/keyed-batch.ts decides how it is stored. */
import { must } from "@kqueuey/base";
import { PUBLISH_COPIES_MAX, storedTopicName } from "@kqueuey/queue";
import { METADATA_GROUP, type SentMessage } from "@kqueuey/replica";
import type { CallContext, SendResult } from "../broker.ts";
import { CallAborter } from "../call-signal.ts";
import { callEngine, throwAsPartial } from "../calls/engine-call.ts";
import type { MessageCalls } from "../calls/queue-calls.ts";
import type { QueueLocation } from "../calls/queue-directory.ts";
import type { PublishedMessage } from "../publish-api.ts";
import type { Part } from "../send/batch-parts.ts";
import { DuplicateDetector } from "../send/duplicates.ts";
import { KeyedBatch } from "../send/keyed-batch.ts";
import { partiallyStoredError, type SentReply } from "../send/stored-messages.ts";
import { type Batch, encodePart, matchPart, type PartDeps } from "./publish-part.ts";
import { validateSnsSize } from "./sns-size-limit.ts";
import { TimeSlice } from "./time-slices.ts";
import { isSameVersion, type TopicRoute, type TopicSource } from "./topic-source.ts";

/** How long a call with duplicates waits for the current subscriptions. */
const RECOUNT_WAIT_MS = 500;

/** The collaborators of {@link KeyedPublisher}. */
interface KeyedPublisherDeps {
  readonly calls: MessageCalls;
  readonly topics: TopicSource;
  readonly encoding: PartDeps;
  publishAll(context: CallContext, topic: string, batch: Batch): Promise<readonly SentMessage[]>;
  publishOne(context: CallContext, topic: string, batch: Batch): Promise<SentReply>;
  resultOf(sent: SentMessage): SendResult;
}

/** The arguments of {@link KeyedPublisher.publish}. */
interface KeyedCall {
  readonly context: CallContext;
  readonly topic: string;
  readonly batch: Batch;
  readonly hash: Uint8Array;
}

/** Filters and encodes the parts of keyed batches. */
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
  ): Promise<readonly SendResult[]> {
    const deps = this.#deps;
    const route =
      deps.topics.local(topic) ?? (await deps.topics.refresh(context, topic, undefined));
    const queue = storedTopicName(topic);
    const location = (await this.#locate(context, queue)) ?? route;
    const call = { context, queue, location, requestId: { kind: "hash", hash } } as const;
    const shared = { calls: deps.calls, duplicates: this.#duplicates };
    const results = await new KeyedBatch(shared, call, batch.messages, {
      // The keyed messages in flight have about as many copies as one command may have.
      partsInFlightMax: Math.ceil(PUBLISH_COPIES_MAX / (route.subscriptions.length || 1)),
      slice: new TimeSlice(deps.calls.host),
      encode: async (parts) => ({
        commands: route.queueId === location.queueId ? await this.#encode(batch, route, parts) : [],
      }),
      resultsOf: ({ messages }, stored) => messages.map((_, at) => deps.resultOf(stored.at(at))),
      store: async (part, caller, read) => {
        const own = batchOfPart(batch, part);
        const sent =
          read === undefined
            ? await deps.publishAll(caller, topic, own)
            : [(await read(await deps.publishOne(caller, topic, own))).at(0)];
        if (sent.length !== part.messages.length) throw partiallyStoredError(topic);
        return sent.map((each) => deps.resultOf(each));
      },
    }).store();
    return this.#confirmDuplicates({ context, topic, batch, hash }, route, results);
  }

  /**
   * The topic's group recognises a key before it checks the version, so `known` may be outdated. It may even be a
   * deleted topic whose copies are still leaving, and the duplicates are then published to its successor.
   */
  async #confirmDuplicates(
    { context, topic, batch, hash }: KeyedCall,
    known: TopicRoute,
    results: readonly SendResult[],
  ): Promise<readonly SendResult[]> {
    const isDuplicate = (at: number): boolean =>
      results[at]?.ok === true && results[at].duplicate === true;
    const messages = batch.messages.filter((_, at) => isDuplicate(at));
    const matched = messages.filter((message) => batch.matchCounts.has(message));
    if (matched.length === 0) return results;
    const route = await this.#refreshBriefly(context, topic, known);
    if (isSameVersion(known, route)) return results;
    if (route === undefined || route.queueId === known.queueId) {
      await this.#recount(route, { ...batch, messages: matched });
      return results;
    }
    const repeated = await this.publish(context, topic, { ...batch, messages }, hash).catch(
      throwAsPartial,
    );
    let next = 0;
    return results.map((result, at) =>
      isDuplicate(at) ? must(repeated[next++], "a result for each duplicate") : result,
    );
  }

  /** Encodes the first parts, as far as one command has room for their copies. */
  async #encode(
    batch: Batch,
    route: TopicRoute,
    parts: readonly Part<PublishedMessage>[],
  ): Promise<readonly Uint8Array[]> {
    if (validateSnsSize(batch.snsBytes, route.snsBytesMax) !== undefined) return [];
    const commands: Uint8Array[] = [];
    const slice = new TimeSlice(this.#deps.calls.host);
    let copies = 0;
    for (const part of parts) {
      const command = await encodePart(this.#deps.encoding, batchOfPart(batch, part), route, 0);
      // A message has no number of matches if the command of its run had no room for it.
      for (const message of part.messages)
        copies += batch.matchCounts.get(message) ?? Number.POSITIVE_INFINITY;
      if (command === undefined || copies > PUBLISH_COPIES_MAX) break;
      commands.push(command);
      if (slice.isOver) await slice.renew();
    }
    return commands;
  }

  /** A publish must not depend on group 0, so this resolves with undefined if that group does not respond. */
  async #refreshBriefly(
    context: CallContext,
    topic: string,
    known: TopicRoute,
  ): Promise<TopicRoute | undefined> {
    const { calls, topics } = this.#deps;
    const signal = new CallAborter();
    const cancelTimer = calls.host.after(RECOUNT_WAIT_MS, () => signal.abort());
    const route = await topics.refresh({ ...context, signal }, topic, known).catch(() => undefined);
    cancelTimer();
    return route;
  }

  /** Corrects the numbers of matches of duplicates, or omits them if the topic's current state is unknown. */
  async #recount(route: TopicRoute | undefined, batch: Batch): Promise<void> {
    const { calls } = this.#deps;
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
}

function batchOfPart(batch: Batch, { key, offset, messages }: Part<PublishedMessage>): Batch {
  return { key, offset, ...batch, messages };
}
