/** The plan of a stack run, and how a seed draws it. Everything that disturbs the run is in `faults`, so it shrinks. */
import type { Prng } from "@kqueuey/base";
import { type Fault, stream } from "@kqueuey/sim";
import type { Choices } from "@kqueuey/sim/campaign";
import { type ClusterPlan, drawCluster } from "../cluster/cluster-plan.ts";
import type {
  GoAway,
  KillEdge,
  LateFrame,
  LostResponse,
  Unreachable,
} from "../cluster/stack-fault.ts";
import { drawLetters, type LetterPlan } from "../dead-letters/letter-plan.ts";
import { batchBytesOf, drawFanIn, type FanInPlan } from "../fan-in/fan-in-plan.ts";
import { drawFlows, type FlowPlan } from "../fan-in/flows/flow-plan.ts";
import { drawIncident, type IncidentPlan } from "../incidents/incident-plan.ts";
import { drawTenants, type TenantPlan } from "../tenants/tenant-plan.ts";
import type { KeyChange } from "../workload/access-keys.ts";
import type { WorkerAction } from "../workload/job-workload.ts";
import { allowsPartitions, drawWorkload, type WorkloadPlan } from "../workload/workload-plan.ts";
import { FLOOD_MEMORY_BYTES, FLOOD_SEGMENT_BYTES, type FloodPlan, type Hop } from "./flood.ts";
import type { UniquePlan } from "./unique-jobs.ts";

/** A fault of the connections of a worker or, without `worker`, of any process. */
export type ConnectionFault = (LostResponse | LateFrame | Omit<Unreachable, "process">) & {
  readonly worker?: number;
  /** What happens to the worker right after the fault has hit it, which independent times would rarely achieve. */
  readonly reaction?: Omit<WorkerAction, "worker">;
};

/** A fault, or an action of an operator. */
export type PlannedFault = { readonly atMs: number } & (
  | Fault
  | KillEdge
  | GoAway
  | ConnectionFault
  | KeyChange
  | { readonly kind: "worker-action"; readonly action: WorkerAction }
  | { readonly kind: "repartition"; readonly partitions: number }
);

/** Everything that determines a run. */
export interface StackPlan extends ClusterPlan {
  readonly workload: WorkloadPlan;
  /** How long the senders and the faults run. */
  readonly faultyMs: number;
  readonly faults: readonly PlannedFault[];
  readonly hasBystander?: boolean;
  /** Whether an operator keeps asking who holds the running jobs. */
  readonly checksHolders?: boolean;
  /** Whether the workers of the workload have renewal threads. Those of an incident always do. */
  readonly hasRenewalThreads?: boolean;
  /** A flood follows once the workload has drained. */
  readonly flood?: FloodPlan;
  readonly unique?: UniquePlan;
  readonly fanIn?: FanInPlan;
  readonly flows?: FlowPlan;
  readonly letters?: LetterPlan;
  readonly tenants?: TenantPlan;
  /** The number of partitions of a queue whose imports are purged and corrected. */
  readonly importPartitions?: number;
  /** Whether an operator keeps removing topics and dead-letter queues that are in use. */
  readonly hasTeardowns?: boolean;
  /** An incident ends the run. */
  readonly incident?: IncidentPlan;
}

const FAULTY_MS = 4_000;
/** Applications keep retrying during an outage, so one of hours would take too long. */
const OUTAGE_MS_MAX = 20_000;
const CLOCK_ERROR_MS_MAX = 30_000;
const KIB = 1_024;
/** With small segments and large bodies, a short run uses up the space that the WAL has preallocated. */
const SEGMENT_BYTES = 256 * KIB;
const BYSTANDER_MEMORY_BYTES = 24 * KIB;
/** The last digits of the seeds with parents. They include seeds with low caps and with full disks. */
const FAN_IN_DIGITS = [1, 3, 4, 5, 8];
/** The last digits of the seeds with flows, which are those with low caps and those with full disks. */
const FLOW_DIGITS = [1, 5];
const ACTIONS = ["kill", "freeze", "pause", "stop"] as const;
const METHODS = [
  "any",
  "any",
  "messages",
  "send",
  "publish",
  "tombstone",
  "complete",
  "release",
  "extend",
];

