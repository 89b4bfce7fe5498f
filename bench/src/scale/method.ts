/**
 * The parameters of the scaling benchmark. bench/README.md gives the reasons for them. They are not
 * flags, so that results from different runs stay comparable.
 */

/** One of the clusters that the benchmark compares. */
export interface Configuration {
  readonly name: string;
  readonly nodes: number;
  readonly hasGroups: boolean;
}

/** The length of each phase. */
export interface Schedule {
  /** The backlog of each queue, in batches. */
  readonly backlogBatches: number;
  readonly warmUpMs: number;
  /** The unmeasured time after each change of the rate or the quota. */
  readonly settleMs: number;
  readonly cpuMs: number;
  readonly quotaMs: number;
  /** The time under load before and after each change of the partitions. */
  readonly steadyMs: number;
  /** The number of messages whose latency is measured on each idle queue. */
  readonly idleMessages: number;
}

/** The clusters, in the order in which they run. */
export const CONFIGURATIONS: readonly Configuration[] = [
  { name: "1 group, 3 nodes", nodes: 3, hasGroups: false },
  { name: "1 group, 9 nodes", nodes: 9, hasGroups: false },
  { name: "groups, 3 nodes", nodes: 3, hasGroups: true },
  { name: "groups, 9 nodes", nodes: 9, hasGroups: true },
];

/** The schedule of a measurement. */
export const FULL_SCHEDULE: Schedule = {
  backlogBatches: 15,
  warmUpMs: 20_000,
  settleMs: 3_000,
  cpuMs: 8_000,
  quotaMs: 18_000,
  steadyMs: 5_000,
  idleMessages: 500,
};

/** A schedule that only shows that the benchmark works. */
export const SMOKE_SCHEDULE: Schedule = {
  backlogBatches: 1,
  warmUpMs: 1_000,
  settleMs: 500,
  cpuMs: 1_000,
  quotaMs: 3_000,
  steadyMs: 500,
  idleMessages: 20,
};

/** The workload. The number of queues divides evenly among three and nine groups. */
export const LOAD = {
  queues: 72,
  callersPerQueue: 4,
  batch: 100,
  bodyBytes: 128,
  backlogBodyBytes: 4_096,
  /** Messages per second for the whole cluster, at fixed load. */
  fixedRate: 12_000,
  /** Messages per second and node, at growing load. */
  ratePerNode: 4_000,
} as const;

/** The CPU quota of each node, and the conditions under which a measurement with it is valid. */
export const QUOTA = {
  cores: 0.12,
  periodMicros: 100_000,
  throttledShareMin: 0.8,
  loadUtilizationMax: 0.8,
} as const;

/** The parameters of the mode `--partitions`. */
export const PARTITIONS = {
  /** The cluster on which one partition is compared with one partition per node. */
  large: { name: "one queue under the quota, 9 nodes", nodes: 9, hasGroups: true },
  callers: 72,
  /** The cluster on which pauses and latencies are measured, without a quota. */
  small: { name: "repartitioning and idle latency, 3 nodes", nodes: 3, hasGroups: true },
  /** The numbers of partitions to which a loaded queue is set, one after the other. */
  changes: [8, 2],
  /** The senders of the loaded queue, and the pause of each between two sends. */
  senders: 16,
  sendGapMs: 10,
  idlePartitions: 8,
  /** The pause before each message on an idle queue, in which the receive reaches the cluster and starts to wait. */
  idleGapMs: 20,
} as const;

/** Returns the names of the queues that hold the backlog, or of those that take the load. */
export function queueNames(prefix: "backlog" | "busy"): string[] {
  return Array.from({ length: LOAD.queues }, (_, index) => `${prefix}-${index}`);
}
