/** Planted bugs in claims, in closed parents, in cancellations by place and in repairs. */
import type { Plan } from "../../src/plan.ts";
import type { PlantedBug } from "../bug.ts";
import { withFlows, withParents } from "../fan-in-tuning.ts";
import { withRestarts } from "../job-tuning.ts";
import { withFaults, withSmallFiles } from "../tuning.ts";

const COMMANDS = "queue/src/apply/fan-in/parent-commands.ts";
const CLAIMS = "queue/src/state/fan-in/place-claims.ts";
const FILTER = "queue/src/apply/changes/message-filter.ts";
const UNLOADED_CLAIMS = {
  file: CLAIMS,
  find: "    return this.blocks.load(",
  replace: "    return true || this.blocks.load(",
};
const UNSTORED_FLAG = {
  file: "queue/src/format/fan-in/place.ts",
  find: "(progress.isClosed ? IS_CLOSED : 0)",
  replace: "0",
};

function withJoins(plan: Plan, lostSend = 0): Plan {
  return withFlows(withParents(plan), { join: 4_000, repeat: 10_000, lostSend });
}

/** Every cancellation stops after it has closed its parents. */
function withClosedParents(plan: Plan): Plan {
  const rates = { join: 4_000, repeat: 10_000, cancel: 10_000, interrupt: 10_000 };
  return withFlows(withParents(plan), rates);
}

/** One worker leaves a backlog, in which the scans meet the children of many parents. */
function withCancelledFlows(plan: Plan): Plan {
  const tuning = { load: { workers: 1, otherPauseMs: 100 } };
  return withFlows(withParents(plan, tuning, { nested: 2_500 }), { cancel: 5_000 });
}

function withCheckpoints(plan: Plan): Plan {
  return withRestarts(withSmallFiles(plan));
}

function withBackups(plan: Plan): Plan {
  return withFaults(plan, { everyMs: 1_000, faultyMs: 2_500 }, (atMs) => [
    { kind: "backup", atMs, victim: 1, durationMs: 490 },
  ]);
}

