/** Builds the small plans that reach the rare situations of topics, for planted bugs and for tests. */

import { FAN_OUT_STEPS, type Fault } from "../src/faults/fault.ts";
import type { Plan } from "../src/plan.ts";
import {
  type QueueChange,
  SUBSCRIBER_PREFIX,
  type SubscriberPlan,
  type TopicRates,
  type TopicsPlan,
} from "../src/workload/topics/topic-plan.ts";
import { withDataGroups, withFaults, withLoad, withOldData, withSmallFiles } from "./tuning.ts";

/** What a plan turns on. Everything else is off. */
export interface TopicTuning extends Partial<Omit<TopicsPlan, "subscribers" | "rates">> {
  /** The default is one queue in each of the groups 2 and 3. The topic is in group 1. */
  readonly subscribers?: readonly Partial<SubscriberPlan>[];
  readonly rates?: Partial<TopicRates>;
}

const ALWAYS = 10_000;
const NO_RATES: TopicRates = {
  filter: 0,
  deadLetter: 0,
  large: 0,
  reusedId: 0,
  cached: 0,
  followUp: 0,
  hangUp: 0,
  repeat: 0,
};
/** A queue that is full most of the time. */
const SLOW = { maxMessages: 2, pauseMs: 800 };

/** The plans that together reach every form of each numbered situation. */
export const SITUATION_PLANS: Readonly<Record<number, readonly ((plan: Plan) => Plan)[]>> = {
  1: [withStepCrashes, withLateShipments],
  2: [withRetries],
  3: [withStalePublishers],
  4: [withStaleCouriers, (plan) => withStaleCouriers(plan, "recreate-queue")],
  5: [withFullLocalQueue],
  6: [withBacklogs],
  7: [withDeadLetters],
  8: [withRepartitioning],
  9: [withRecreatedTopics],
  10: [withSharedBodies],
  11: [withReusedIds],
  12: [withBackups, withFullDisks, withUpgrade],
  13: [withKeptBacklogs, withKeptCopies],
};

/** Completes the plan of a workload with one topic. */
export function topicsPlanOf({ subscribers = [{}, {}], rates, ...rest }: TopicTuning): TopicsPlan {
  const { isFifo = false } = rest;
  const plain = { isFifo, maxMessages: 0, delayMs: 0, isSmall: false, pauseMs: 200 };
  return {
    topics: [{ name: "orders", group: 1 }],
    isFifo,
    subscribers: subscribers.map((each, at) => ({
      name: `${SUBSCRIBER_PREFIX}${at + 1}`,
      group: at + 2,
      ...plain,
      ...each,
    })),
    limits: { full: 1_000, backlog: 1_000 },
    publishers: 2,
    pauseMs: 150,
    batchMax: 2,
    topicChanges: [],
    queueChanges: [],
    changePauseMs: 200,
    rates: { ...NO_RATES, ...rates },
    ...rest,
  };
}

/** Returns a fault-free plan in which only the topic workload has clients. */
export function withTopicLoad(plan: Plan, tuning: TopicTuning): Plan {
  const idle = withLoad(withDataGroups(plan), { senders: 0, workers: 0 });
  return { ...idle, faultyMs: 2_000, topics: topicsPlanOf(tuning) };
}

/** Crashes each leader after each step of a fan-out. */
export function withStepCrashes(plan: Plan): Plan {
  const everyMs = 700;
  const faults = (["source", "target"] as const)
    .flatMap((side) => FAN_OUT_STEPS.map((step) => ({ side, step })))
    .map((aim, at): Fault => {
      // This time makes group 2 the target of a publish.
      const atMs = 2 + at * everyMs;
      return { kind: "step-crash", atMs, durationMs: everyMs, ...aim };
    });
  return { ...withTopicLoad(plan, { pauseMs: 300 }), faults, faultyMs: faults.length * everyMs };
}

/** Lets the shipments of a former leader arrive after those of its successor. */
export function withLateShipments(plan: Plan): Plan {
  return withFaults(withTopicLoad(plan, {}), { everyMs: 501, faultyMs: 3_000 }, (atMs) => [
    { kind: "late-commands", atMs, sender: "courier", delayMs: 700, durationMs: 500 },
  ]);
}

/** Repeats every publish while filters and leaders change. */
export function withRetries(plan: Plan): Plan {
  const rates = { filter: ALWAYS, repeat: ALWAYS };
  const loaded = withTopicLoad(plan, { topicChanges: ["filter"], rates });
  return withFaults(loaded, { everyMs: 500, faultyMs: 2_000 }, (atMs) => [
    { kind: "step-crash", atMs, step: "publish", side: "source", durationMs: 400 },
  ]);
}

/** Publishes with cached subscriptions while the only subscriber comes and goes. */
export function withStalePublishers(plan: Plan): Plan {
  const rates = { cached: ALWAYS };
  return withTopicLoad(plan, { subscribers: [{}], topicChanges: ["subscription"], rates });
}

/** Keeps recreating a queue or changing its policy, while one node after another hears late from its neighbour. */
export function withStaleCouriers(plan: Plan, change: QueueChange = "policy"): Plan {
  const loaded = withTopicLoad(plan, {
    topics: ["orders", "refunds", "visits"].map((name, at) => ({ name, group: at + 1 })),
    subscribers: [{ group: 0 }],
    queueChanges: [change],
    changePauseMs: 60,
    pauseMs: 40,
    batchMax: 1,
    rates: { hangUp: ALWAYS },
  });
  const durationMs = 1_000;
  const faults = [1, 2, 3].map((from, at): Fault => {
    const link = { from, to: 1 + (from % 3), delayMs: 100 };
    return { kind: "slow-link", atMs: at * durationMs, durationMs, ...link };
  });
  return { ...loaded, faults, faultyMs: faults.length * durationMs };
}

