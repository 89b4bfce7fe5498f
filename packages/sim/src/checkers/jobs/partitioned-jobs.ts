/**
 * Checks job control across the partitions of a queue. `slots` and `delivery-limits` check each partition, so their
 * promises hold for the queue if each slot and each limited message group is in one partition at a time.
 */
import { limitsGroups } from "../../auditor/jobs/job-attributes.ts";
import { isWaitingFollowUp } from "../../auditor/jobs/job-store.ts";
import type { Message } from "../../auditor/model.ts";
import type { Call } from "../../history/history.ts";
import type { CalmPeriods } from "../calm-periods.ts";
import { type Evidence, tooLate } from "../checker.ts";
import { countBy, type JobCheck, type JobQueue, WAKE_MS } from "./job-facts.ts";

/** Allows for the time between the start of a hold and the moment at which its entry is applied. */
const COMMIT_MS_MAX = 200;

/** Compares each partition with the other partitions of its queue. */
export const partitionedJobs: JobCheck = {
  name: "partitioned-jobs",
  promise: "slots, group limits and holds apply across the partitions of a queue",
  *check({ queues, calls, calm }) {
    yield* checkStoredOnce(queues);
    for (const [at, older] of queues.entries()) {
      yield* checkSlotChanges(older, calls);
      for (const newer of queues.slice(at + 1)) {
        if (newer.model.publicId !== older.model.publicId) continue;
        yield* checkSlots(older, newer);
        yield* checkGroups(older, newer);
        yield* checkHolds(older, newer, calm);
        yield* checkHolds(newer, older, calm);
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

/** A hold reaches the other partitions promptly only while the cluster is calm. */
function* checkHolds(holder: JobQueue, other: JobQueue, calm: CalmPeriods): Iterable<Evidence> {
  for (const { group, ms, index } of holder.model.jobs.ownHolds) {
    const heldAtMs = holder.log.timeOf(index);
    for (const grant of other.model.grants) {
      const atMs = other.log.timeOf(grant.index);
      const isHeld = heldAtMs + WAKE_MS < atMs && atMs < heldAtMs + ms - COMMIT_MS_MAX;
      if (!isHeld || grant.message.group !== group) continue;
      if (calm.covers({ fromMs: heldAtMs - WAKE_MS, untilMs: atMs }))
        yield tooLate(
          `${grant.message.body} was granted at ${atMs}, but partition ${holder.model.id} held its group for ${ms} ms from ${heldAtMs}`,
        );
    }
  }
}
