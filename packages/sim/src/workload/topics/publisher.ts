/** A simulated client that publishes batches to the topics, one call at a time and through any node. */

import { keyOf } from "../commands.ts";
import { type Client, happens } from "../context.ts";
import {
  drawBatchKey,
  drawLateRepetition,
  type IdentifiedCall,
  retryDeadline,
} from "../repetition.ts";
import { asKeyId, requestIdOf } from "../request-ids.ts";
import { MessageMaker } from "./message-maker.ts";
import { publishRequest, type TopicCache, type TopicMessage } from "./publish-request.ts";
import type { TopicContext } from "./topic-context.ts";

interface Batch extends IdentifiedCall {
  readonly messages: readonly TopicMessage[];
}

/** Publishes until the workload stops sending. */
export class Publisher {
  /** The number of messages whose publish was confirmed. */
  acknowledged = 0;
  readonly #context: TopicContext;
  readonly #client: Client;
  readonly #maker: MessageMaker;
  readonly #caches = new Map<string, TopicCache>();
  #previous: TopicMessage | undefined;

  constructor(context: TopicContext, client: Client) {
    this.#context = context;
    this.#client = client;
    this.#maker = new MessageMaker(context, client);
  }

  run(): void {
    const context = this.#context;
    context.later(this.#client.random.between(1, context.topics.pauseMs), () => {
      if (context.isSending) this.#publish();
    });
  }

  #publish(): void {
    const context = this.#context;
    const { random } = this.#client;
    const { name } = random.pick(context.topics.topics);
    const cache = this.#cacheOf(name);
    if (cache === undefined) {
      this.run();
      return;
    }
    const isKeyed = !context.topics.isFifo && happens(this.#client, context.topics.rates.keyed);
    const { messages, id, repetition } = isKeyed ? this.#drawKeyed(cache) : this.#drawBatch(cache);
    context.busy += 1;
    context.submit(
      this.#client,
      publishRequest(cache, messages, id),
      ({ response }) => {
        context.busy -= 1;
        if (response.kind === "sent") this.acknowledged += messages.length;
        else this.#caches.delete(name);
        this.run();
      },
      repetition,
    );
  }

  #drawBatch({ topic }: TopicCache): Batch {
    const context = this.#context;
    const { random, ids } = this.#client;
    const untilMs = retryDeadline(context);
    // A sealed partition forgets the deduplication ids of an earlier call before this call has ended.
    if (Number.isFinite(untilMs)) this.#previous = undefined;
    const messages = Array.from({ length: random.between(1, context.topics.batchMax) }, () => {
      this.#previous = this.#maker.make("event", this.#previous);
      return this.#previous;
    });
    const target = { id: topic.entry.queueId, fifo: topic.definition.attributes.fifo };
    const call = drawBatchKey(context, this.#client, target) ?? {
      id: ids.next(),
      repetition: { untilMs },
    };
    return { messages, ...call };
  }

  /** As in the broker, a keyed message has its own command, whose request id depends only on the topic and key. */
  #drawKeyed({ topic }: TopicCache): Batch {
    const { usedKeys, cluster } = this.#context;
    const { random } = this.#client;
    const message = this.#maker.make("event");
    const late = drawLateRepetition(this.#context, this.#client);
    const usable = usedKeys.filter(({ untilMs }) => untilMs > cluster.world.nowMs);
    const reused = usable.length > 0 && random.chance(1, 2) ? random.pick(usable) : undefined;
    const { key, untilMs } = reused ?? { key: message.body, untilMs: late.untilMs };
    if (reused === undefined) usedKeys.push({ key, untilMs });
    return {
      messages: [{ deduplicationId: key, ...message }],
      id: asKeyId(requestIdOf(keyOf(`${topic.entry.queueId} ${key}`))),
      repetition: { afterMs: late.afterMs, untilMs },
    };
  }

  #cacheOf(name: string): TopicCache | undefined {
    const { catalogue, topics } = this.#context;
    const topic = catalogue.subscriptions.topic(name);
    if (topic !== undefined && !this.#caches.has(name)) {
      const isUsed = (): boolean => this.#client.random.chance(topics.rates.cached, 10_000);
      this.#caches.set(name, { topic, isUsed });
    }
    return this.#caches.get(name);
  }
}