/** The planted bugs of flows. */
export const FLOW_BUGS: readonly PlantedBug[] = [
  {
    name: "a-parent-does-not-wait-for-claimed-places",
    promise: "no parent is released while a claimed place is pending",
    patches: [
      {
        file: "queue/src/apply/fan-in/report-children.ts",
        find: "if (isComplete(progress))",
        replace: "if (isComplete({ ...progress, total: parents.sentTotal(sequence, progress) }))",
      },
    ],
    caughtBy: ["claimed-places"],
    plan: withJoins,
    seedsMax: 3,
  },
  {
    name: "a-repeated-claim-adds-a-place",
    promise: "a fingerprint always gets the same place",
    patches: [{ file: COMMANDS, find: "if (ordinal !== undefined) {", replace: "if (false) {" }],
    caughtBy: ["claimed-places"],
    plan: withJoins,
    seedsMax: 3,
  },
  {
    name: "claims-compare-one-bit-of-their-fingerprints",
    promise: "two fingerprints never share a place",
    patches: [
      {
        file: CLAIMS,
        find: "getBigUint64(byteOffset, true);",
        replace: "getBigUint64(byteOffset, true) & 1n;",
      },
    ],
    caughtBy: ["claimed-places"],
    plan: withJoins,
    seedsMax: 3,
  },
  {
    name: "a-repeated-claim-gets-the-place-of-a-child",
    promise: "the claimed places follow those with which the parent was sent",
    patches: [
      {
        file: COMMANDS,
        find: "parents.sentTotal(sequence, progress) + ordinal",
        replace: "ordinal",
      },
    ],
    caughtBy: ["claimed-places"],
    plan: withJoins,
    seedsMax: 3,
  },
  {
    name: "a-repeated-claim-reports-the-state-of-another-place",
    promise: "a claim reports its place as done only if a holder was acknowledged",
    patches: [
      {
        file: COMMANDS,
        find: "parents.stateOf(sequence, index)",
        replace: "parents.stateOf(sequence, ordinal)",
      },
    ],
    caughtBy: ["claimed-places"],
    plan: withJoins,
    seedsMax: 3,
  },
  {
    name: "claims-outlive-their-parent",
    promise: "the claims of a parent are removed when it stops waiting",
    patches: [
      {
        file: "queue/src/state/fan-in/waiting-parents.ts",
        find: "    this.claims.remove(sequence);\n",
        replace: "",
      },
    ],
    caughtBy: ["ended-claims"],
    plan: withJoins,
    seedsMax: 3,
  },
  {
    name: "the-last-child-releases-a-closed-parent",
    promise: "a closed parent is never released",
    patches: [
      {
        file: "queue/src/apply/fan-in/report-children.ts",
        find: " || found.progress.isClosed",
        replace: "",
      },
    ],
    caughtBy: ["closed-parents"],
    plan: withClosedParents,
    seedsMax: 3,
  },
  {
    name: "a-reschedule-forces-a-closed-parent",
    promise: "a closed parent cannot be forced",
    patches: [
      {
        file: "queue/src/apply/changes/change-message.ts",
        find: 'if (progress.isClosed) return "parent-closed";',
        replace: "",
      },
    ],
    caughtBy: ["closed-parents"],
    plan: withClosedParents,
    seedsMax: 3,
  },
  {
    name: "a-closed-parent-accepts-a-claim",
    promise: "a closed parent gets no further place",
    patches: [
      { file: COMMANDS, find: 'if (progress.isClosed) return { kind: "closed" };', replace: "" },
    ],
    caughtBy: ["closed-parents"],
    plan: withClosedParents,
    seedsMax: 3,
  },
  {
    name: "a-scan-by-place-ignores-the-queue-of-the-parent",
    promise: "a cancellation by place ends no child of another parent",
    patches: [
      {
        file: FILTER,
        find: "queueId === place.queueId &&\n        group === place.group",
        replace: "true",
      },
    ],
    caughtBy: ["job-state"],
    plan: withCancelledFlows,
    seedsMax: 10,
  },
  {
    name: "a-scan-by-place-selects-only-its-first-parent",
    promise: "a cancellation by place ends the children of every parent that it names",
    patches: [
      {
        file: FILTER,
        find: "matcherOfParents(term.parents)",
        replace: "matcherOfParents(term.parents.slice(0, 1))",
      },
    ],
    caughtBy: ["cancelled-messages"],
    plan: withCancelledFlows,
    seedsMax: 5,
  },
  {
    name: "a-scan-for-plain-children-cancels-parents",
    promise: "a cancellation that leaves out parents ends none",
    patches: [
      {
        file: FILTER,
        find: "page.jobs?.options(position)?.children === undefined",
        replace: "true",
      },
    ],
    caughtBy: ["job-state"],
    plan: withCancelledFlows,
    seedsMax: 5,
  },
  {
    name: "a-repair-replaces-the-message-of-its-slot",
    promise: "a child that needs a free slot never replaces a message",
    patches: [
      {
        file: "queue/src/apply/sends/send-jobs.ts",
        find: "options.needsFreeSlot === true &&",
        replace: "false &&",
      },
    ],
    caughtBy: ["job-state"],
    plan: (plan) => withFlows(withParents(plan, { jobRates: { slot: 5_000 } }), { repair: 5_000 }),
    seedsMax: 3,
  },
  {
    name: "a-restart-loses-the-claims",
    promise: "a checkpoint contains the claims of a waiting parent",
    patches: [UNLOADED_CLAIMS],
    caughtBy: ["claimed-places", "state-equality"],
    plan: (plan) => withCheckpoints(withJoins(plan, 5_000)),
    seedsMax: 10,
  },
  {
    name: "a-block-of-claims-is-not-checkpointed-again",
    promise: "a checkpoint contains the latest claims of a waiting parent",
    patches: [{ file: CLAIMS, find: "    this.blocks.touch(block);\n", replace: "" }],
    caughtBy: ["run", "state-equality", "claimed-places"],
    plan: (plan) => withCheckpoints(withJoins(plan, 5_000)),
    seedsMax: 10,
  },
  {
    name: "a-restart-reopens-a-closed-parent",
    promise: "a checkpoint says which parents are closed",
    patches: [UNSTORED_FLAG],
    caughtBy: ["closed-parents", "state-equality"],
    plan: (plan) => withCheckpoints(withClosedParents(plan)),
    seedsMax: 10,
  },
  {
    name: "a-restore-loses-the-claims",
    promise: "a backup contains the claims of a waiting parent",
    patches: [UNLOADED_CLAIMS],
    caughtBy: ["restored-backup"],
    plan: (plan) => withBackups(withJoins(plan, 5_000)),
    seedsMax: 3,
  },
  {
    name: "a-restore-reopens-a-closed-parent",
    promise: "a backup says which parents are closed",
    patches: [UNSTORED_FLAG],
    caughtBy: ["restored-backup"],
    plan: (plan) => withBackups(withClosedParents(plan)),
    seedsMax: 3,
  },
];
