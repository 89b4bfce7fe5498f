/** Planted bugs in the claims of last attempts, interruptions, the crash backoff and the grace after an outage. */
import type { Plan } from "../../src/plan.ts";
import { withClaims } from "../../src/plans/seed-plan.ts";
import type { PlantedBug } from "../bug.ts";
import { withJobLoad } from "../job-tuning.ts";
import { faultFree, shortLeases, withFaults, withRates } from "../tuning.ts";

function withLastAttempts(plan: Plan): Plan {
  return withClaims(
    withJobLoad(plan, { hasDeadLetters: true, rates: { abandon: 3_000, extend: 10_000 } }),
  );
}

function withCrashes(plan: Plan): Plan {
  return withClaims(withJobLoad(plan, { rates: { abandon: 6_000 } }));
}

function withOutage(plan: Plan): Plan {
  const abandoning = withRates(shortLeases(faultFree(plan)), { abandon: 5_000 });
  return withFaults(withClaims(abandoning), { everyMs: 1_000, faultyMs: 1_500 }, (atMs) => [
    { kind: "outage", atMs, durationMs: 3_000 },
  ]);
}

/** The planted bugs that concern the leases of workers. */
export const WORKER_LEASE_BUGS: readonly PlantedBug[] = [
  {
    name: "an-unclaimed-last-attempt-is-counted",
    promise: "a last attempt that no handler has started is not counted",
    patches: [
      {
        file: "queue/src/apply/entries/housekeeping.ts",
        find: "isUnclaimed(page, position)",
        replace: "false",
      },
    ],
    caughtBy: ["counters", "job-state"],
    plan: withLastAttempts,
    seedsMax: 5,
  },
  {
    name: "a-claimed-last-attempt-is-refunded",
    promise: "a job whose last attempt has started is not delivered again",
    patches: [
      {
        file: "queue/src/apply/leases/worker-leases.ts",
        find: "keepMarks(page, position, ~MARK_UNCLAIMED);",
        replace: "",
      },
    ],
    caughtBy: ["counters", "job-state"],
    plan: withLastAttempts,
    seedsMax: 5,
  },
  {
    name: "the-expiry-of-a-stopping-workers-lease-is-counted",
    promise: "a job that outlasts a shutdown uses no attempt",
    patches: [
      {
        file: "queue/src/apply/entries/housekeeping.ts",
        find: "isStopping(page, position)",
        replace: "false",
      },
    ],
    caughtBy: ["counters", "job-state"],
    plan: withLastAttempts,
    seedsMax: 5,
  },
  {
    name: "interruptions-are-unbounded",
    promise: "after ten interruptions of a job, each further one is a crash",
    patches: [
      {
        file: "queue/src/apply/leases/worker-leases.ts",
        find: "if (count >= INTERRUPTIONS_MAX) return false;",
        replace: "if (count >= INTERRUPTIONS_MAX) return true;",
      },
    ],
    caughtBy: ["counters", "job-state"],
    plan: withLastAttempts,
    seedsMax: 10,
  },
  {
    name: "a-job-that-has-crashed-twice-returns-at-once",
    promise: "a job whose workers are killed twice in a row waits before its next attempt",
    patches: [
      {
        file: "queue/src/apply/leases/retry.ts",
        find: "?? crashDelayMs(core, page, position);",
        replace: "?? 0;",
      },
    ],
    caughtBy: ["due-times", "counters"],
    plan: withCrashes,
    seedsMax: 5,
  },
  {
    name: "the-crash-backoff-delays-other-consumers",
    promise: "without a retry policy, a message returns at once if its consumer is not a worker",
    patches: [
      {
        file: "queue/src/apply/leases/retry.ts",
        find: "!hasCrashedTwice(page, position)",
        replace: "page.receivesHere(position) < 2",
      },
    ],
    caughtBy: ["counters", "job-state"],
    plan: (plan) => withJobLoad(plan, { rates: { abandon: 6_000 } }),
    seedsMax: 5,
  },
  {
    name: "a-lease-expires-during-its-grace",
    promise: "the lease of a worker outlasts an outage",
    patches: [
      {
        file: "queue/src/apply/entries/housekeeping.ts",
        find: "wasLeased && extendByGrace(core, page, position)",
        replace: "false",
      },
    ],
    caughtBy: ["counters"],
    plan: withOutage,
    seedsMax: 5,
  },
];
