/** Planted bugs that corrupt the private state of the engine, at least one for each subject of its invariant checks. */
import type { Fault } from "../../src/faults/fault.ts";
import type { Plan } from "../../src/plan.ts";
import type { PlantedBug } from "../bug.ts";
import {
  faultFree,
  PACE,
  shortLeases,
  withDataGroups,
  withDeadLetterQueue,
  withFaults,
  withRates,
  withSmallFiles,
} from "../tuning.ts";

/** The planted bugs that the engine's invariant checks must catch. */
export const ENGINE_INVARIANT_BUGS: readonly PlantedBug[] = [
  {
    name: "a-former-leader-keeps-its-budget",
    promise: "only the current leaders of a node share its budgets",
    patches: [
      {
        file: "replica/src/leader/leadership.ts",
        find: "this.#deps.node.budgets.remove(this.#usage);",
        replace: "",
      },
    ],
    caughtBy: ["engine-invariants"],
    plan: (plan) =>
      withFaults(faultFree(plan), { everyMs: 3_000, faultyMs: 4_000 }, (atMs) => [
        { kind: "pause", atMs, victim: "leader", durationMs: 2_000 },
      ]),
    seedsMax: 5,
  },
  {
    name: "a-new-call-sets-no-timer",
    promise: "a call without a response fails at its deadline",
    patches: [
      {
        file: "replica/src/routing/router.ts",
        find: "this.#scanDueMs = Math.min(this.#scanDueMs, call.deadlineMs);\n    this.#newCalls",
        replace: "this.#newCalls",
      },
    ],
    caughtBy: ["engine-invariants"],
    plan: faultFree,
    seedsMax: 5,
  },
  {
    name: "an-answered-shipment-counts-as-unanswered",
    promise: "a group counts as unresponsive only while a shipment waits for it",
    patches: [
      {
        file: "replica/src/courier/courier.ts",
        find: "this.#unansweredSinceMs.delete(group);",
        replace: "",
      },
    ],
    caughtBy: ["engine-invariants"],
    plan: (plan) => withDeadLetterQueue(shortLeases(withDataGroups(plan))),
    seedsMax: 5,
  },
  {
    name: "a-group-stays-busy-after-a-failed-delivery",
    promise: "the courier repeats a delivery that has failed",
    patches: [
      {
        file: "replica/src/courier/courier.ts",
        find: 'this.#targets.enter(group, { kind: "idle" });\n    this.#groupPauses',
        replace: "this.#groupPauses",
      },
    ],
    caughtBy: ["engine-invariants"],
    // One group is unavailable for longer than the timeout of a delivery.
    plan: (plan) => {
      const transfers = shortLeases(withDeadLetterQueue(withDataGroups(plan)));
      const group = 1 + (plan.seed % 3);
      const cut: Fault = { kind: "cut-group", atMs: 900, group, side: "all", durationMs: 7_000 };
      return {
        ...withRates(transfers, { abandon: 8_000 }),
        faultyMs: 8_000,
        faults: [cut],
      };
    },
    seedsMax: 10,
  },
  {
    name: "a-cancelled-poll-keeps-waiting",
    promise: "a long poll waits only while its caller does",
    patches: [
      {
        file: "replica/src/group/replica.ts",
        find: "this.#leadership?.receives.cancel(ticket);",
        replace: "",
      },
    ],
    caughtBy: ["engine-invariants"],
    seedsMax: 10,
  },
  {
    name: "apply-during-a-snapshot-installation",
    promise: "no entry is applied while a snapshot is being installed",
    patches: [
      {
        file: "replica/src/group/replica-snapshots.ts",
        find: "if (begun) this.#deps.applier.isInstalling = true;",
        replace: "",
      },
    ],
    caughtBy: ["engine-invariants"],
    plan: withSnapshots,
    seedsMax: 10,
  },
  {
    name: "checkpoint-during-a-snapshot-installation",
    promise: "no checkpoint begins while a snapshot is being installed",
    patches: [
      {
        file: "replica/src/group/replica-snapshots.ts",
        find: "if (!this.#deps.applier.isInstalling && this.#checkpoints.isDue(nowMs))",
        replace:
          "if (this.#deps.applier.isInstalling) (this.installingSinceMs ??= nowMs) < nowMs && this.#checkpoints.checkpoint(this.#maintenanceContext());\nelse if (this.#checkpoints.isDue(nowMs))",
      },
    ],
    caughtBy: ["engine-invariants"],
    plan: withSnapshots,
    seedsMax: 10,
  },
];

/** Keeps a node down for so long that it needs a snapshot. */
function withSnapshots(plan: Plan): Plan {
  return withFaults(withSmallFiles(faultFree(plan)), { ...PACE, everyMs: 3_000 }, (atMs) => [
    { kind: "crash", atMs, victim: 1, power: false, effect: 0, durationMs: 2_500 },
  ]);
}