/** Gives a FIFO topic a full subscriber in its own group. */
export function withFullLocalQueue(plan: Plan): Plan {
  return withTopicLoad(plan, { isFifo: true, subscribers: [{ group: 1, ...SLOW }, {}] });
}

/** Has an unavailable, a full and a healthy subscriber, and low limits. */
export function withBacklogs(plan: Plan, durationMs = 3_000): Plan {
  const limits = { full: 3, backlog: 8 };
  const loaded = withTopicLoad(plan, { subscribers: [{}, SLOW, {}], limits });
  const cut: Fault = { kind: "cut-group", atMs: 800, group: 2, side: "all", durationMs };
  return { ...loaded, faults: [cut], faultyMs: cut.atMs + durationMs };
}

/** Makes copies undeliverable for every cause, with changing dead-letter queues. */
export function withDeadLetters(plan: Plan): Plan {
  return withTopicLoad(plan, {
    subscribers: [{ isSmall: true }, SLOW, {}],
    limits: { full: 3, backlog: 1_000 },
    topicChanges: ["dead-letter-queue"],
    queueChanges: ["recreate-queue"],
    changePauseMs: 300,
    rates: { deadLetter: ALWAYS, large: 4_000 },
  });
}

/** Has native subscriptions of two full queues, of which one has a managed dead-letter queue. */
export function withKeptBacklogs(plan: Plan): Plan {
  return withTopicLoad(plan, {
    subscribers: [{ ...SLOW, hasManagedQueue: true }, SLOW],
    limits: { full: 3, backlog: 12 },
    rates: { native: ALWAYS, followUp: 3_000 },
  });
}

/** Has native subscriptions that come and go, of queues that are too small, full or being recreated. */
export function withKeptCopies(plan: Plan): Plan {
  return withTopicLoad(plan, {
    subscribers: [{ isSmall: true, hasManagedQueue: true }, { isSmall: true }, SLOW],
    topicChanges: ["subscription"],
    queueChanges: ["recreate-queue"],
    changePauseMs: 300,
    rates: { native: ALWAYS, large: 4_000 },
  });
}

/** Keeps changing the partitions of a FIFO topic and of one of its queues. The other queue has a backlog. */
export function withRepartitioning(plan: Plan): Plan {
  const loaded = withTopicLoad(plan, {
    isFifo: true,
    subscribers: [{ pauseMs: 800 }, SLOW],
    topicChanges: ["partition-topic"],
    queueChanges: ["partition-queue"],
    changePauseMs: 500,
    pauseMs: 60,
  });
  return withLoad(loaded, {
    partitions: { countMax: 1, changePauseMs: 2_000, keyed: 0, anonymous: 0 },
  });
}

/** Keeps recreating a topic whose subscriber is unavailable. */
export function withRecreatedTopics(plan: Plan): Plan {
  const loaded = withTopicLoad(plan, {
    topicChanges: ["recreate-topic"],
    changePauseMs: 500,
    rates: { hangUp: ALWAYS },
  });
  const cut: Fault = { kind: "cut-group", atMs: 100, group: 2, side: "all", durationMs: 1_500 };
  return { ...loaded, faults: [cut] };
}

/** Restarts nodes and corrupts a disk while a fast and a slow queue of one group share bodies. */
export function withSharedBodies(plan: Plan): Plan {
  const loaded = withTopicLoad(plan, {
    subscribers: [{ group: 2 }, { group: 2, pauseMs: 3_000 }],
    queueChanges: ["purge"],
    changePauseMs: 1_500,
    rates: { large: 5_000 },
  });
  const damage = { file: "wal", how: "flip", running: false, salt: plan.seed } as const;
  const faults: Fault[] = [
    { kind: "crash", atMs: 900, victim: 1, power: true, effect: 0, durationMs: 500 },
    { kind: "corruption", atMs: 1_800, victim: 2, durationMs: 100, ...damage },
  ];
  return { ...withSmallFiles(loaded), faults };
}

/** Publishes batches that use one deduplication id in several message groups. */
export function withReusedIds(plan: Plan): Plan {
  return withTopicLoad(plan, { isFifo: true, batchMax: 4, rates: { reusedId: 5_000 } });
}

/** Takes backups while copies are in flight. */
export function withBackups(plan: Plan): Plan {
  const loaded = withTopicLoad(plan, { pauseMs: 20, batchMax: 1 });
  return withFaults(loaded, { everyMs: 300, faultyMs: 1_500 }, (atMs) => [
    { kind: "backup", atMs, victim: 1, durationMs: 290 },
  ]);
}

/** Fills all disks with the messages of another queue while a lane has a backlog. */
export function withFullDisks(plan: Plan): Plan {
  const loaded = withTopicLoad(plan, { subscribers: [{}, SLOW] });
  const filled = withLoad(loaded, { senders: 1, sendMax: 1, bodyBytesMax: 30_000 });
  const fault: Fault = { kind: "full-disks", atMs: 500, freeBytes: 0, durationMs: 2_500 };
  return { ...withSmallFiles(filled), faultyMs: 3_000, faults: [fault] };
}

/** Migrates a cluster from feature level 2, and subscribes its existing queues to a topic. */
function withUpgrade(plan: Plan): Plan {
  return { ...withOldData(withTopicLoad(plan, {}), 2), faultyMs: 4_000 };
}
