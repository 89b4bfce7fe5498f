/**
 * An incident is one event of an ordinary day in production, such as an outage or a job that kills its process. It runs
 * on its own queues after the other faults have ended, so its checks need no excuses. It has little traffic, which
 * makes minutes of virtual time cheap.
 */
import { must } from "@kqueuey/base";
import { stream } from "@kqueuey/sim";

/** The kinds of incidents that need no special cluster. A run counts each under its name when it has taken effect. */
export const INCIDENTS = [
  "lostWorker",
  "poisonJob",
  "blockedProcess",
  "longOutage",
  "longJobs",
  "refusedProducer",
  "competingFollowUps",
  "deployments",
  "provokedShutdowns",
] as const;

/** The settings of an incident. Its script draws the remaining details from the run's seed. */
export interface IncidentPlan {
  readonly kind: (typeof INCIDENTS)[number] | "overload" | "sustainedOverload";
  readonly isFifo: boolean;
  readonly partitions: number;
  /** The size of a batch handler's batches, or 1 for a handler of single messages. */
  readonly batchSize: number;
  readonly workers: number;
  readonly concurrency: number;
  readonly attempts: number;
  /** The length of the outage, of the long jobs or of whatever else the incident consists of. */
  readonly durationMs: number;
}

/** The simplest value of each setting that can be shrunk. */
export const PLAIN_INCIDENT = { isFifo: false, partitions: 1, batchSize: 1, workers: 1 } as const;

/** The variant by the last digit of the seed. These seeds have no shortage of memory or disk space. */
const VARIANTS: Readonly<Record<number, string>> = {
  1: "plain",
  4: "fifo",
  6: "partitioned",
  8: "batches",
};

const DURATIONS_MS: Readonly<Record<(typeof INCIDENTS)[number], readonly number[]>> = {
  lostWorker: [6_000, 12_000],
  poisonJob: [50, 1_500, 0],
  blockedProcess: [15_000, 35_000],
  longOutage: [300_000, 45_000, 12_000, 45_000, 4_000],
  longJobs: [400_000, 40_000, 40_000, 40_000, 120_000, 3_600_000],
  refusedProducer: [10_000],
  competingFollowUps: [300, 3_000],
  deployments: [5_000],
  provokedShutdowns: [50, 1_500],
};

/** The heartbeats of several nodes would make a longer job too expensive. */
const CLUSTER_JOB_MS_MAX = 40_000;

/** Returns the incident of a seed, if it has one. Any 90 consecutive seeds have every kind in every variant. */
export function drawIncident(seed: number, nodes: number): IncidentPlan | undefined {
  if (seed % 90 === 69 && nodes > 1) {
    const kind = "sustainedOverload";
    return { ...PLAIN_INCIDENT, kind, concurrency: 1, attempts: 1, durationMs: 30_000 };
  }
  if (seed % 10 === 9) {
    const queue = { isFifo: seed % 20 === 19, partitions: seed % 40 < 20 ? 1 : 3 };
    return {
      ...PLAIN_INCIDENT,
      ...queue,
      kind: "overload",
      concurrency: 4,
      attempts: 1,
      durationMs: 3_000,
    };
  }
  const variant = VARIANTS[seed % 10];
  if (variant === undefined) return undefined;
  const random = stream(seed, "incident plan");
  const kind = must(INCIDENTS[seed % INCIDENTS.length], "a kind of incident");
  const has = (trait: string) => variant === trait || (variant !== "plain" && random.chance(1, 4));
  const endsProcesses = kind === "poisonJob" || kind === "provokedShutdowns";
  const durations = DURATIONS_MS[kind];
  // The variants take turns, so that few seeds cover all durations.
  const turn = Object.values(VARIANTS).indexOf(variant) + Math.floor(seed / 90);
  const durationMs = must(durations[turn % durations.length], "a duration");
  return {
    kind,
    isFifo: has("fifo"),
    partitions: has("partitioned") ? 3 : 1,
    batchSize: has("batches") ? 3 : 1,
    workers: random.pick([1, 1, 2]),
    concurrency: random.pick(endsProcesses ? [4, 10] : [1, 2, 4]),
    attempts: random.pick(endsProcesses ? [3, 3, 4] : [1, 1, 1, 2]),
    durationMs: kind === "longJobs" && nodes > 1 ? CLUSTER_JOB_MS_MAX : durationMs,
  };
}
