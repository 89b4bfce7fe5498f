/**
 * The steps by which shrinking simplifies a failing plan, other than removing faults: less time, fewer nodes, queues
 * and clients, smaller requests and an ideal environment.
 */

import { TRUE_CLOCK } from "../cluster/clocks.ts";
import { HEALTHY_NETWORK } from "../cluster/network.ts";
import type { Fault, Victim } from "../faults/fault.ts";
import type { Plan } from "../plan.ts";
import type { FanInPlan } from "../workload/jobs/fan-in-plan.ts";
import type { FairPlan, FifoPlan, WorkloadPlan, WorkloadRates } from "../workload/plan.ts";
import type { TopicsPlan } from "../workload/topics/topic-plan.ts";

/** Returns simpler variants of a plan, the most aggressive first, or none if there are none left. */
export type Simplification<P = Plan> = (plan: P) => readonly P[];

/** The simplifications in the order in which they are tried. Those that make later runs cheaper come first. */
export const SIMPLIFICATIONS: readonly Simplification[] = [
  shorterTimes,
  withoutErasure,
  withoutUpgrade,
  withoutAge,
  simplerMigration,
  fewerNodes,
  fewerQueues,
  simplerFifo,
  simplerFair,
  simplerPartitions,
  simplerJobs,
  simplerTopics,
  fewerClients,
  lowerRates,
  smallerRequests,
  idealEnvironment,
  shorterFaults,
];

const NODES_MIN = 3;
const FAULTY_MS_MIN = 200;
const QUICK_DISK = { from: 0, to: 0 } as const;
const KIB = 1024;
const LARGE_SIZES = {
  walSegmentBytes: 1024 * KIB,
  checkpointEveryBytes: 1024 * KIB,
  retainedBytesMax: 1024 * KIB,
  cacheBytesMax: 1024 * KIB,
} as const;
const NO_RATES: WorkloadRates = {
  delayed: 0,
  release: 0,
  extend: 0,
  late: 0,
  abandon: 0,
  hangUp: 0,
  repeat: 0,
  forged: 0,
  ownLease: 0,
};

/** Shortens the fault phase and drops the faults that fall after its end. */
function shorterTimes(plan: Plan): Plan[] {
  return smaller(plan.faultyMs, FAULTY_MS_MIN).map((faultyMs) => ({
    ...plan,
    faultyMs,
    faults: plan.faults.filter((fault) => fault.atMs < faultyMs),
  }));
}

function withoutErasure({ erasure, ...plan }: Plan): Plan[] {
  return erasure === undefined ? [] : [plan];
}

function withoutUpgrade({ upgrade, ...plan }: Plan): Plan[] {
  return upgrade === undefined ? [] : [plan];
}

function withoutAge({ boundaryBits, ...plan }: Plan): Plan[] {
  return boundaryBits === undefined ? [] : [plan];
}

/** Starts from a new cluster, or migrates without a dead member or with less data. */
function simplerMigration({ oldData, ...plan }: Plan): Plan[] {
  if (oldData === undefined) return [];
  const { deadMember, ...allAlive } = oldData;
  const simpler = [
    ...(deadMember === undefined ? [] : [allAlive]),
    ...smaller(oldData.writingMs, 0).map((writingMs) => ({ ...oldData, writingMs })),
  ];
  return [plan, ...simpler.map((each) => ({ ...plan, oldData: each }))];
}

function fewerNodes(plan: Plan): Plan[] {
  const counts = Array.from({ length: plan.nodes - NODES_MIN }, (_, i) => NODES_MIN + i);
  return counts.map((nodes) => ({
    ...plan,
    nodes,
    clocks: plan.clocks.slice(0, nodes),
    faults: plan.faults.map((fault) => within(fault, nodes)).filter(isPossible),
    lastingMinority: [],
  }));
}

