/** Planted bugs in the pauses, limits, holds and cancellations of message groups, and in the costs of messages. */
import type { Plan } from "../../src/plan.ts";
import type { GroupAction } from "../../src/workload/jobs/job-plan.ts";
import type { PlantedBug } from "../bug.ts";
import { type JobTuning, withJobLoad, withPartitionedJobs } from "../job-tuning.ts";
import { withDeadLetters, withTopicLoad } from "../topic-tuning.ts";
import { withFaults } from "../tuning.ts";

const DELIVERY_LIMITS = "queue/src/apply/limits/delivery-limits.ts";
const CHANGE_GROUPS = "queue/src/format/limits/change-groups-command.ts";
const GROUP_HOLDS = "queue/src/apply/partitions/group-holds.ts";
const CANCEL_MATCHING = "queue/src/apply/changes/cancel-matching.ts";
const AFTER_RESTORE = "queue/src/apply/cluster/after-restore.ts";

const COSTS = { jobRates: { cost: 5_000 } };
const COST_LIMIT = {
  inFlight: 0,
  rate: { count: 30, perMs: 1_000, burst: 4, unit: "cost" },
} as const;
const LIFTS = { jobRates: { hold: 10_000, lift: 7_000 }, rates: { release: 4_000 } };

function acting(...groupActions: GroupAction[]): JobTuning {
  return { clients: { groupActions } };
}

/** Slows the links, so that the copies of holds and the versions of a queue overtake each other. */
function withUnevenLinks(plan: Plan): Plan {
  return { ...plan, network: { ...plan.network, delayMs: { from: 1, to: 25 }, reorder: true } };
}

function withJobBackups(plan: Plan, tuning: JobTuning): Plan {
  return withFaults(withJobLoad(plan, tuning), { everyMs: 700, faultyMs: 1_500 }, (atMs) => [
    { kind: "backup", atMs, victim: 1, durationMs: 290 },
  ]);
}

