/** Planted bugs in the tally of dead letters by source, and in the redrives that follow a plan. */
import type { Plan } from "../../src/plan.ts";
import { withRedrives } from "../../src/plans/seed-plan.ts";
import type { PlantedBug } from "../bug.ts";
import { withJobLoad } from "../job-tuning.ts";
import { faultFree, withDeadLetterQueue, withLoad, withRates } from "../tuning.ts";

const EXACT_COUNTS = "the counts of dead letters by source are exact";
const POSTPONED_LETTERS = "queue/src/apply/moves/postponed-letters.ts";

/** Lets whole batches expire, so that a worker later acknowledges consecutive dead letters as one range. */
function abandoning(plan: Plan): Plan {
  return withDeadLetterQueue(withRates(faultFree(plan), { abandon: 5_000, release: 0, late: 0 }));
}

/** Purges a dead-letter queue whose concurrency limit makes its running jobs outlive a purge. */
function purgingRunningLetters(plan: Plan): Plan {
  const load = withJobLoad(plan, {
    hasDeadLetters: true,
    clients: { operators: 1 },
    jobRates: { purge: 2_000 },
    rates: { release: 5_000, late: 3_000 },
  });
  const settings = { limit: { inFlight: 20, rate: undefined } };
  const queues = load.jobs?.queues.map((queue) => ({
    ...queue,
    ...(queue.jobs && { jobs: { ...queue.jobs, settings } }),
  }));
  return load.jobs && queues ? { ...load, jobs: { ...load.jobs, queues } } : load;
}

/** Keeps only the client that redrives shared dead-letter queues. */
function redriving(plan: Plan): Plan {
  return withRedrives(withLoad(faultFree(plan), { senders: 1, workers: 1, pauseMs: 1_000 }), true);
}

/** The planted bugs that concern dead letters. */
export const DEAD_LETTER_BUGS: readonly PlantedBug[] = [
  {
    name: "range-tombstone-bypasses-the-tally",
    promise: EXACT_COUNTS,
    patches: [
      {
        file: "queue/src/apply/messages/ranges.ts",
        find: "tallySource(page, each, -1);",
        replace: "void each;",
      },
    ],
    caughtBy: ["source-counts"],
    plan: abandoning,
    seedsMax: 5,
  },
  {
    name: "tally-forgets-the-survivors-of-a-purge",
    promise: EXACT_COUNTS,
    patches: [
      {
        file: "queue/src/apply/queues/running-jobs.ts",
        find: "tallySource(page, position, 1);",
        replace: "",
      },
    ],
    caughtBy: ["source-counts"],
    plan: purgingRunningLetters,
    seedsMax: 5,
  },
  {
    name: "redrive-ignores-the-bound-of-its-plan",
    promise: "a redrive moves only the dead letters that were counted",
    patches: [
      {
        file: "queue/src/apply/moves/move.ts",
        find: "plan?.before ?? source.nextSequence",
        replace: "source.nextSequence",
      },
    ],
    caughtBy: ["audited-moves"],
    plan: redriving,
    seedsMax: 5,
  },
  {
    name: "redrive-stops-at-a-deleted-destination",
    promise: "a redrive returns every dead letter that it can",
    patches: [
      {
        file: "queue/src/apply/moves/planned-redrive.ts",
        find: "task.destination !== 0) return false;",
        replace: "task.destination >= 0) return false;",
      },
    ],
    caughtBy: ["audited-moves"],
    plan: redriving,
    seedsMax: 10,
  },
  {
    name: "redrive-waits-at-a-full-destination",
    promise: "a redrive returns every dead letter that it can",
    patches: [
      {
        file: POSTPONED_LETTERS,
        find: "destination === step.unanswered || isFull(core, destination))",
        replace: "destination < 0)",
      },
    ],
    caughtBy: ["audited-moves"],
    plan: redriving,
    seedsMax: 20,
  },
  {
    name: "redrive-overtakes-a-fifo-letter-in-flight",
    promise: "a redrive keeps the order of each FIFO message group",
    patches: [
      {
        file: POSTPONED_LETTERS,
        find: "heldAt <= sequenceOf(letter)",
        replace: "heldAt === sequenceOf(letter)",
      },
    ],
    caughtBy: ["audited-moves"],
    plan: redriving,
    seedsMax: 40,
  },
  {
    name: "checkpoint-drops-postponed-letters",
    promise: "a redrive returns every dead letter that it can",
    patches: [
      {
        file: "queue/src/state/moves/redrive.ts",
        find: "BACKLOGS.write(writer, backlogs);",
        replace: "BACKLOGS.write(writer, backlogs.slice(0, 0));",
      },
    ],
    caughtBy: ["audited-moves"],
    plan: (plan) => withRedrives(plan, true),
    seedsMax: 40,
  },
];
