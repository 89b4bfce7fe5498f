/** The settings of a job workload, as plain data, and how a seed draws them. */
import { stream } from "@kqueuey/sim";
import type { JobRules } from "../checks/job.ts";

/** The optional features. A run counts each under its name when it takes effect. */
export const FEATURES = [
  "fifo",
  "history",
  "followUps",
  "results",
  "cancels",
  "topic",
  "keys",
  "schedule",
  "slots",
  "rateLimit",
  "inFlightLimit",
  "groupLimit",
  "redrives",
  "failures",
  "postpones",
  "abandons",
  "slowJobs",
  "delays",
  "priorities",
  "metadata",
  "retryPolicy",
  "oldHandles",
  "lateExtensions",
  "splitBatches",
] as const;

/** One of {@link FEATURES}. `results` are checked only together with `history`. */
export type Feature = (typeof FEATURES)[number];

/** `single` and `batch` are the client's workers. `receive` and `sqs` are loops that renew no leases. */
export type WorkerKind = "single" | "batch" | "receive" | "sqs";

/** The settings of the workload of one job queue. */
export interface WorkloadPlan {
  readonly seed: number;
  /** The name of the job queue without `.fifo`, and the prefix of the other names. */
  readonly name: string;
  /** Existing queues for the dead letters and the outputs, in place of the default ones. */
  readonly names?: { readonly dead?: string; readonly outputs?: string };
  readonly features: readonly Feature[];
  readonly senders: readonly ("client" | "aws")[];
  readonly workers: readonly WorkerKind[];
  /** 0 means no limit, and therefore no dead letters. With 25, a standard queue is created without the attribute. */
  readonly attempts: number;
  readonly partitions: number;
  readonly leaseMs: number;
  /** The number of handlers of a worker, or of messages per receive. */
  readonly concurrency: number;
  /** The queue's limit under the feature `inFlightLimit`. */
  readonly inFlight: number;
  /** The number of message groups and slots of each sender. */
  readonly groups: number;
  /** The bounds of the number of jobs in one send. */
  readonly batchMin: number;
  readonly batchMax: number;
  /** A sender's average pause between sends. */
  readonly sendPauseMs: number;
  readonly bodyBytes: number;
  /** The number of jobs that `receive` and `sqs` workers leave in the queue until it is drained. */
  readonly backlog: number;
  /** The delay of a delayed or postponed job. */
  readonly delayMs: number;
  /** Each unusual behaviour, such as a failure, applies to one in this many jobs. */
  readonly unusualEvery: number;
  /** How long the cluster keeps results and history. */
  readonly keepMs: number;
  /** Whether results and history may be gone before they are read, for example because memory is short. */
  readonly mayEvict: boolean;
}

/** Plain sends, receives and acknowledgements on one standard queue. */
export const PLAIN_WORKLOAD: WorkloadPlan = {
  seed: 1,
  name: "jobs",
  features: [],
  senders: ["client"],
  workers: ["receive"],
  attempts: 0,
  partitions: 1,
  leaseMs: 10_000,
  concurrency: 20,
  inFlight: 3,
  groups: 3,
  batchMin: 1,
  batchMax: 20,
  sendPauseMs: 50,
  bodyBytes: 100,
  backlog: 0,
  delayMs: 300,
  unusualEvery: 16,
  keepMs: 3_600_000,
  mayEvict: false,
};

/** Pairs of features that the product refuses to combine. The second one is left out. */
const INCOMPATIBLE: readonly (readonly [Feature, Feature])[] = [
  ["fifo", "slots"],
  ["fifo", "delays"],
  ["fifo", "priorities"],
];

/** The chance of a feature in percent, where it differs from a third. */
const PERCENT: Partial<Record<Feature, number>> = {
  history: 90,
  failures: 70,
  splitBatches: 70,
  followUps: 50,
  redrives: 45,
  slots: 45,
  oldHandles: 60,
  lateExtensions: 50,
  abandons: 60,
  retryPolicy: 50,
  rateLimit: 15,
  inFlightLimit: 20,
  groupLimit: 20,
};

/** Draws a small workload with a random subset of the features. */
export function drawWorkload(seed: number): WorkloadPlan {
  const random = stream(seed, "job workload");
  const features = new Set(FEATURES.filter((each) => random.chance(PERCENT[each] ?? 33, 100)));

  const kinds = random.pick<WorkerKind[]>([
    ["single"],
    ["batch"],
    ["single", "batch"],
    ["single", "batch", "receive", "sqs"],
    ["single", "sqs", "sqs"],
  ]);
  const workers = Array.from({ length: random.between(1, 3) }, () => random.pick(kinds));
  if (!workers.includes("sqs") && !workers.includes("receive")) features.delete("lateExtensions");
  for (const [kept, other] of INCOMPATIBLE) if (features.has(kept)) features.delete(other);
  return {
    ...PLAIN_WORKLOAD,
    seed,
    features: [...features],
    senders: ["client", random.pick(["client", "aws"] as const)],
    workers,
    attempts: random.pick([0, 1, 25, 2, 3, 5]),
    partitions: allowsPartitions([...features]) ? random.pick([1, 1, 3]) : 1,
    leaseMs: random.pick([2_000, 4_000, 10_000]),
    concurrency: random.pick([1, 4, 10]),
    groups: random.pick([1, 3, 12]),
    batchMax: 6,
    sendPauseMs: 350,
  };
}

/** A queue with a limit of its own cannot be partitioned. */
export function allowsPartitions(features: readonly Feature[]): boolean {
  return !features.includes("rateLimit") && !features.includes("inFlightLimit");
}

/** Returns the rules that the queue is created with and that the checks apply. */
export function rulesOf({
  features,
  attempts,
  leaseMs,
  mayEvict,
  inFlight,
}: WorkloadPlan): JobRules {
  return {
    isFifo: features.includes("fifo"),
    hasHistory: features.includes("history"),
    hasFollowUps: features.includes("followUps"),
    hasRedrives: features.includes("redrives"),
    mayEvict,
    attempts,
    leaseMs,
    inFlight: features.includes("inFlightLimit") ? inFlight : undefined,
    groupInFlight: features.includes("groupLimit") ? 2 : undefined,
    rate: features.includes("rateLimit") ? { count: 12, burst: 3 } : undefined,
  };
}