/** Redirects the fault's victims to nodes numbered at most `nodes`. */
function within(fault: Fault, nodes: number): Fault {
  const fold = (node: number): number => ((node - 1) % nodes) + 1;
  const foldVictim = (victim: Victim): Victim =>
    typeof victim === "number" ? fold(victim) : victim;
  if ("victim" in fault) return { ...fault, victim: foldVictim(fault.victim) };
  if ("node" in fault) return { ...fault, node: fold(fault.node) };
  if ("from" in fault) return { ...fault, from: fold(fault.from), to: fold(fault.to) };
  if (fault.kind === "transfer") return { ...fault, to: foldVictim(fault.to) };
  if (fault.kind !== "membership") return fault;
  const steps = fault.steps.map((step) => ({ ...step, victim: foldVictim(step.victim) }));
  return { ...fault, steps };
}

/** A link fault needs two distinct nodes. */
function isPossible(fault: Fault): boolean {
  return !("from" in fault) || fault.from !== fault.to;
}

/** Drops queues from the end or the start of the list, with any dead-letter policies that refer to them. */
function fewerQueues(plan: Plan): Plan[] {
  const { queues } = plan.workload;
  const counts = Array.from({ length: queues.length - 1 }, (_, i) => i + 1);
  const shorter = counts.map((count) => {
    const kept = queues.slice(0, count);
    const whole = kept.map((queue) =>
      queue.deadLetterQueue < count ? queue : { ...queue, maximumReceives: 0, deadLetterQueue: 0 },
    );
    return changed(plan, { queues: whole });
  });
  return [...shorter, ...counts.map((count) => withoutFirst(plan, count))];
}

/** Drops the first `count` queues. A queue that loses its dead-letter queue keeps its messages. */
function withoutFirst(plan: Plan, count: number): Plan {
  const queues = plan.workload.queues.slice(count).map((queue) => {
    const deadLetterQueue = queue.deadLetterQueue - count;
    if (queue.maximumReceives > 0 && deadLetterQueue >= 0) return { ...queue, deadLetterQueue };
    return { ...queue, maximumReceives: 0, deadLetterQueue: 0 };
  });
  return changed(plan, { queues });
}

/** Reduces FIFO queues to one group, no duplicates or no receive attempts. */
function simplerFifo(plan: Plan): Plan[] {
  const each = (change: Partial<FifoPlan>): Partial<WorkloadPlan> => ({
    queues: plan.workload.queues.map((queue) =>
      queue.fifo === undefined ? queue : { ...queue, fifo: { ...queue.fifo, ...change } },
    ),
  });
  return changes(plan, [each({ groups: 1 }), each({ repeatedIds: 0 }), each({ attempts: 0 })]);
}

/** Reduces fair queues to one group, no high-volume ("loud") group, no ungrouped messages or default settings. */
function simplerFair(plan: Plan): Plan[] {
  const each = (change: (fair: FairPlan) => FairPlan): Partial<WorkloadPlan> => ({
    queues: plan.workload.queues.map((queue) =>
      queue.fair === undefined ? queue : { ...queue, fair: change(queue.fair) },
    ),
  });
  return changes(plan, [
    each((fair) => ({ ...fair, groups: 1 })),
    each((fair) => ({ ...fair, loud: 0 })),
    each((fair) => ({ ...fair, ungrouped: 0 })),
    each(({ fairness: _, ...fair }) => fair),
  ]);
}

/** Reduces partitioned queues to fewer partitions, plain sends, or no partitions at their creation. */
function simplerPartitions(plan: Plan): Plan[] {
  const { partitions, queues } = plan.workload;
  if (partitions === undefined) return [];
  return changes(plan, [
    { partitions: { ...partitions, countMax: 2 } },
    { partitions: { ...partitions, keyed: 0 } },
    { partitions: { ...partitions, anonymous: 0 } },
    { queues: queues.map(({ partitions: _, ...queue }) => queue) },
  ]);
}

