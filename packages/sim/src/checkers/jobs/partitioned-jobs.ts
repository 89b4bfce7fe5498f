/**
 * Checks job control across the partitions of a queue. `slots` and `delivery-limits` check each partition, so their
 * promises hold for the queue if each slot and each limited message group is in one partition at a time.
 */
import { resumes } from "../../auditor/jobs/group-changes.ts";
import { limitsGroups } from "../../auditor/jobs/job-attributes.ts";
import type { OwnHold } from "../../auditor/jobs/job-model.ts";
import { isWaitingFollowUp } from "../../auditor/jobs/job-store.ts";
import type { Message } from "../../auditor/model.ts";
import type { Call } from "../../history/history.ts";
import type { CalmPeriods } from "../calm-periods.ts";
import { type Evidence, tooLate } from "../checker.ts";
import { countBy, type JobCheck, type JobQueue, type TimedSettings, WAKE_MS } from "./job-facts.ts";

/** Allows for the time between the start of a hold and the moment at which its entry is applied. */
const COMMIT_MS_MAX = 200;

/** Compares each partition with the other partitions of its queue. */
export const partitionedJobs: JobCheck = {
  name: "partitioned-jobs",
  promise: "slots, group limits, holds and their lifts apply across the partitions of a queue",
  *check({ queues, settings, calls, calm }) {
    yield* checkStoredOnce(queues);
    for (const [at, older] of queues.entries()) {
      const own = settings.filter(({ queueId }) => queueId === older.model.publicId);
      const partitions = queues.filter(({ model }) => model.publicId === older.model.publicId);
      yield* checkSlotChanges(older, calls);
      yield* checkLifts(older, partitions, own);
      for (const newer of queues.slice(at + 1)) {
        if (newer.model.publicId !== older.model.publicId) continue;
        yield* checkSlots(older, newer);
        yield* checkGroups(older, newer);
        yield* checkHolds(older, newer, own, calm);
        yield* checkHolds(newer, older, own, calm);
      }
    }
  },
};

/** Every send has a unique body, and a retry must find the partition that has stored each of its messages. */
function* checkStoredOnce(queues: readonly JobQueue[]): Iterable<string> {
  const arrivals = queues.flatMap((queue) => queue.arrivals);
  const sent = arrivals.filter(({ isMoved, body }) => !isMoved && body.startsWith("send-"));
  for (const [body, count] of countBy(sent, (arrival) => arrival.body)) {
    if (count > 1) yield `${body} was stored ${count} times`;
  }
}

function* checkSlotChanges(
  { model, snapshots, log, records }: JobQueue,
  calls: readonly Call[],
): Iterable<string> {
  // An acknowledged message can stay in its slot until a later lease ends, and the model demands that it is "gone".
  const isAcknowledged = (sequence: number, index: number): boolean =>
    records.some(
      (each) => each.sequence === sequence && (each.acknowledgedAt ?? Infinity) <= index,
    );
  for (const { invoked, completed } of calls) {
    const { operation, repeats } = invoked;
    if (operation.kind !== "job" || operation.queue !== model.name || repeats !== undefined)
      continue;
    const [action, slot] = operation.action.split(" slot ");
    if (slot === undefined || action !== "cancel") continue;
    if (completed?.response.kind !== "job" || completed.response.result !== "gone") continue;
    const first = snapshots.findLastIndex(({ index }) => log.timeOf(index) < invoked.atMs);
    const during = snapshots
      .slice(first)
      .filter(({ index }) => log.timeOf(index) <= completed.atMs);
    if (
      first >= 0 &&
      during.every(({ index, messages }) =>
        messages.some(
          ({ job, sequence }) => job?.slot === slot && !isAcknowledged(sequence, index),
        ),
      )
    )
      yield `call ${invoked.call} did not find slot ${slot}, which was in partition ${model.id} throughout`;
  }
}

function* checkSlots(older: JobQueue, newer: JobQueue): Iterable<string> {
  const lastSeen = new Map<string | undefined, number>();
  for (const [at, { messages }] of older.snapshots.entries()) {
    const untilMs = older.log.timeOf(older.snapshots[at + 1]?.index ?? Number.POSITIVE_INFINITY);
    for (const { job } of messages) if (job?.slot) lastSeen.set(job.slot, untilMs);
  }
  for (const { view, index, body } of newer.arrivals) {
    if (newer.log.timeOf(index) < (lastSeen.get(view.job?.slot) ?? 0))
      yield `${body} arrived in partition ${newer.model.id} before its slot had left partition ${older.model.id}`;
  }
}