/** Returns the plan of a seed. Every third seed has a cluster and the nemesis, and every fifth a shortage. */
export function planOfSeed(seed: number, choices: Choices = {}, faultyMs = FAULTY_MS): StackPlan {
  const random = stream(seed, "stack plan");
  const nodes = (choices["cluster"] ?? seed % 3 === 0) ? 3 : 1;
  const cluster = drawCluster(seed, { nodes, faultyMs });
  const [hasEdges, secured] = [random.chance(1, 3), random.chance(1, 3)];
  const mayEvict = seed % 10 === 0;
  const fillsDisks = seed % 10 === 5;
  const workload = drawWorkload(seed);
  // The definitions of the queues, their partitions and managed queues, the access keys and the topic must still fit.
  // They may use three quarters of the budget, and the access keys with the guests' queue take about 27 KiB.
  const securedKiB = workload.features.includes("topic") ? 60 : 36;
  const definitionsKiB = 24 * workload.partitions + (secured ? securedKiB : 0);
  const memoryBytes = (random.between(48, 96) + definitionsKiB) * KIB;
  const plan: StackPlan = {
    ...cluster,
    ...(fillsDisks && {
      sizes: { ...cluster.sizes, walSegmentBytes: SEGMENT_BYTES, reserveBytes: SEGMENT_BYTES },
    }),
    edges: (choices["edges"] ?? hasEdges) ? 2 : 0,
    secured,
    ...(mayEvict && { memoryBytes }),
    // A jump of the wall clock by a day must not expire the history.
    workload: {
      ...workload,
      mayEvict,
      keepMs: 86_400_000,
      ...(fillsDisks && { bodyBytes: 8 * KIB }),
      // With the usual batches, most runs only evict results and history, and no send is refused.
      ...(seed % 20 === 0 && { batchMin: 6, batchMax: 10, sendPauseMs: 150 }),
    },
    faultyMs,
  };
  const ofNodes = cluster.faults.filter(
    (each) => each.atMs < faultyMs && !(each.kind === "outage" && each.durationMs > OUTAGE_MS_MAX),
  );
  const faults = [...ofNodes, ...drawFaults(random, plan)];
  if (fillsDisks)
    faults.push({
      kind: "full-disks",
      atMs: random.between(1, 500),
      freeBytes: 0,
      durationMs: faultyMs,
    });
  const drawn = { ...plan, faults: faults.sort((a, b) => a.atMs - b.atMs) };
  return plan.workload.features.includes("schedule") ? withCloseClocks(drawn) : drawn;
}

/** Adds the bystander to the plan of a seed, and a flood to every fifth. These seeds have no other shortage. */
export function withBystander(plan: StackPlan): StackPlan {
  const { seed, memoryBytes } = plan;
  if (seed % 5 !== 2) {
    const memory = memoryBytes !== undefined && {
      memoryBytes: memoryBytes + BYSTANDER_MEMORY_BYTES,
    };
    return { ...plan, ...memory, hasBystander: true };
  }
  const random = stream(seed, "flood");
  const hops = Array.from(
    { length: random.between(1, 3) },
    (_, at): Hop =>
      at === 0 && random.chance(1, 3)
        ? "copies"
        : random.pick(["deadLetters", "followUps"] as const),
  );
  return withFlood(plan, { resource: seed % 10 === 2 ? "memory" : "disk", hops });
}

/** Adds the application with unique jobs to the odd seeds, whose nodes have enough memory to keep its results. */
export function withUniqueJobs(plan: StackPlan): StackPlan {
  if (plan.seed % 2 === 0) return plan;
  const partitions = stream(plan.seed, "unique plan").pick([[1], [1], [3], [1, 2], [2, 3, 1]]);
  return { ...plan, unique: { partitions } };
}

