/**
 * Generates the plan that a campaign runs for a seed: its kind, its size and its optional parts.
 *
 * Most violations need only a few faults close together, so most runs have about four seconds of faults and a hundred
 * messages. Occasional long or busy runs cover bugs that need time or volume.
 */

import { withBandwidth } from "../cluster/bandwidth.ts";
import { drawLongOutages } from "../outages/outage-plan.ts";
import { type Plan, planOf } from "../plan.ts";
import { stream } from "../random-streams.ts";
import { withFanIn } from "../workload/fan-in/draw-fan-in.ts";
import { nodesWithJobs, withGroupControls, withJobs } from "../workload/jobs/draw-jobs.ts";
import type { WorkloadPlan } from "../workload/plan.ts";
import { nodesWithTopics, withTopics } from "../workload/topics/draw-topics.ts";
import { withShortage } from "./draw-shortage.ts";
import { withDataGroups } from "./group-plan.ts";
import { withMigration } from "./migration-plan.ts";
import { withPartitions } from "./partition-plan.ts";
import { type KindChoices, kindOfSeed, type RunKind, roundOf, shortageOf } from "./run-kind.ts";

const FAULTY_MS = [2_000, 4_000, 4_000, 4_000, 4_000, 8_000];
/** A shortage takes time to build up, and its backlog is mostly gone after this much of the fault phase. */
const SHORTAGE_FAULTY_MS = 2_000;
/** The maximum send rate of a run that is not busy, in messages per second. */
const RATE_MAX = 40;
/**
 * The estimated response time of a send, in ms. A sender already waits this long between sends, so `throttle` subtracts
 * it when it computes the pause.
 */
const RESPONSE_MS = 15;
/** One in this many seeds searches its disks, which is expensive. The number is coprime to the periods of the kinds. */
const DISK_SEARCH_EVERY = 19;
const DISK_SEARCH_FIRST_SEED = 3;
/** The last digit of the seeds with long outages. Their first cluster has one Raft group, and is therefore cheap. */
const LONG_OUTAGES_DIGIT = 5;
/** The last digit of the aged seed in consecutive rounds. */
const AGED_DIGITS = [4, 3, 1, 2, 9];

/** Generates the plan of a seed. With `fixedMs`, the fault phase has that length and the load is not throttled. */
export function planOfSeed(seed: number, choices: KindChoices = {}, fixedMs?: number): Plan {
  const kind = kindOfSeed(seed, choices);
  const random = stream(seed, "size");
  const faultyMs = fixedMs ?? (kind.shortage ? SHORTAGE_FAULTY_MS : random.pick(FAULTY_MS));
  const isBusy = fixedMs !== undefined || random.chance(1, 6);
  let plan = planOf(seed, { faultyMs });
  if (seed % 10 === LONG_OUTAGES_DIGIT) plan = { ...plan, longOutages: drawLongOutages(seed) };
  plan = { ...plan, network: withBandwidth(seed, plan.network) };
  if (kind.groups) plan = withDataGroups(plan, faultyMs, nodesOf(seed, kind));
  if (kind.partitions) plan = withPartitions(plan);
  if (!isBusy) plan = { ...plan, workload: throttle(plan.workload) };
  if (kind.jobs) plan = withJobs(plan);
  if (kind.topics) plan = withTopics(plan);
  if (kind.migration) plan = withMigration(plan);
  if (kind.shortage) plan = withShortage(plan, shortageOf(seed));
  plan = withGroupControls(withFanIn(plan));
  if (!kind.migration && !kind.shortage) plan = withAge(plan);
  plan = withErasure(plan);
  if (stream(seed, "claims").chance(1, 2)) plan = withClaims(plan);
  // The further client would add too much to the kinds that are already expensive.
  const isCheap = !(kind.jobs || kind.topics || kind.migration || kind.shortage);
  if (stream(seed, "redrives").chance(2, 3)) plan = withRedrives(plan, isCheap);
  // The seed's parity already decides the kind, and every kind needs both sleeping and waking nodes.
  return { ...withScrub(withPooling(plan)), sleeps: stream(seed, "sleeps").chance(1, 2) };
}

