/** Describes stack runs to the campaign runner, which draws, runs and shrinks their plans. */
import { isDeepStrictEqual } from "node:util";
import type { Simulator } from "@kqueuey/sim/campaign";
import { PLAIN_CLUSTER, simplerClusters } from "../cluster/cluster-plan.ts";
import { CAP_FEATURES } from "../cluster/low-caps.ts";
import { LETTER_FEATURES, simplerLetters } from "../dead-letters/letter-plan.ts";
import { FAN_IN_FEATURES, simplerFanIns } from "../fan-in/fan-in-plan.ts";
import { FLOW_FEATURES, simplerFlows } from "../fan-in/flows/flow-plan.ts";
import { INCIDENTS, PLAIN_INCIDENT } from "../incidents/incident-plan.ts";
import { simplerTenants, TENANT_FEATURES } from "../tenants/tenant-plan.ts";
import { FEATURES, PLAIN_WORKLOAD, type WorkloadPlan } from "../workload/workload-plan.ts";
import {
  planOfSeed,
  type StackPlan,
  withBystander,
  withCorrectedImports,
  withFanIn,
  withFlows,
  withIncident,
  withLetters,
  withLowCaps,
  withRenewalThreads,
  withTeardowns,
  withTenants,
  withUniqueJobs,
} from "./stack-plan.ts";
import { runStack } from "./stack-run.ts";
import { UNIQUE_FEATURES } from "./unique-jobs.ts";

/** Most drawn plans have the default reserve, so a saved plan need not state it. */
const { reserveBytes: _, ...REQUIRED_SIZES } = PLAIN_CLUSTER.sizes;

/** The parts that some seeds add to their plans, in this order. */
const ADDITIONS: readonly ((plan: StackPlan) => StackPlan)[] = [
  withFanIn,
  withFlows,
  withTeardowns,
  withLowCaps,
  withBystander,
  withUniqueJobs,
  withCorrectedImports,
  withLetters,
  withTenants,
  withRenewalThreads,
  withIncident,
];

/** The simulator of the whole stack. */
export const STACK_SIMULATOR: Simulator<StackPlan> = {
  parts: { cluster: "three nodes and the nemesis", edges: "edge processes on every node" },
  planOfSeed: (...draw) => ({
    checksHolders: true,
    ...ADDITIONS.reduce((plan, add) => add(plan), planOfSeed(...draw)),
  }),
  sample: { ...PLAIN_CLUSTER, sizes: REQUIRED_SIZES, workload: PLAIN_WORKLOAD, faultyMs: 0 },
  execute: runStack,
  simplifications: [
    simplerIncidents,
    shorterRuns,
    simplerNodes,
    simplerWorkloads,
    simplerUniqueJobs,
    ({ fanIn, ...plan }) =>
      fanIn ? [plan, ...simplerFanIns(fanIn).map((each) => ({ ...plan, fanIn: each }))] : [],
    ({ flows, ...plan }) =>
      flows ? [plan, ...simplerFlows(flows).map((each) => ({ ...plan, flows: each }))] : [],
    ({ letters, ...plan }) =>
      letters ? [plan, ...simplerLetters(letters).map((each) => ({ ...plan, letters: each }))] : [],
    ({ tenants, ...plan }) =>
      tenants ? [plan, ...simplerTenants(tenants).map((each) => ({ ...plan, tenants: each }))] : [],
    ({ importPartitions, ...plan }) => (importPartitions === undefined ? [] : [plan]),
    ({ hasTeardowns, ...plan }) => (hasTeardowns === undefined ? [] : [plan]),
    ({ cacheCap, ...plan }) => (cacheCap === undefined ? [] : [plan]),
  ],
  describeSize: ({ nodes, faults, workload: { workers, features } }) =>
    `${nodes} nodes, ${faults.length} faults, ${workers.length} workers, ${features.length} features`,
  features: [
    ...FEATURES,
    ...UNIQUE_FEATURES,
    ...FAN_IN_FEATURES,
    ...FLOW_FEATURES,
    ...LETTER_FEATURES,
    ...TENANT_FEATURES,
    ...INCIDENTS,
    ...CAP_FEATURES,
    ...["bystander", "memoryFlood", "diskFlood", "refusedSends", "clientRefusals"],
    "correctedImports",
    "teardowns",
    "ownAcknowledgements",
    "earlyReturns",
    "namedHolders",
    ...["singleHandlers", "batchHandlers", "sqsConsumers", "sqsSenders", "snsSenders"],
    ...["cluster", "edges", "secured", "key-change", "partitions", "repartition", "deadLetters"],
    ...["kill-worker", "freeze-worker", "block-worker", "pause-worker", "stop-worker", "kill-edge"],
    ...[
      "lost-response",
      "late-frame",
      "unreachable",
      "go-away",
      "throttled",
      "diskShortage",
      "memoryShortage",
    ],
  ],
};

/** A fault that waits for a frame needs the senders to continue for a while. */
const AFTER_LAST_FAULT_MS = 500;

function shorterRuns(plan: StackPlan): StackPlan[] {
  const faultyMs = (plan.faults.at(-1)?.atMs ?? 0) + AFTER_LAST_FAULT_MS;
  return faultyMs < plan.faultyMs ? [{ ...plan, faultyMs }] : [];
}

/** A flood leaves room for a few small WAL segments. With larger ones, the disks would be full before it starts. */
function simplerNodes(plan: StackPlan): StackPlan[] {
  const keepsSizes = plan.flood?.resource === "disk";
  return simplerClusters(plan).filter(({ sizes }) => !keepsSizes || sizes === plan.sizes);
}

function simplerIncidents({ incident, ...plan }: StackPlan): StackPlan[] {
  if (incident === undefined) return [];
  const simpler = Object.entries(PLAIN_INCIDENT)
    .map(([name, value]) => ({ ...incident, [name]: value }))
    .filter((each) => !isDeepStrictEqual(each, incident));
  return [plan, ...simpler.map((each) => ({ ...plan, incident: each }))];
}

function simplerUniqueJobs({ unique, ...plan }: StackPlan): StackPlan[] {
  if (unique === undefined) return [];
  const partitions = unique.partitions.slice(0, -1);
  return partitions.length === 0 ? [plan] : [plan, { ...plan, unique: { partitions } }];
}

function simplerWorkloads(plan: StackPlan): StackPlan[] {
  const { features, workers, senders } = plan.workload;
  const changes: Partial<WorkloadPlan>[] = [
    { features: [] },
    { senders: senders.slice(0, 1) },
    ...workers.map((kind) => ({ workers: [kind] })),
    { partitions: 1 },
    ...features.map((feature) => ({ features: features.filter((each) => each !== feature) })),
  ];
  return changes
    .map((change) => ({ ...plan, workload: { ...plan.workload, ...change } }))
    .filter((simpler) => !isDeepStrictEqual(simpler, plan));
}
