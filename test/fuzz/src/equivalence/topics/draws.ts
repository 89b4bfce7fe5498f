/** Draws the topics, subscriptions and messages of topic programs. */
import { isFifoQueueName } from "@kqueuey/contract";
import { maybeCost } from "../generators/arguments.ts";
import type { Choices } from "../generators/choices.ts";
import { DURATIONS } from "../timing.ts";
import { FILTER_NAMES, type Publication, type Settings } from "./publications.ts";

/** The FIFO topic. There is only one, so the order of each message group in a FIFO queue is determined. */
export const FIFO_TOPIC = "orders.fifo";
/** All topics. `billing` is also the name of a queue. */
export const TOPICS: readonly string[] = ["events", "billing", FIFO_TOPIC];
/** The queue whose messages are acknowledged with follow-up messages. */
export const SOURCE = "jobs";
/** The queues that may be full. They are never partitioned. */
export const BOUNDED: readonly string[] = ["small", "small.fifo"];

/** The queues that subscribe, each with the dead-letter queue that it may have. `audit` has both roles. */
const SUBSCRIBERS: Readonly<Record<string, string>> = {
  audit: "undelivered",
  billing: "audit",
  small: "undelivered",
  "ledger.fifo": "undelivered.fifo",
  "small.fifo": "overflow.fifo",
};

/** The queues that may get copies. */
export const QUEUES: readonly string[] = [...new Set(Object.entries(SUBSCRIBERS).flat())];

/** Identifies a subscription. */
export interface Route {
  readonly topic: string;
  readonly queue: string;
}

/** Draws a queue, and a topic to which it can subscribe. */
export function anyRoute(
  { random }: Choices,
  queues: readonly string[] = Object.keys(SUBSCRIBERS),
): Route {
  const queue = random.pick(queues);
  return { queue, topic: isFifoQueueName(queue) ? FIFO_TOPIC : random.pick(TOPICS) };
}

/** Draws the settings of a subscription. */
export function anySettings(choices: Choices, { queue }: Route): Settings {
  const { random } = choices;
  const deadLetterQueue = choices.uses("dead-letters", 2) ? SUBSCRIBERS[queue] : undefined;
  return {
    ...(random.chance(1, 2) && { filter: random.pick(FILTER_NAMES) }),
    ...(random.chance(1, 3) && { envelope: true }),
    ...(deadLetterQueue !== undefined && { deadLetterQueue }),
  };
}

/** Draws a message without a deduplication key. */
export function plainPublication(choices: Choices, topic: string): Publication {
  const { random } = choices;
  const hasGroup = isFifoQueueName(topic) || random.chance(1, 6);
  return {
    label: choices.newLabel(),
    total: random.between(0, 9),
    ...(random.chance(2, 3) && { region: random.pick(["eu-west", "eu-north", "us-east"]) }),
    ...(hasGroup && { groupId: random.pick(["a", "b", "c"]) }),
  };
}

/** Draws up to `max` messages, which may have deduplication keys. */
export function anyPublications(choices: Choices, topic: string, max = 4): Publication[] {
  return choices.several(max, () => ({
    ...plainPublication(choices, topic),
    ...(choices.uses("keys", isFifoQueueName(topic) ? 3 : 5) && {
      key: choices.random.pick(["k1", "k2"]),
    }),
  }));
}

/** Adds the options that only a native publish can have. A FIFO topic takes only a cost. */
export function withAnyOptions(
  choices: Choices,
  topic: string,
  publication: Publication,
): Publication {
  const withCost = { ...publication, ...maybeCost(choices) };
  if (isFifoQueueName(topic)) return withCost;
  return {
    ...withCost,
    ...(choices.random.chance(1, 5) && { priority: choices.random.pick(["high", "low"] as const) }),
    ...(choices.uses("delays", 6) && { delayMs: DURATIONS.delay[0] }),
    ...(choices.uses("expiry", 6) && { ttlMs: DURATIONS.ttl[0] }),
  };
}
