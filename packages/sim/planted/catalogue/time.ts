/** Planted bugs in time and retries: ownership of grants, cluster time across outages, and request deduplication. */
import type { Plan } from "../../src/plan.ts";
import type { PlantedBug } from "../bug.ts";
import { faultFree, withFaults, withLoad, withRates } from "../tuning.ts";

const DAY_MS = 86_400_000;

/** Cuts the power of three nodes for three days, during which one clock jumps by `clockErrorMs`. */
function withLongOutage(plan: Plan, clockErrorMs: number): Plan {
  const outage = { kind: "power", durationMs: 3 * DAY_MS, clockErrorMs, lastNode: 0 } as const;
  return { ...faultFree(plan), faultyMs: 100, longOutages: { nodes: 3, outages: [outage] } };
}

/** The planted bugs in time and retries. */
export const TIME_BUGS: readonly PlantedBug[] = [
  {
    name: "undo-a-grant-delivered-by-another-node",
    promise: "a message has at most one active lease",
    patches: [
      {
        file: "replica/src/receives/grant-ownership.ts",
        find: "if (grantedAt === undefined) return false;",
        replace: "return true;",
      },
    ],
    caughtBy: ["no-early-redelivery", "one-lease-at-a-time"],
    // Nodes stall for longer than the client timeout but less than a lease, and most leases run to their deadline.
    plan: (plan) => {
      const base = withRates(faultFree(plan), { abandon: 6_000 });
      const orders = base.workload.queues.map((queue) => ({
        ...queue,
        visibilityTimeoutMs: 8_000,
      }));
      const load = { queues: orders, workers: 8, receiveMax: 1, waitMsMax: 0 };
      return withFaults(withLoad(base, load), { everyMs: 400, faultyMs: 8_000 }, (atMs) => [
        { kind: "stall", atMs, victim: "follower", before: "response", durationMs: 2_000 },
      ]);
    },
    seedsMax: 10,
  },
  {
    name: "cluster-time-stops-during-an-outage",
    promise: "an outage does not postpone deadlines",
    patches: [
      {
        file: "replica/src/clock/cluster-clock.ts",
        find: "const passedMs = Math.max(0, now.wallMs - anchor.wallMs);",
        replace: "const passedMs = 0;",
      },
    ],
    caughtBy: ["scenario"],
    plan: (plan) => faultFree(plan),
    scenario: "long-outage",
    seedsMax: 5,
  },
  {
    name: "trust-a-single-wrong-clock",
    promise: "a message has at most one active lease",
    patches: [
      {
        file: "replica/src/clock/cluster-clock.ts",
        find: "all[majoritySize(all.length) - 1]",
        replace: "all[0]",
      },
    ],
    caughtBy: ["scenario", "cluster-time"],
    plan: (plan) => faultFree(plan),
    scenario: "long-outage",
    seedsMax: 5,
  },
  {
    name: "outage-counts-for-at-most-a-day",
    promise: "delays and times to live count the whole of an outage",
    patches: [
      {
        file: "replica/src/clock/cluster-clock.ts",
        find: "Math.min(counted + OUTAGE_MS_MAX, limitMs, CATCH_UP_END)",
        replace: "counted",
      },
    ],
    caughtBy: ["outage-counted"],
    plan: (plan) => withLongOutage(plan, 0),
    seedsMax: 2,
  },
  {
    name: "one-clock-lengthens-an-outage",
    promise: "one wrong clock ends no delay and no time to live",
    patches: [
      {
        file: "replica/src/clock/cluster-clock.ts",
        find: "const { agreed } = this",
        replace: "const { latest: agreed } = this",
      },
    ],
    caughtBy: ["outage-not-exceeded"],
    plan: (plan) => withLongOutage(plan, 2 * DAY_MS),
    seedsMax: 5,
  },
  {
    name: "retention-counts-an-outage",
    promise: "retention does not count an outage",
    patches: [
      {
        file: "replica/src/clock/outages.ts",
        find: "return !isServing || machine.nextDue() !== undefined;",
        replace: "return false;",
      },
    ],
    caughtBy: ["outage-retention"],
    plan: (plan) => withLongOutage(plan, 0),
    seedsMax: 2,
  },
  {
    name: "deduplicate-by-request-id-alone",
    promise: "an acknowledged send is never lost",
    patches: [
      {
        file: "queue/src/format/dedup/request-hash.ts",
        find: "(hash[at] ?? 0) ^ (content >>> (8 * byte));",
        replace: "(hash[at] ?? 0) ^ (content & 0);",
      },
    ],
    caughtBy: ["scenario"],
    plan: (plan) => faultFree(plan),
    scenario: "same-id",
    seedsMax: 1,
  },
  {
    name: "idle-group-keeps-its-request-ids",
    promise: "an acknowledged send is never lost",
    patches: [
      {
        file: "replica/src/leader/group-maintenance.ts",
        find: " || machine.recordsDueMs <= clusterNow",
        replace: "",
      },
    ],
    caughtBy: ["scenario"],
    plan: (plan) => faultFree(plan),
    scenario: "idle-request-id",
    seedsMax: 1,
  },
  {
    name: "key-outlasts-an-outage",
    promise: "an acknowledged send is never lost",
    patches: [
      {
        file: "queue/src/apply/dedup/known-requests.ts",
        find: "core.rules.outagesEndKeys ? core.now : ANY_TIME",
        replace: "ANY_TIME",
      },
    ],
    caughtBy: ["scenario"],
    plan: (plan) => faultFree(plan),
    scenario: "key-after-outage",
    seedsMax: 1,
  },
];
