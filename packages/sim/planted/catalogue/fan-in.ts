/** Planted bugs in how children end, how their places reach their parents, and when a parent is released. */
import type { Plan } from "../../src/plan.ts";
import type { PlantedBug } from "../bug.ts";
import { withParents } from "../fan-in-tuning.ts";
import { withRestarts } from "../job-tuning.ts";
import { faultFree, withLoad, withSmallFiles } from "../tuning.ts";

const CHILDREN = "queue/src/apply/fan-in/children.ts";
const UNREPORTED = "queue/src/state/fan-in/unreported-blocks.ts";

function withDeadChildren(plan: Plan): Plan {
  return withParents(plan, { hasDeadLetters: true, rates: { release: 3_000 } });
}

function withFrequentCheckpoints(plan: Plan): Plan {
  return withRestarts(withSmallFiles(withParents(plan, { load: { otherPauseMs: 50 } })));
}

/** The planted bugs of fan-in. */
export const FAN_IN_BUGS: readonly PlantedBug[] = [
  {
    name: "a-purged-child-stays-pending",
    promise: "a purge fails the places of the children that it removes",
    patches: [
      {
        file: "queue/src/apply/queues/queues.ts",
        find: "    failPurgedPlaces(core, page, running.get(page));\n",
        replace: "",
      },
    ],
    caughtBy: ["child-places"],
    plan: (plan) => withParents(plan, { load: { workers: 1 } }, { temporary: 10_000 }),
    seedsMax: 5,
  },
  {
    name: "an-undeliverable-heir-stays-pending",
    promise: "an heir whose queue was deleted fails its place",
    patches: [
      {
        file: "queue/src/apply/transfers/source.ts",
        find: '"undeliverable");\n    endPlace(core, message);',
        replace: '"undeliverable");',
      },
    ],
    caughtBy: ["child-places"],
    plan: (plan) =>
      withParents(plan, { load: { otherPauseMs: 50 } }, { heir: 7_000, temporary: 10_000 }),
    seedsMax: 10,
  },
  {
    name: "a-lost-child-counts-as-done",
    promise: "a child whose body is lost fails its place",
    patches: [
      {
        file: "replica/src/repair/lost-bodies.ts",
        find: "grant.hasPlace?.[at] === 1 ? idOf(grant, at) : undefined",
        replace: "undefined",
      },
    ],
    caughtBy: ["scenario"],
    scenario: "lost-child",
    plan: (plan) => withLoad(faultFree(plan), { senders: 0, workers: 0 }),
    seedsMax: 1,
  },
  {
    name: "a-dead-letter-loses-its-place",
    promise: "a dead child keeps its place, so that a redrive can make it done",
    patches: [
      {
        file: "queue/src/format/messages/job-record.ts",
        find: "baseOf(job, job.children)",
        replace: "baseOf({ isUnique: job.isUnique }, job.children)",
      },
    ],
    caughtBy: ["job-state"],
    plan: withDeadChildren,
    seedsMax: 3,
  },
  {
    name: "a-page-shares-the-record-of-a-child",
    promise: "a message never gets the place of another message of its page",
    patches: [
      { file: "queue/src/state/pages/page-jobs.ts", find: "    hasFanIn(job) ||\n", replace: "" },
    ],
    caughtBy: ["child-places", "job-state"],
    plan: (plan) => withParents(plan, { jobRates: { result: 10_000 }, load: { senders: 2 } }),
    seedsMax: 3,
  },
  {
    name: "a-child-with-an-heir-is-done",
    promise: "a place that passes to an heir stays pending",
    patches: [
      {
        file: CHILDREN,
        find: "page.setJob(position, { ...job, place: undefined })",
        replace: "page.setJob(position, job)",
      },
    ],
    caughtBy: ["child-places"],
    plan: (plan) => withParents(plan, {}, { heir: 5_000 }),
    seedsMax: 3,
  },
  {
    name: "a-failed-child-releases-its-parent",
    promise: "a parent runs on incomplete work only if it allows failures",
    patches: [
      {
        file: "queue/src/apply/fan-in/parents.ts",
        find: "(allowFailures ? done + failed : done)",
        replace: "done + failed",
      },
    ],
    caughtBy: ["parent-release"],
    plan: withDeadChildren,
    seedsMax: 3,
  },
  {
    name: "any-reschedule-releases-a-parent",
    promise: "a reschedule releases a waiting parent only if it accepts incomplete work",
    patches: [
      {
        file: "queue/src/apply/changes/change-message.ts",
        find: 'if (!acceptsIncomplete) return "waits-for-children";',
        replace: "",
      },
    ],
    caughtBy: ["parent-release"],
    plan: (plan) => withParents(plan, {}, { sparse: 5_000, reschedule: 10_000 }),
    seedsMax: 3,
  },
  {
    name: "clearing-a-report-drops-newer-marks",
    promise: "a child that ends during a report is reported in the next one",
    patches: [
      {
        file: UNREPORTED,
        find: "if (remaining === 0) this.#table.remove(block);",
        replace: "if (true) this.#table.remove(block);",
      },
    ],
    caughtBy: ["child-places"],
    plan: withParents,
    seedsMax: 5,
  },
  {
    name: "a-report-is-cleared-before-it-arrives",
    promise: "a mark is cleared only after the parent's group has committed it",
    patches: [
      {
        file: "replica/src/results/child-reporter.ts",
        find: "encodeReportChildren(writer, reports);",
        replace: "encodeReportChildren(writer, reports); this.#clear(group, reports, nextRoundMs);",
      },
    ],
    caughtBy: ["child-places"],
    plan: withParents,
    seedsMax: 5,
  },
  {
    name: "a-restart-loses-the-unreported-blocks",
    promise: "a checkpoint contains the unreported blocks",
    patches: [
      {
        file: UNREPORTED,
        find: "    return this.#table.load(",
        replace: "    return true || this.#table.load(",
      },
    ],
    caughtBy: ["child-places", "state-equality"],
    plan: withFrequentCheckpoints,
    seedsMax: 10,
  },
  {
    name: "a-received-block-is-not-checkpointed-again",
    promise: "a checkpoint contains the latest places of a waiting parent",
    patches: [
      {
        file: "queue/src/state/fan-in/waiting-parents.ts",
        find: "    this.blocks.touch(known);\n",
        replace: "",
      },
    ],
    caughtBy: ["run", "state-equality", "job-state"],
    plan: withFrequentCheckpoints,
    seedsMax: 10,
  },
];
