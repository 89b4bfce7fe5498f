/** The table of all workloads. bench/README.md describes them. */
import { FEATURES } from "../loads/features.ts";
import type { Workload } from "../workload.ts";
import { compareFeatures, compareLoad, compareSqs, SQS_CLUSTERS } from "./comparisons.ts";
import { FAULTS, measureFailover } from "./failover.ts";
import { FLEET_CASES, FLEET_CHART, measureFleet } from "./fleet.ts";
import { measureLoneJob } from "./lone-job.ts";
import { measureManyWorkers } from "./many-workers.ts";
import { measureOverload, OVERLOADS } from "./overload.ts";
import { measureRestart } from "./restart.ts";
import { HOT_QUEUE_CASES, measureHotQueue, measureScaling, SCALING_CASES } from "./scaling.ts";
import { measureSqsEdges } from "./sqs-edges.ts";
import { measureStartup, STARTS } from "./startup.ts";

const QUEUE_PEERS = ["rabbitmq", "nats", "bullmq"];
const THROUGHPUT = { perSecond: "Throughput, messages/s" };
const MEMORY = { residentMiB: "Memory of the largest server, MiB" };
const TOTAL_MEMORY = { anonymousMiB: "Memory of all servers, MiB" };
const QUOTA = { throttledPercent: "Periods at the quota, %", loadPercent: "Load process busy, %" };

