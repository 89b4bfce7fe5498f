/**
 * Adds topics to a plan with data groups (`npm run sim -- --topics`). The additions are a further workload on queues of
 * its own, and faults that are aimed at it. They are drawn from their own random streams.
 */
import type { Prng } from "@kqueuey/base";
import { FAN_OUT_STEPS, type Fault } from "../../faults/fault.ts";
import type { Plan } from "../../plan.ts";
import { stream } from "../../random-streams.ts";
import { drawBatchKeys } from "../plan.ts";
import {
  QUEUE_CHANGES,
  SUBSCRIBER_PREFIX,
  type SubscriberPlan,
  TOPIC_CHANGES,
  type TopicsPlan,
} from "./topic-plan.ts";

/** An entry may take half a segment, and one shipment can carry the backlogs of all lanes. */
const WAL_SEGMENT_BYTES_MIN = 256 * 1024;
const ORDINARY_PAUSE_MS_MIN = 600;

/** Draws the number of nodes of a run with topics. With four nodes, each group has a node without a replica. */
export function nodesWithTopics(seed: number): number {
  return stream(seed, "topic nodes").pick([3, 3, 4]);
}

/** Adds the topic workload, and thins out the ordinary one so that the run costs about as much as before. */
export function withTopics(plan: Plan): Plan {
  const { workload, seed, sizes, faultyMs } = plan;
  const aimed = drawAimedFaults(stream(seed, "topic faults"), faultyMs);
  const { partitions } = workload;
  return {
    ...plan,
    sizes: { ...sizes, walSegmentBytes: Math.max(sizes.walSegmentBytes, WAL_SEGMENT_BYTES_MIN) },
    faults: [...plan.faults, ...aimed].sort((a, b) => a.atMs - b.atMs),
    workload: {
      ...workload,
      senders: 1,
      workers: 1,
      readers: 0,
      pauseMs: Math.max(workload.pauseMs, ORDINARY_PAUSE_MS_MIN),
      otherPauseMs: Math.max(workload.otherPauseMs, ORDINARY_PAUSE_MS_MIN),
      sendMax: Math.min(workload.sendMax, 3),
      ...(partitions !== undefined && { partitions: { ...partitions, changePauseMs: 3_000 } }),
    },
    topics: withDefaults(
      stream(seed, "kept copies"),
      drawTopics(stream(seed, "topics"), partitions !== undefined),
    ),
  };
}

/** Makes most subscriptions native, and gives about half of the queues a managed dead-letter queue. */
function withDefaults(random: Prng, plan: TopicsPlan): TopicsPlan {
  return {
    ...plan,
    subscribers: plan.subscribers.map((each) => ({
      ...each,
      hasManagedQueue: random.chance(1, 2),
    })),
    rates: { ...plan.rates, native: random.pick([3_000, 7_000, 10_000]) },
  };
}

function drawTopics(random: Prng, hasPartitions: boolean): TopicsPlan {
  const rate = (most: number): number => (random.chance(3, 4) ? random.between(1, most) : 0);
  const isEnabled = (change: string): boolean =>
    change.startsWith("partition") ? hasPartitions : random.chance(1, 2);
  const isFifo = random.chance(2, 5);
  const names = random.chance(2, 3) ? ["orders"] : ["orders", "refunds"];
  const length = random.between(2, 4);
  return {
    topics: names.map((name) => ({ name, group: random.between(1, 3) })),
    isFifo,
    subscribers: Array.from({ length }, (_, at) => drawSubscriber(random, at, isFifo)),
    limits: { full: random.pick([3, 6, 30]), backlog: random.pick([8, 16, 30]) },
    publishers: random.between(2, 3),
    pauseMs: random.pick([100, 250, 500]),
    batchMax: random.pick([1, 3, 5]),
    topicChanges: TOPIC_CHANGES.filter(isEnabled),
    queueChanges: QUEUE_CHANGES.filter(isEnabled),
    changePauseMs: random.pick([150, 500, 1_200]),
    rates: {
      filter: rate(10_000),
      deadLetter: rate(10_000),
      large: rate(2_000),
      reusedId: rate(4_000),
      cached: rate(10_000),
      followUp: rate(2_000),
      hangUp: rate(1_500),
      repeat: rate(3_000),
      keyed: random.pick([1_500, 4_000]),
      delayed: random.pick([1_000, 4_000]),
      priority: random.pick([1_000, 6_000]),
      ttl: rate(3_000),
    },
    batchKeys: drawBatchKeys(random),
  };
}

function drawSubscriber(random: Prng, position: number, mayBeFifo: boolean): SubscriberPlan {
  return {
    name: `${SUBSCRIBER_PREFIX}${position + 1}`,
    isFifo: mayBeFifo && random.chance(4, 5),
    maxMessages: random.pick([0, 0, 0, 2, 6]),
    delayMs: random.pick([0, 0, 0, 200]),
    isSmall: random.chance(1, 6),
    group: random.pick([0, 1, 1, 2, 2, 3, 3]),
    pauseMs: random.pick([100, 400, 1_500]),
  };
}

/** Draws failovers between the steps of a fan-out, stale catalogues, and unavailable subscribers. */
function drawAimedFaults(random: Prng, faultyMs: number): Fault[] {
  const times = (counts: readonly number[]): number[] =>
    Array.from({ length: random.pick(counts) }, () => random.between(1, faultyMs - 1));
  const crashes = times([0, 1, 3]).map((atMs): Fault => {
    const [step, side] = [random.pick(FAN_OUT_STEPS), random.pick(["source", "target"] as const)];
    return { kind: "step-crash", atMs, step, side, durationMs: faultyMs };
  });
  const cuts = times([0, 1, 2]).map((atMs): Fault => {
    const group = random.pick([0, 0, 1, 2, 3]);
    const side = group === 0 ? "follower" : "all";
    return { kind: "cut-group", atMs, group, side, durationMs: random.between(300, 3_000) };
  });
  return [...crashes, ...cuts];
}
