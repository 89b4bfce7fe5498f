/**
 * Adds a lasting shortage of disk space or memory to a plan with data groups (`npm run sim -- --shortage`). The
 * shortage workload takes the place of the ordinary one, and the workloads of jobs and topics run beside it.
 */
import type { Fault } from "../faults/fault.ts";
import type { Plan } from "../plan.ts";
import { stream } from "../random-streams.ts";
import { plainWorkload, type WorkloadPlan } from "../workload/plan.ts";
import type { ShortageKind } from "../workload/shortage/shortage-plan.ts";
import type { TopicsPlan } from "../workload/topics/topic-plan.ts";

const KIB = 1024;
const SEGMENT_BYTES = 256 * KIB;
/** A server also retains four segments of log for a follower. */
const RETAINED_BYTES = 4 * SEGMENT_BYTES;
/** These faults would add or free disk space, as an operator does. */
const CAPACITY_FAULTS: ReadonlySet<Fault["kind"]> = new Set(["full-disk", "full-disks", "join"]);
/**
 * A node that falls behind may have no room for a snapshot, and then counts as failed until the others have drained.
 * That uses up the fault budget of three nodes, so no other node may lose its data or stay down.
 */
const DATA_LOSS_FAULTS: ReadonlySet<Fault["kind"]> = new Set([
  "wipe",
  "old-disk",
  "rolling-disk-replacement",
  "corruption",
  "misdirected-write",
]);

/** Returns the plan with a shortage of the given kind. */
export function withShortage(plan: Plan, kind: ShortageKind): Plan {
  const random = stream(plan.seed, "shortage");
  const { partitions } = plan.workload;
  const workload = {
    ...plainWorkload(1_000),
    senders: 0,
    workers: 0,
    ...(partitions && { partitions: { ...partitions, changePauseMs: 3_000 } }),
  };
  const sizes = { ...plan.sizes, walSegmentBytes: SEGMENT_BYTES, reserveBytes: SEGMENT_BYTES };
  if (kind === "small memory") {
    return {
      ...plan,
      workload,
      sizes,
      shortage: { kind, bytes: random.between(300, 400) * KIB },
      ...(plan.jobs && { jobs: withoutEvictableState(plan.jobs) }),
      ...(plan.topics && { topics: withoutFullLanes(plan.topics) }),
    };
  }
  return {
    ...plan,
    workload,
    // Other plans retain less than a segment of log for a follower, so their leaders soon send a snapshot anyway.
    sizes: kind === "one full disk" ? { ...sizes, retainedBytesMax: RETAINED_BYTES } : sizes,
    shortage: {
      kind,
      bytes: (kind === "small disks" ? random.between(6, 9) : random.between(2, 5)) * SEGMENT_BYTES,
    },
    faults: plan.faults.filter(
      (fault) => !CAPACITY_FAULTS.has(fault.kind) && !DATA_LOSS_FAULTS.has(fault.kind),
    ),
    lastingMinority: [],
  };
}

/** Turns off the state whose eviction the auditor cannot predict: results, history, slots, group rates and holds. */
function withoutEvictableState(workload: WorkloadPlan): WorkloadPlan {
  const queues = workload.queues.map((queue) => {
    if (queue.jobs === undefined) return queue;
    const { groupLimit: _, firstGroupLimit: __, ...settings } = queue.jobs.settings;
    return { ...queue, jobs: { ...queue.jobs, settings: { ...settings, historyMs: 0 } } };
  });
  const { jobs } = workload;
  const off = { result: 0, slot: 0, hold: 0, settings: 0 };
  return {
    ...workload,
    queues,
    ...(jobs && { jobs: { ...jobs, rates: { ...jobs.rates, ...off } } }),
  };
}

/** Removes the maximum lengths, because the auditor does not model the early overflow of a capped topic. */
function withoutFullLanes(topics: TopicsPlan): TopicsPlan {
  const subscribers = topics.subscribers.map((each) => ({ ...each, maxMessages: 0 }));
  return { ...topics, subscribers };
}