/** The planted bugs in the controls of message groups and in costs. */
export const GROUP_BUGS: readonly PlantedBug[] = [
  {
    name: "paused-group-gets-a-lease",
    promise: "no lease starts during a confirmed pause",
    patches: [
      {
        file: DELIVERY_LIMITS,
        find: 'if (isGroupPaused(queue, key)) return { reason: "group-paused", untilMs: undefined };',
        replace: "",
      },
    ],
    caughtBy: ["group-changes"],
    plan: (plan) => withJobLoad(plan, { ...acting("pause"), isFifo: true }),
    seedsMax: 3,
  },
  {
    name: "pause-does-not-reach-the-partitions",
    promise: "no lease starts during a confirmed pause",
    patches: [
      {
        file: "queue/src/apply/catalogue/remote-admin.ts",
        find: `...time };
  redefine(core, call, record, { ...remote, definition, version: remote.version + 1 });
}

/** Stores`,
        replace: `...time };
  redefine(core, call, record, { ...remote, definition });
}

/** Stores`,
      },
    ],
    caughtBy: ["group-changes"],
    plan: (plan) => withPartitionedJobs(plan, acting("pause")),
    seedsMax: 3,
  },
  {
    name: "resumed-group-stays-parked",
    promise: "a resumed group is served again",
    patches: [
      {
        file: "queue/src/apply/limits/parking.ts",
        find: ", before.pausedGroups ?? []];",
        replace: "];",
      },
      {
        file: "queue/src/apply/limits/resumes.ts",
        find: "reviewIfParked(core, queue, groupKey);",
        replace: "",
      },
    ],
    caughtBy: ["limit-stalls", "job-state"],
    plan: (plan) => withJobLoad(plan, acting("pause")),
    seedsMax: 3,
  },
  {
    name: "group-limit-drops-the-other-overrides",
    promise: "changes to different groups all survive",
    patches: [
      {
        file: CHANGE_GROUPS,
        find: "new Map(jobs?.groupOverrides?.map(",
        replace: "new Map(jobs?.groupOverrides?.slice(0, 1).map(",
      },
    ],
    caughtBy: ["group-changes"],
    plan: (plan) => withJobLoad(plan, acting("limit")),
    seedsMax: 3,
  },
  {
    name: "group-limit-drops-the-part-that-it-omits",
    promise: "a change affects only the parts of a limit that it names",
    patches: [{ file: CHANGE_GROUPS, find: "current?.inFlight ?? 0", replace: "0" }],
    caughtBy: ["group-changes"],
    plan: (plan) => withJobLoad(plan, acting("limit")),
    seedsMax: 3,
  },
  {
    name: "copy-brings-back-a-lifted-hold",
    promise: "a lifted hold stays lifted",
    patches: [
      {
        file: GROUP_HOLDS,
        find: "(resumedAt.get(keyText(key)) ?? 0) > order.seen",
        replace: "false",
      },
    ],
    caughtBy: ["partitioned-jobs"],
    plan: (plan) => withUnevenLinks(withPartitionedJobs(plan, LIFTS)),
    seedsMax: 6,
  },
  {
    name: "resume-drops-the-copies-of-later-holds",
    promise: "a hold that follows a resume applies to every partition",
    patches: [{ file: GROUP_HOLDS, find: "> order.seen", replace: "> 0" }],
    caughtBy: ["partitioned-jobs"],
    plan: (plan) => withPartitionedJobs(plan, { ...LIFTS, jobRates: { hold: 5_000, lift: 2_000 } }),
    seedsMax: 6,
  },
  {
    name: "scan-leaves-running-jobs",
    promise: "after a cancellation with running jobs, only a moving match can start",
    patches: [
      {
        file: CANCEL_MATCHING,
        find: "  cancelMessage(core, message);",
        replace: "  if (state !== STATE.leased) cancelMessage(core, message);",
      },
    ],
    caughtBy: ["cancelled-messages"],
    plan: (plan) => withJobLoad(plan, { ...acting("cancel"), rates: { abandon: 5_000 } }),
    seedsMax: 3,
  },
  {
    name: "absent-group-matches-the-ungrouped-messages",
    promise: "a cancellation by filter cancels nothing else",
    patches: [
      {
        file: "queue/src/apply/changes/message-filter.ts",
        find: "if (group === 0 && (queue.jobs?.waitingFollowUps ?? 0) === 0) return undefined;",
        replace: "if (group === 0) return (page, position) => page.group(position) === group;",
      },
    ],
    caughtBy: ["job-state"],
    plan: (plan) => withJobLoad(plan, { ...acting("cancel"), rates: { delayed: 5_000 } }),
    seedsMax: 3,
  },
  {
    name: "scan-counts-a-cancelled-lease-again",
    promise: "the counts of a cancellation are exact",
    patches: [
      {
        file: CANCEL_MATCHING,
        find: "if (isCancelled(page, position)) return undefined;",
        replace: 'if (isCancelled(page, position)) return "cancelled";',
      },
    ],
    caughtBy: ["responses"],
    plan: (plan) => withJobLoad(plan, { ...acting("cancel"), rates: { abandon: 8_000 } }),
    seedsMax: 3,
  },
  {
    name: "scan-skips-the-page-after-one-that-it-frees",
    promise: "a cancellation passes every message of its range",
    patches: [
      {
        file: CANCEL_MATCHING,
        find: "    next += 1;",
        replace: `    next += 1;
    if (queue.find(next - 1) !== message.page)
      next = queue.pages.at(queue.pages.indexAfter(next - 1) + 1)?.firstSequence ?? end;`,
      },
    ],
    caughtBy: ["cancelled-messages", "job-state"],
    plan: (plan) =>
      withJobLoad(plan, {
        ...acting("cancel"),
        isFifo: true,
        groups: 1,
        load: { sendMax: 150, pauseMs: 400, receiveMax: 1 },
      }),
    seedsMax: 3,
  },
  {
    name: "queue-rate-charges-one-token-per-message",
    promise: "the charges stay within the rate, the burst and one cost",
    patches: [
      {
        file: DELIVERY_LIMITS,
        find: "takeTokens(bucket, rate, core.now, cost);",
        replace: "takeTokens(bucket, rate, core.now, 1);",
      },
    ],
    caughtBy: ["delivery-limits"],
    plan: (plan) => withJobLoad(plan, { ...COSTS, settings: { limit: COST_LIMIT } }),
    seedsMax: 3,
  },
  {
    name: "group-bucket-forgets-its-debt",
    promise: "the charges stay within the rate, the burst and one cost",
    patches: [
      {
        file: "queue/src/state/limits/rate-bucket.ts",
        find: "Math.max(now, Math.ceil(paidAtUs / 1_000))",
        replace: "now",
      },
    ],
    caughtBy: ["delivery-limits"],
    plan: (plan) => withJobLoad(plan, { ...COSTS, settings: { groupLimit: COST_LIMIT } }),
    seedsMax: 3,
  },
  {
    name: "dead-letter-loses-its-cost",
    promise: "every copy of a message keeps its cost",
    patches: [
      {
        file: "queue/src/format/messages/job-record.ts",
        find: "baseOf(job, job.children)",
        replace: "baseOf({ ...job, cost: undefined }, job.children)",
      },
    ],
    caughtBy: ["message-costs"],
    plan: (plan) =>
      withJobLoad(plan, { ...COSTS, hasDeadLetters: true, rates: { release: 5_000 } }),
    seedsMax: 3,
  },
  {
    name: "fifo-message-loses-its-cost",
    promise: "every copy of a message keeps its cost",
    patches: [
      { file: "queue/src/apply/sends/store-message.ts", find: "cost: options.cost,", replace: "" },
    ],
    caughtBy: ["message-costs"],
    plan: (plan) => withJobLoad(plan, { ...COSTS, isFifo: true }),
    seedsMax: 3,
  },
  {
    name: "shared-job-record-lends-its-cost",
    promise: "every copy of a message keeps its cost",
    patches: [
      {
        file: "queue/src/state/pages/page-jobs.ts",
        find: "if ((a.cost === undefined) !== (b.cost === undefined)) return false;",
        replace: "",
      },
    ],
    caughtBy: ["message-costs"],
    plan: (plan) => withJobLoad(plan, { jobRates: { cost: 5_000, result: 10_000 } }),
    seedsMax: 3,
  },
  {
    name: "dead-letter-of-a-subscription-loses-its-cost",
    promise: "every copy of a message keeps its cost",
    patches: [
      {
        file: "queue/src/apply/topics/store-copies.ts",
        find: "{ priority, cost, ageMs: 0 }",
        replace: "{ priority, ageMs: 0 }",
      },
    ],
    caughtBy: ["job-state"],
    plan: (plan) => {
      const { topics, ...rest } = withDeadLetters(plan);
      return {
        ...rest,
        ...(topics && { topics: { ...topics, rates: { ...topics.rates, cost: 5_000 } } }),
      };
    },
    seedsMax: 3,
  },
  {
    name: "publish-loses-its-cost",
    promise: "every copy of a message keeps its cost",
    patches: [
      {
        file: "queue/src/format/messages/body-record.ts",
        find: "copyOptions: { delayMs, priority, ttlMs, cost, ageMs }",
        replace: "copyOptions: { delayMs, priority, ttlMs, ageMs }",
      },
    ],
    caughtBy: ["copy-options"],
    plan: (plan) => withTopicLoad(plan, { rates: { cost: 5_000 } }),
    seedsMax: 3,
  },
  {
    name: "restore-drops-the-costs-of-leased-messages",
    promise: "every copy of a message keeps its cost",
    patches: [
      {
        file: AFTER_RESTORE,
        find: "undoLease(core, page, position);",
        replace: `const job = page.job(position);
      if (job?.cost !== undefined) page.setJob(position, { ...job, cost: 1 });
      undoLease(core, page, position);`,
      },
    ],
    caughtBy: ["restored-backup"],
    plan: (plan) => withJobBackups(plan, { ...COSTS, rates: { abandon: 5_000 } }),
    seedsMax: 3,
  },
  {
    name: "restore-resumes-the-paused-groups",
    promise: "a backup includes the pauses of message groups",
    patches: [
      {
        file: AFTER_RESTORE,
        find: "core.restoredFrom = undefined;",
        replace: `core.restoredFrom = undefined;
  for (const { queueId } of core.catalogue.activeFrom(""))
    delete core.catalogue.byId(queueId)?.remote?.definition.attributes.jobs?.pausedGroups;`,
      },
    ],
    caughtBy: ["restored-backup"],
    plan: (plan) => withJobBackups(plan, { ...acting("pause"), settings: { maxMessages: 1_000 } }),
    seedsMax: 3,
  },
];