/** Removes the job workload, or applies the simplifications of clients to it, or turns off one use of job control. */
function simplerJobs({ jobs: workload, ...plan }: Plan): Plan[] {
  const clients = workload?.jobs;
  if (workload === undefined || clients === undefined) return [];
  const asOnly = { ...plan, workload };
  const withoutRate = Object.keys(clients.rates).map((name) => ({
    jobs: { ...clients, rates: { ...clients.rates, [name]: 0 } },
  }));
  const own = [
    { jobs: { ...clients, operators: 0 } },
    { jobs: { ...clients, schedules: 0 } },
    ...[...new Set(clients.groupActions)].map((action) => ({
      jobs: {
        ...clients,
        groupActions: clients.groupActions?.filter((each) => each !== action) ?? [],
      },
    })),
    ...simplerFanIn(clients.fanIn).map((fanIn) => ({ jobs: { ...clients, fanIn } })),
  ];
  const simpler = [
    ...changes(asOnly, [...own, ...withoutRate]),
    ...fewerClients(asOnly),
    ...lowerRates(asOnly),
  ];
  return [plan, ...simpler.map((each) => ({ ...plan, jobs: each.workload }))];
}

/** Removes fan-in, or its flows, or its wide parent, or its second producer, or turns off one of its uses. */
function simplerFanIn(plan: FanInPlan | undefined): (FanInPlan | undefined)[] {
  if (plan === undefined) return [];
  const rates = Object.keys(plan.rates).map((name) => ({ ...plan.rates, [name]: 0 }));
  const { flows } = plan;
  const simplerFlows = flows ? Object.keys(flows).map((name) => ({ ...flows, [name]: 0 })) : [];
  const parts = [
    ...(flows ? [{ flows: undefined }] : []),
    { wideChildren: 0 },
    { producers: 1 },
    ...rates.map((each) => ({ rates: each })),
    ...simplerFlows.map((each) => ({ flows: each })),
  ];
  return [undefined, ...parts.map((part) => ({ ...plan, ...part }))];
}

/** Removes the topic workload, or one of its topics, subscribers, changes or optional behaviours. */
function simplerTopics({ topics, ...plan }: Plan): Plan[] {
  if (topics === undefined) return [];
  const withoutOne = <Item>(items: readonly Item[], least: number): Item[][] =>
    items.length > least ? items.map((_, at) => items.toSpliced(at, 1)) : [];
  const rates = Object.entries(topics.rates).filter(([, rate]) => rate > 0);
  const parts: Partial<TopicsPlan>[] = [
    ...withoutOne(topics.topics, 1).map((fewer) => ({ topics: fewer })),
    ...withoutOne(topics.subscribers, 1).map((subscribers) => ({ subscribers })),
    ...withoutOne(topics.topicChanges, 0).map((topicChanges) => ({ topicChanges })),
    ...withoutOne(topics.queueChanges, 0).map((queueChanges) => ({ queueChanges })),
    ...rates.map(([name]) => ({ rates: { ...topics.rates, [name]: 0 } })),
    ...smaller(topics.publishers, 1).map((publishers) => ({ publishers })),
    ...smaller(topics.batchMax, 1).map((batchMax) => ({ batchMax })),
  ];
  return [plan, ...parts.map((part) => ({ ...plan, topics: { ...topics, ...part } }))];
}

function fewerClients(plan: Plan): Plan[] {
  const { senders, workers, readers, administrators, movers } = plan.workload;
  return changes(plan, [
    { senders: 1, workers: 1, readers: 0, administrators: 0, movers: 0 },
    { readers: 0, administrators: 0 },
    { readers: 0 },
    { administrators: 0 },
    { movers: 0 },
    { senders: 1 },
    { workers: 1 },
    ...smaller(readers, 0).map((fewer) => ({ readers: fewer })),
    ...smaller(administrators, 0).map((fewer) => ({ administrators: fewer })),
    ...smaller(movers, 0).map((fewer) => ({ movers: fewer })),
    ...smaller(senders, 1).map((fewer) => ({ senders: fewer })),
    ...smaller(workers, 1).map((fewer) => ({ workers: fewer })),
  ]);
}