/** Makes the consumers claim last attempts, which also gives their leases a grace after outages. */
export function withClaims(plan: Plan): Plan {
  const { workload, jobs } = plan;
  return {
    ...plan,
    workload: { ...workload, hasClaims: true },
    ...(jobs && { jobs: { ...jobs, hasClaims: true } }),
  };
}

/** Gives most redrives a plan, and may add the client that prepares messages which a redrive must leave. */
export function withRedrives(plan: Plan, hasRedriver: boolean): Plan {
  const { workload, jobs } = plan;
  return {
    ...plan,
    workload: { ...workload, hasRedrives: true, hasRedriver },
    ...(jobs && { jobs: { ...jobs, hasRedrives: true } }),
  };
}

/** Starts the counters of one seed in ten just below 2^31 or 2^32. */
function withAge(plan: Plan): Plan {
  const round = roundOf(plan.seed);
  if (plan.seed % 10 !== AGED_DIGITS[round % AGED_DIGITS.length]) return plan;
  // Partitions alternate with each round, so the boundary has a longer period.
  return { ...plan, boundaryBits: round % 3 === 1 ? 31 : 32 };
}

/** Keeps the clusters of the expensive kinds small. Returns undefined if the cluster may have any size. */
function nodesOf(seed: number, { jobs, topics, migration, shortage }: RunKind): number | undefined {
  if (shortage) return 3;
  if (jobs) return nodesWithJobs(seed);
  if (topics) return nodesWithTopics(seed);
  return migration ? stream(seed, "migration nodes").pick([3, 3, 4, 5]) : undefined;
}

/** Makes the nodes reuse buffers in some seeds. The others keep Raft's default cache, which holds a whole run. */
function withPooling(plan: Plan): Plan {
  const random = stream(plan.seed, "pooling");
  if (!random.chance(1, 3)) return plan;
  const pooling = { tailBytesMax: random.pick([0, 2, 32]) * 1024 };
  return { ...plan, sizes: { ...plan.sizes, pooling } };
}

/** Makes the scrub so frequent that it races with the faults, or so rare that other reads find corruption first. */
function withScrub(plan: Plan): Plan {
  const random = stream(plan.seed, "scrub");
  const scrub = {
    delayMs: random.pick([0, 200, 1_000]),
    intervalMs: random.pick([200, 1_000, 5_000]),
  };
  return { ...plan, scrub };
}

/** Makes erasure so frequent in some seeds that its passes race with the faults. */
function withErasure(plan: Plan): Plan {
  const random = stream(plan.seed, "erasure");
  const intervalMs = random.pick([200, 1_000, 3_000]);
  // The passes release the log that a full node lacks, so only half of such runs have them.
  if (plan.shortage?.kind === "one full disk") {
    const hasErasure = plan.seed % 40 < 20;
    return hasErasure ? { ...plan, erasure: { intervalMs: 3_000, searchesDisks: false } } : plan;
  }
  // A pass needs free space, so it may never complete on disks that stay small.
  const hasSpace = plan.shortage?.kind.endsWith("disks") !== true;
  const searchesDisks = hasSpace && plan.seed % DISK_SEARCH_EVERY === DISK_SEARCH_FIRST_SEED;
  if (!searchesDisks && !random.chance(1, 4)) return plan;
  return { ...plan, erasure: { intervalMs, searchesDisks } };
}

/** Lengthens the senders' pauses so that they send at most `RATE_MAX` messages per second. */
function throttle(workload: WorkloadPlan): WorkloadPlan {
  const { senders, sendMax, pauseMs } = workload;
  const betweenMs = (1_000 * senders * (sendMax + 1)) / 2 / RATE_MAX;
  return { ...workload, pauseMs: Math.max(pauseMs, Math.round(2 * (betweenMs - RESPONSE_MS))) };
}