/** Adds the application with parents to half of the seeds, whose nodes have enough memory to keep every key. */
export function withFanIn(plan: StackPlan): StackPlan {
  if (!FAN_IN_DIGITS.includes(plan.seed % 10)) return plan;
  const fanIn = drawFanIn(plan.seed);
  // A real node refuses to start unless a segment holds two of its largest requests.
  const walSegmentBytes = Math.max(plan.sizes.walSegmentBytes, 2 * batchBytesOf(fanIn));
  return { ...plan, fanIn, sizes: { ...plan.sizes, walSegmentBytes } };
}

/** Adds the flow application to a fifth of the seeds, whose nodes have enough memory to keep every key. */
export function withFlows(plan: StackPlan): StackPlan {
  return FLOW_DIGITS.includes(plan.seed % 10) ? { ...plan, flows: drawFlows(plan.seed) } : plan;
}

/**
 * Adds the dead-letter application to a tenth of the seeds, which have neither a shortage nor low caps. One in five of
 * them is always secured, so that no campaign lacks the checks of restricted keys by chance.
 */
export function withLetters(plan: StackPlan): StackPlan {
  if (plan.seed % 10 !== 9) return plan;
  const secured = plan.secured || plan.seed % 50 === 49;
  return { ...plan, secured, letters: drawLetters(plan.seed) };
}

/** Adds the tenant application to a fifth of the seeds, which have no parents and enough memory to keep every hold. */
export function withTenants(plan: StackPlan): StackPlan {
  if (plan.seed % 10 !== 6 && plan.seed % 10 !== 7) return plan;
  return { ...plan, tenants: drawTenants(plan.seed) };
}

/** Adds the corrected imports to some even seeds, whose nodes have enough memory to keep every key. */
export function withCorrectedImports(plan: StackPlan): StackPlan {
  if (plan.seed % 10 !== 4 && plan.seed % 10 !== 6) return plan;
  return { ...plan, importPartitions: stream(plan.seed, "imports").pick([1, 3]) };
}

/** Adds the teardowns to some even seeds, whose nodes have enough memory for further queues. */
export function withTeardowns(plan: StackPlan): StackPlan {
  return plan.seed % 10 === 6 || plan.seed % 10 === 8 ? { ...plan, hasTeardowns: true } : plan;
}

/** Gives the workers of most seeds their renewal threads, and blocks some of their main threads. */
export function withRenewalThreads(plan: StackPlan): StackPlan {
  const random = stream(plan.seed, "renewal threads");
  if (random.chance(1, 4)) return plan;
  const blocks = Array.from({ length: random.pick([0, 0, 1, 2]) }, (): PlannedFault => {
    const action = {
      kind: "block",
      worker: random.between(0, 5),
      ms: random.between(500, 3_500),
    } as const;
    return { kind: "worker-action", atMs: random.between(1, plan.faultyMs - 1), action };
  });
  const faults = [...plan.faults, ...blocks].sort((a, b) => a.atMs - b.atMs);
  return { ...plan, faults, hasRenewalThreads: true };
}

/** Adds an incident to every second seed. The low capacity of an overload also applies to the workload before it. */
export function withIncident(
  plan: StackPlan,
  incident: IncidentPlan | undefined = drawIncident(plan.seed, plan.nodes),
): StackPlan {
  if (incident?.kind === "overload") return { ...plan, incident, hasLowCapacity: true };
  // The round trips among several nodes are what limits the capacity in this incident.
  if (incident?.kind === "sustainedOverload")
    return { ...plan, incident, hasLowCapacity: true, nodes: 3 };
  return incident === undefined ? plan : { ...plan, incident };
}