function lowerRates(plan: Plan): Plan[] {
  const { rates } = plan.workload;
  const kinds = Object.entries(rates).filter(([, rate]) => rate > 0);
  const single = kinds.map(([kind]) => ({ rates: { ...rates, [kind]: 0 } }));
  const { rare: _, ...workload } = plan.workload;
  const plain = { ...plan, workload };
  const { queuePauseMs: __, ...unpaused } = plan.workload;
  const { managedQueues: ___, ...unmanaged } = plan.workload;
  const unkeyed = changed(plan, { batchKeys: undefined });
  const common = [
    plain,
    { ...plan, workload: unpaused },
    { ...plan, workload: unmanaged },
    unkeyed,
    changed(plan, { retentionPauseMs: undefined }),
  ].filter((each) => !isEqual(each, plan));
  return [...common, ...changes(plan, [{ rates: NO_RATES, purge: 0 }, { purge: 0 }, ...single])];
}

function smallerRequests(plan: Plan): Plan[] {
  const { sendMax, receiveMax, bodyBytesMax, waitMsMax, pauseMs, otherPauseMs } = plan.workload;
  return changes(plan, [
    { sendMax: 1, receiveMax: 1 },
    ...smaller(sendMax, 1).map((fewer) => ({ sendMax: fewer })),
    ...smaller(receiveMax, 1).map((fewer) => ({ receiveMax: fewer })),
    ...smaller(bodyBytesMax, 32).map((fewer) => ({ bodyBytesMax: fewer })),
    ...(waitMsMax > 0 ? [{ waitMsMax: 0 }] : []),
    ...(pauseMs < 1_000 ? [{ pauseMs: 4 * pauseMs }] : []),
    ...(otherPauseMs < 2_000 ? [{ otherPauseMs: 4 * otherPauseMs }] : []),
  ]);
}

function idealEnvironment(plan: Plan): Plan[] {
  const quick = {
    readLatencyMs: QUICK_DISK,
    writeLatencyMs: QUICK_DISK,
    syncLatencyMs: { from: 1, to: 1 },
  };
  const network = { ...HEALTHY_NETWORK, delayMs: { from: 1, to: 1 } };
  const clocks = plan.clocks.map(() => TRUE_CLOCK);
  const parts: readonly Partial<Plan>[] = [
    { network },
    { clocks },
    { disk: { ...plan.disk, ...quick } },
    { sizes: { ...plan.sizes, ...LARGE_SIZES } },
    { lastingMinority: [] },
  ];
  return parts.map((part) => ({ ...plan, ...part })).filter((other) => !isEqual(other, plan));
}

/** Halves the duration of all faults, then of each one individually. */
function shorterFaults(plan: Plan): Plan[] {
  const { faults } = plan;
  const all = { ...plan, faults: faults.map(halved) };
  const single = faults.map((_, at) => ({
    ...plan,
    faults: faults.map((fault, i) => (i === at ? halved(fault) : fault)),
  }));
  return [all, ...single].filter((other) => !isEqual(other, plan));
}

function halved(fault: Fault): Fault {
  if (!("durationMs" in fault) || fault.durationMs < 20) return fault;
  return { ...fault, durationMs: Math.floor(fault.durationMs / 2) };
}

function changed(plan: Plan, change: Partial<WorkloadPlan>): Plan {
  return { ...plan, workload: { ...plan.workload, ...change } };
}

/** Returns one plan for each change that actually modifies the workload. */
function changes(plan: Plan, list: readonly Partial<WorkloadPlan>[]): Plan[] {
  return list.map((change) => changed(plan, change)).filter((other) => !isEqual(other, plan));
}

/** Returns a few values from `least` up to, but excluding, `value`. */
function smaller(value: number, least: number): number[] {
  const steps = [0, 0.5, 0.75, 0.9].map((part) => Math.floor(least + part * (value - least)));
  return [...new Set(steps)].filter((step) => step < value && step >= least);
}

/** Plans are plain data, so their JSON can be compared. */
function isEqual(a: Plan, b: Plan): boolean {
  return JSON.stringify(a) === JSON.stringify(b);
}
