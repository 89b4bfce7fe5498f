/** A simulated client that publishes batches to the topics, one call at a time and through any node. */
import type { Client } from "../context.ts";
import { WINDOW_MARGIN_MS } from "../sender.ts";
import { MessageMaker } from "./message-maker.ts";
import { publishRequest, type TopicCache, type TopicMessage } from "./publish-request.ts";
import type { TopicContext } from "./topic-context.ts";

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
    this.#maker = new MessageMaker(context.topics, client);
  }

  run(): void {
    const context = this.#context;
    context.later(this.#client.random.between(1, context.topics.pauseMs), () => {
      if (context.isSending) this.#publish();
    });
  }

  #publish(): void {
    const context = this.#context;
    const { random, ids } = this.#client;
    const { name } = random.pick(context.topics.topics);
    const cache = this.#cacheOf(name);
    if (cache === undefined) {
      this.run();
      return;
    }
    // A sealed partition forgets request ids and deduplication ids after this window.
    const windowMs = context.plan.partitions?.drainWindows?.retryMs ?? Number.POSITIVE_INFINITY;
    if (Number.isFinite(windowMs)) this.#previous = undefined;
    const messages = Array.from({ length: random.between(1, context.topics.batchMax) }, () => {
      this.#previous = this.#maker.make("event", this.#previous);
      return this.#previous;
    });
    context.busy += 1;
    context.submit(
      this.#client,
      publishRequest(cache, messages, ids.next()),
      ({ response }) => {
        context.busy -= 1;
        if (response.kind === "sent") this.acknowledged += messages.length;
        else this.#caches.delete(name);
        this.run();
      },
      { untilMs: context.cluster.world.nowMs + windowMs - WINDOW_MARGIN_MS },
    );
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
