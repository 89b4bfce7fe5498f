/** Makes the messages that one client publishes. The text of each is unique, and ends with its category. */
import { CATEGORIES } from "../../cluster/topic-ports.ts";
import { type Client, happens } from "../context.ts";
import { COSTS } from "../jobs/job-maker.ts";
import type { TopicMessage } from "./publish-request.ts";
import type { TopicContext } from "./topic-context.ts";

const GROUPS = ["a", "b", "c"];
/** No size is near the limit of small queues, so the auditor need not know which bytes that limit counts. */
const BYTES = [0, 40, 400];
const LARGE_BYTES = 1_400;
const DELAYS_MS = [0, 30, 400, 1_500];
const TTLS_MS = [1, 100, 1_000];

/** Numbers the messages of a client. */
export class MessageMaker {
  readonly #context: TopicContext;
  readonly #client: Client;
  #made = 0;

  constructor(context: TopicContext, client: Client) {
    this.#context = context;
    this.#client = client;
  }

  /** Makes a message whose text starts with `prefix`. It may reuse the deduplication id of `previous`. */
  make(prefix: string, previous?: TopicMessage): TopicMessage {
    const { random, number } = this.#client;
    const { rates, isFifo } = this.#context.topics;
    this.#made += 1;
    const body = `${prefix}-${number}-${this.#made}:${random.pick(CATEGORIES)}`;
    const bytes = random.chance(rates.large, 10_000) ? LARGE_BYTES : random.pick(BYTES);
    const group = random.pick(GROUPS);
    const hasCost = this.#context.allowsGroupControls && happens(this.#client, rates.cost);
    const common = { body, bytes, ...(hasCost && { cost: random.pick(COSTS) }) };
    if (!isFifo)
      return { ...common, ...(random.chance(1, 8) && { group }), ...this.#drawOptions() };
    const reused = random.chance(rates.reusedId, 10_000) ? previous?.deduplicationId : undefined;
    return { ...common, group, deduplicationId: reused ?? body };
  }

  #drawOptions(): Pick<TopicMessage, "delayMs" | "priority" | "ttlMs"> {
    const client = this.#client;
    const { delayed, priority, ttl } = this.#context.topics.rates;
    return {
      ...(happens(client, delayed) && { delayMs: client.random.pick(DELAYS_MS) }),
      ...(happens(client, priority) && { priority: client.random.pick(["high", "low"] as const) }),
      ...(happens(client, ttl) && { ttlMs: client.random.pick(TTLS_MS) }),
    };
  }
}
