/**
 * Generates the nemesis plan of a soak. In the second half, faults that stop a process hit only one node. The other two
 * processes then run long enough for a leak to show, while their peer keeps leaving and rejoining.
 */
import { stream } from "@kqueuey/sim";
import type { QueueLoad } from "../../load/load.ts";
import type { Fault } from "../fault.ts";
import { drawFault, type Plan } from "../plan.ts";

/** The values of the flags of `npm run soak`. */
export type SoakOptions = Readonly<
  Record<"seed" | "minutes" | "clients" | "rate" | "backlog" | "bodyBytes", number> & {
    isRestored: boolean;
  }
>;

const NODES = 3;
/** Faults that may stop any node end this many seconds before the second half. */
const SETTLE_S = 120;
const STOPPING_KINDS: readonly Fault["kind"][] = [
  "kill",
  "restart",
  "power-loss",
  "corruption",
  "stale-restore",
  "wipe",
];

/** Returns the plan. It has no edges, so that the measured processes do all the work. */
export function soakPlanOf(options: SoakOptions): Plan {
  const { seed, minutes, isRestored } = options;
  const random = stream(seed, "soak");
  const soakS = 60 * minutes;
  const victim = random.between(1, NODES);
  const victimFromS = soakS / 2 - Math.min(SETTLE_S, soakS / 10);
  const faults: Fault[] = [];
  for (let atS = 15; atS < soakS; atS += random.between(12, 25)) {
    const fault = { ...drawFault(random, 0), atS };
    const sparesOthers = atS > victimFromS && STOPPING_KINDS.includes(fault.kind);
    faults.push(sparesOthers && "target" in fault ? { ...fault, target: victim } : fault);
  }
  return { seed, nodes: NODES, edges: 0, queues: queuesOf(options), faults, soakS, isRestored };
}

function queuesOf({ seed, clients, rate, backlog, bodyBytes }: SoakOptions): QueueLoad[] {
  const queue = (name: string, share: number, batch = 20): QueueLoad => ({
    ...{ name, seed, bodyBytes, rate: share * rate, backlog: share * backlog },
    ...{ batchMin: batch, batchMax: batch, concurrency: Math.min(300, 2 * batch) },
    transport: "client",
    senders: Array.from({ length: clients }, () => "client"),
    workers: Array.from({ length: clients }, () => "receive"),
    leaseMs: 20_000,
    // A postponed job outlives its batch, so compaction has to move its body.
    features: ["postpones", "metadata"],
    unusualEvery: 499,
    delayMs: 60_000,
  });
  return [
    queue("large-batches", 0.4, 1_000),
    { ...queue("small-batches", 0.25), features: ["postpones"] },
    { ...queue("partitioned", 0.15), partitions: 3 },
    { ...queue("published", 0.1), partitions: 2, features: ["postpones", "topic"] },
    {
      ...queue("jobs", 0.1),
      workers: Array.from({ length: clients }, () => "single"),
      features: [
        "followUps",
        "results",
        "cancels",
        "history",
        "failures",
        "retryPolicy",
        "priorities",
        "delays",
        "inFlightLimit",
      ],
      ...{ attempts: 3, inFlight: 1_000, unusualEvery: 20, delayMs: 2_000 },
      // Results and history expire early in a run, so that they do not look like a leak.
      keepMs: 30_000,
      mayEvict: true,
    },
  ];
}