function* checkGroups(older: JobQueue, newer: JobQueue): Iterable<string> {
  const { model, log } = older;
  const wasAlwaysLimited = [older, newer].every((each) =>
    each.model.states.every(({ attributes }) => limitsGroups(attributes.jobs)),
  );
  if (!model.keepsGroups && !wasAlwaysLimited) return;
  const grouped = ({ records }: JobQueue): Message[] =>
    records.filter((each) => each.group !== "" && !isWaitingFollowUp(each));
  const lastSeen = new Map<string, number>();
  for (const [group, { fullAtUs }] of model.jobs.buckets)
    lastSeen.set(group, timeAt(older, fullAtUs / 1_000));
  for (const { group, leftAt } of grouped(older))
    lastSeen.set(group, Math.max(lastSeen.get(group) ?? 0, log.timeOf(leftAt)));
  for (const { group, arrivedAt, body } of grouped(newer)) {
    if (newer.log.timeOf(arrivedAt) < (lastSeen.get(group) ?? 0))
      yield `${body} arrived in partition ${newer.model.id} while partition ${model.id} still limited its group`;
  }
}

/** Returns when the partition's Raft group first applied an entry with at least this cluster time. */
function timeAt({ auditor, log }: JobQueue, clusterMs: number): number {
  let index = auditor.firstIndex;
  while ((auditor.at(index)?.now ?? clusterMs) < clusterMs) index += 1;
  return log.timeOf(index);
}

/** A partition that has applied a resume may hold the group only for a worker whose hold that resume did not lift. */
function* checkLifts(
  { model, log, snapshots }: JobQueue,
  partitions: readonly JobQueue[],
  settings: readonly TimedSettings[],
): Iterable<string> {
  const holds = partitions.flatMap((each) =>
    each.model.jobs.ownHolds.map((hold) => ({ atMs: each.log.timeOf(hold.index), ...hold })),
  );
  for (const { index, version, heldGroups } of snapshots) {
    for (const group of version > 0 ? heldGroups : []) {
      const resume = settings.findLast((each) => each.version <= version && resumes(each, group));
      if (resume === undefined) continue;
      const earlier = holds.filter(
        (each) => each.group === group && each.atMs <= log.timeOf(index),
      );
      if (earlier.every((hold) => lifts(resume, hold)))
        yield `at index ${index}, partition ${model.id} holds a group that version ${resume.version} has resumed`;
    }
  }
}

/** Whether a command resumes the group of a hold, and reaches the partition of that hold after it. */
function lifts(settings: TimedSettings, { group, version, index }: OwnHold): boolean {
  const isLater =
    settings.version === 0 ? version === 0 && settings.index > index : settings.version > version;
  return isLater && resumes(settings, group);
}

/** A hold reaches the other partitions promptly only while the cluster is calm. */
function* checkHolds(
  holder: JobQueue,
  other: JobQueue,
  settings: readonly TimedSettings[],
  calm: CalmPeriods,
): Iterable<Evidence> {
  for (const hold of holder.model.jobs.ownHolds) {
    const { group, ms, index } = hold;
    const heldAtMs = holder.log.timeOf(index);
    const liftedAtMs = settings.find((each) => lifts(each, hold))?.atMs ?? Number.POSITIVE_INFINITY;
    const untilMs = Math.min(heldAtMs + ms - COMMIT_MS_MAX, liftedAtMs);
    for (const grant of other.model.grants) {
      const atMs = other.log.timeOf(grant.index);
      const isHeld = heldAtMs + WAKE_MS < atMs && atMs < untilMs;
      if (!isHeld || grant.message.group !== group) continue;
      if (calm.covers({ fromMs: heldAtMs - WAKE_MS, untilMs: atMs }))
        yield tooLate(
          `${grant.message.body} was granted at ${atMs}, but partition ${holder.model.id} held its group for ${ms} ms from ${heldAtMs}`,
        );
    }
  }
}