/** All workloads, in the order in which they run and in which bench/RESULTS.md shows them. */
export const WORKLOADS: readonly Workload[] = [
  {
    name: "fleet",
    title: "many clients that each do little, 200 B",
    peers: QUEUE_PEERS,
    cases: FLEET_CASES,
    metrics: { result: "Result" },
    caseRatio: false,
    chart: FLEET_CHART,
    timing: { warmUpSeconds: 30, samples: 4, seconds: 1.5 },
    measure: measureFleet,
  },
  {
    name: "single-messages",
    title: "64 callers, one message per call, 128 B",
    peers: QUEUE_PEERS,
    metrics: { ...THROUGHPUT, ...TOTAL_MEMORY },
    timing: { warmUpSeconds: 16, samples: 6, seconds: 1 },
    measure: (run) => compareLoad(run, { kind: "single-messages" }),
  },
  {
    name: "lone-job",
    title: "the time from a send to its handler, one job at a time, 200 B",
    peers: QUEUE_PEERS,
    metrics: { jobP50Ms: "Latency p50, ms", jobP90Ms: "Latency p90, ms", ...TOTAL_MEMORY },
    timing: { warmUpSeconds: 16, samples: 6, seconds: 1 },
    measure: measureLoneJob,
  },
  {
    name: "batches",
    title: "batched throughput, 128 B",
    peers: ["kafka"],
    metrics: { ...THROUGHPUT, ...TOTAL_MEMORY },
    timing: { warmUpSeconds: 10, samples: 8, seconds: 2 },
    measure: (run) => compareLoad(run, { kind: "batches" }),
  },
  {
    name: "sqs",
    title: "64 callers, one message per SQS call, 128 B",
    peers: ["elasticmq"],
    cases: SQS_CLUSTERS,
    metrics: { perSecond: "Throughput, calls/s", failedCalls: "Failed calls", ...TOTAL_MEMORY },
    timing: { warmUpSeconds: 60, samples: 10, seconds: 1 },
    measure: (run) => compareSqs(run, { kind: "sqs", callers: 64 }),
  },
  {
    name: "sqs-edges",
    title: "the load of `sqs` on one node, and 0.25 cores per process",
    peers: [],
    metrics: {
      perSecond: "Throughput, calls/s",
      failedCalls: "Failed calls",
      mainMicros: "Main process CPU, µs per call",
      serverMicros: "Server CPU, µs per call",
      ...QUOTA,
    },
    caseRatio: "Relative to no edges",
    timing: { warmUpSeconds: 60, samples: 5, seconds: 5 },
    measure: measureSqsEdges,
  },
  {
    name: "features",
    title: "the cost of each feature, one job per call, 200 B",
    peers: ["bullmq"],
    cases: FEATURES,
    metrics: { perSecond: "Jobs/s", serverMicros: "Server CPU, µs per job" },
    caseRatio: "Relative to the first row",
    timing: { warmUpSeconds: 2, samples: 4, seconds: 1.5 },
    measure: compareFeatures,
  },
  {
    name: "shop",
    title: "the tutorial's shop, with TLS and authentication",
    peers: ["bullmq"],
    metrics: { perSecond: "Orders/s", serverMicros: "Server CPU, µs per order", ...TOTAL_MEMORY },
    timing: { warmUpSeconds: 8, samples: 3, seconds: 2 },
    measure: (run) => compareLoad(run, { kind: "shop" }, { security: "tls" }),
  },
  {
    name: "failover",
    title: "pauses after a fault of the leader, 128 B",
    peers: ["kqueuey-edges", "nats", "rabbitmq"],
    cases: FAULTS,
    metrics: {
      confirmPauseMs: "Longest pause in sends, ms",
      deliveryPauseMs: "Longest pause in deliveries, ms",
      followerConfirmPauseMs: "In sends at a follower, ms",
      followerDeliveryPauseMs: "In deliveries at a follower, ms",
      followUpPauseMs: "In follow-ups, ms",
      deadLetterPauseMs: "In dead letters, ms",
      lost: "Lost messages",
      duplicated: "Messages delivered more than once",
      ...MEMORY,
    },
    timing: { warmUpSeconds: 4, samples: 3, seconds: 15 },
    measure: measureFailover,
  },
  {
    name: "overload",
    title: "more work than the cluster can do",
    peers: [],
    cases: OVERLOADS,
    metrics: {
      successPercent: "Succeeded, % of the calls or of the capacity",
      probes: "Probes",
      failedProbes: "Failed probes",
      workerPercent: "Another worker, % of its rate",
      sendersPeakMiB: "Senders' peak memory, MiB",
      elections: "Elections",
      lostLeases: "Lost leases",
      burstSeconds: "Duration, s",
      capacity: "Capacity, sends/s",
      offeredPerSecond: "Offered, sends/s",
      confirmed: "Confirmed",
      refused: "Refused",
      timedOut: "Timed out",
      failed: "Other errors",
      refusedButStored: "Refused but stored",
    },
    timing: { warmUpSeconds: 8, samples: 1, seconds: 10 },
    measure: measureOverload,
  },
  {
    name: "many-workers",
    title: "idle workers on 50 queues, before and after a leader is killed",
    peers: [],
    metrics: {
      pollsBefore: "Polling before",
      pollsAfter: "Polling after",
      recoverySeconds: "Recovery, s",
      healthChecks: "Health checks",
      failedHealthChecks: "Failed checks",
      residentBeforeMiB: "Largest node before, MiB",
      residentMiB: "Largest node after, MiB",
    },
    timing: { warmUpSeconds: 0, samples: 1, seconds: 60 },
    measure: measureManyWorkers,
  },
  {
    name: "startup",
    title: "the time until a command is ready, in ms",
    peers: [],
    cases: STARTS,
    metrics: { readyMs: "Time until ready, ms" },
    caseRatio: false,
    timing: { warmUpSeconds: 0, samples: 4, seconds: 1 },
    measure: measureStartup,
  },
  {
    name: "restart",
    title: "a restart after a crash of all nodes, 128 B",
    peers: [],
    metrics: {
      restartMs: "Time to the first delivery, ms",
      readMiB: "Most data read by a node, MiB",
      ...MEMORY,
    },
    caseRatio: "Relative to no backlog",
    timing: { warmUpSeconds: 0, samples: 3, seconds: 1 },
    measure: measureRestart,
  },
  {
    name: "scaling",
    title: "27 busy queues, and 0.12 cores per node",
    peers: [],
    cases: SCALING_CASES,
    metrics: {
      ...THROUGHPUT,
      leaders: "Nodes that lead a busy queue",
      diskShare: "A node's disk use per byte of backlog",
      ...QUOTA,
    },
    caseRatio: "Relative to 3 nodes",
    timing: { warmUpSeconds: 24, samples: 8, seconds: 4 },
    measure: measureScaling,
  },
  {
    name: "hot-queue",
    title: "one busy queue in partitions, and 0.12 cores per node",
    peers: [],
    cases: HOT_QUEUE_CASES,
    metrics: { ...THROUGHPUT, serverMicros: "Server CPU, µs per message", ...QUOTA },
    caseRatio: "Relative to 1 partition",
    timing: { warmUpSeconds: 12, samples: 8, seconds: 2 },
    measure: measureHotQueue,
  },
];