/** Lowers the caps of caches and searches in a fifth of the seeds. These seeds have no shortage. */
export function withLowCaps(plan: StackPlan): StackPlan {
  if (plan.seed % 5 !== 1) return plan;
  return { ...plan, cacheCap: stream(plan.seed, "cache cap").pick([2, 2, 3]) };
}

/** Adds a flood and the bystander to a plan, and makes the nodes small enough for the flood. */
export function withFlood(plan: StackPlan, flood: FloodPlan): StackPlan {
  const segments = { walSegmentBytes: FLOOD_SEGMENT_BYTES, reserveBytes: FLOOD_SEGMENT_BYTES };
  const limits =
    flood.resource === "memory"
      ? { memoryBytes: FLOOD_MEMORY_BYTES, workload: { ...plan.workload, mayEvict: true } }
      : { sizes: { ...plan.sizes, ...segments } };
  return { ...plan, ...limits, flood, hasBystander: true };
}

/** The runs of a schedule may repeat if the leader's wall clock goes back by more than 15 minutes. */
function withCloseClocks(plan: StackPlan): StackPlan {
  const limit = (ms: number) => Math.max(-CLOCK_ERROR_MS_MAX, Math.min(CLOCK_ERROR_MS_MAX, ms));
  return {
    ...plan,
    clocks: plan.clocks.map((each) => ({ ...each, wallOffsetMs: limit(each.wallOffsetMs) })),
    faults: plan.faults.map((each) =>
      each.kind === "clock-jump" ? { ...each, byMs: limit(each.byMs) } : each,
    ),
  };
}

/** Each seed turns on a random subset of the kinds of faults. */
function drawFaults(random: Prng, plan: StackPlan): PlannedFault[] {
  const { leaseMs, features } = plan.workload;
  const faults: PlannedFault[] = [];
  const add = (percent: number, countMax: number, draw: (atMs: number) => PlannedFault): void => {
    const count = random.chance(percent, 100) ? random.between(1, countMax) : 0;
    for (let i = 0; i < count; i++) faults.push(draw(random.between(1, plan.faultyMs - 1)));
  };
  const worker = () => random.between(0, 5);
  const node = () => random.between(1, plan.nodes);
  const duration = () => random.between(1, random.pick([300, leaseMs, leaseMs, 1.5 * leaseMs]));
  const target = () =>
    random.chance(1, 2)
      ? { match: random.pick(METHODS) }
      : {
          match: "messages",
          worker: worker(),
          ...(random.chance(1, 2) && { reaction: { kind: random.pick(ACTIONS), ms: duration() } }),
        };
  for (const kind of ACTIONS)
    add(25, 3, (atMs) => ({
      kind: "worker-action",
      atMs,
      action: { kind, worker: worker(), ms: duration() },
    }));
  add(60, 8, (atMs) => ({ kind: "lost-response", atMs, ...target(), refuseMs: 0 }));
  add(40, 2, (atMs) => ({
    kind: "lost-response",
    atMs,
    match: "messages",
    worker: worker(),
    refuseMs: duration(),
  }));
  add(35, 4, (atMs) => {
    const direction = random.pick(["request", "response"] as const);
    return { kind: "late-frame", atMs, ...target(), direction, delayMs: duration() };
  });
  add(20, 2, (atMs) => ({ kind: "unreachable", atMs, worker: worker(), durationMs: duration() }));

  if (allowsPartitions(features))
    add(40, 3, (atMs) => ({ kind: "repartition", atMs, partitions: random.between(1, 4) }));
  if (plan.edges > 0)
    add(60, 3, (atMs) => ({ kind: "kill-edge", atMs, node: node(), edge: worker() }));
  for (const change of plan.secured ? (["rotate", "replace", "restrict", "revoke"] as const) : [])
    add(50, 1, (atMs) => ({ kind: "key-change", atMs, change, node: node() }));
  add(25, 2, (atMs) => ({ kind: "go-away", atMs, node: node(), graceMs: random.between(1, 300) }));
  return faults;
}
