/**
 * Follows the parents that were waiting in a backup. A backup captures all groups at one instant, so each ending is
 * either in its parent or in an unreported block. No worker runs in the restored cluster, but children may expire
 * there. No client claims a place or closes a parent there, so both stay as they were in the backup.
 */
import type { GroupId } from "@kqueuey/base";
import { sequence as asSequence, messageIdRange, type QueueMachine, queueId } from "@kqueuey/queue";
import { describeCounts, isComplete, type Parent } from "../../auditor/jobs/fan-in-model.ts";
import type { ChildCounts } from "../../history/event.ts";
import type { GroupAudit } from "../observed-groups.ts";
import { PlaceLedger } from "./place-ledger.ts";

interface WaitingParent {
  readonly parent: Parent;
  readonly queue: number;
  readonly sequence: number;
  readonly isClosed: boolean;
  /** The counts of the endings in the backup. */
  readonly ended: ChildCounts;
  /** The number of done places once the messages that were acknowledged during a later lease have left. */
  readonly doneMax: number;
}

/** What the model expects of the parents of one backup. */
export class RestoredParents {
  readonly #waiting: WaitingParent[] = [];

  /** `indexes` has the log index of each group's snapshot. */
  constructor(audits: ReadonlyMap<GroupId, GroupAudit>, indexes: ReadonlyMap<GroupId, number>) {
    const [ended, acknowledged] = [new PlaceLedger(), new PlaceLedger()];
    const queues = [...audits].flatMap(([group, { auditor }]) => {
      const last = indexes.get(group) ?? 0;
      for (const { job, acknowledgedAt = Number.POSITIVE_INFINITY } of auditor.rules.messages) {
        if (job?.place && acknowledgedAt <= last)
          acknowledged.add({ place: job.place, state: "done" });
      }
      return [...auditor.allQueues.values()].map(({ id, jobs }) => ({ group, last, id, jobs }));
    });
    for (const { jobs, last } of queues) {
      for (const ending of jobs.endings.filter(({ index }) => index <= last)) {
        ended.add(ending);
        acknowledged.add(ending);
      }
    }
    for (const { group, last, id: queue, jobs } of queues) {
      for (const [sequence, parent] of jobs.parents) {
        const { progress, end, closedAt = Number.POSITIVE_INFINITY } = parent;
        const total = progress.findLast(({ index }) => index <= last)?.counts.total;
        if (total === undefined || (end !== undefined && end.index <= last)) continue;
        const countIn = (ledger: PlaceLedger): ChildCounts =>
          ledger.placesOf({ group, queue, sequence }).count(total);
        const doneMax = countIn(acknowledged).done;
        const isClosed = closedAt <= last;
        this.#waiting.push({ parent, queue, sequence, isClosed, ended: countIn(ended), doneMax });
      }
    }
  }

  /** The number of parents that are waiting in the backup. */
  get waiting(): number {
    return this.#waiting.length;
  }

  /** Compares the parents with the model, once the restored cluster has reported all of its blocks. */
  findDifference(machines: readonly QueueMachine[]): string | undefined {
    for (const waiting of this.#waiting) {
      const { parent, queue, sequence, isClosed, ended, doneMax } = waiting;
      const peek = { order: "all", after: sequence - 1, limit: 1 } as const;
      const [view] = machines.flatMap((each) => each.peek(queueId(queue), peek)?.messages ?? []);
      // A released parent may have expired, and a purge or a deletion may have been in progress.
      if (view?.sequence !== sequence) continue;
      const { children: counts, waitsForChildren = false } = view.job ?? {};
      const what = `${parent.body} ${waitsForChildren ? "waits" : "was released"} with ${describeCounts(counts)}`;
      if (counts?.total !== ended.total) return `${what}, but had ${ended.total} places`;
      if (waitsForChildren === isComplete(counts, parent.allowsFailures)) return what;
      const difference = findPlacesDifference(waiting, machines);
      if (difference !== undefined) return `${what}, but ${difference}`;
      if (isClosed && describeCounts(counts) !== describeCounts(parent.progress.at(-1)?.counts))
        return `${what}, but was closed with other counts`;
      const lacksEndings =
        counts.done < ended.done || counts.done + counts.failed < ended.done + ended.failed;
      if (counts.done > doneMax || (waitsForChildren && !isClosed && lacksEndings))
        return `${what}, but its children had ended with ${describeCounts(ended)}`;
    }
    return undefined;
  }
}

/** A lookup derives the total with which a parent was sent from its claims, so a lost claim changes that total. */
function findPlacesDifference(
  { parent, queue, sequence, isClosed }: WaitingParent,
  machines: readonly QueueMachine[],
): string | undefined {
  for (const { secret, jobs } of machines) {
    const range = { first: asSequence(sequence), count: 1 };
    const id = secret && messageIdRange(secret, queueId(queue), range);
    const places = id && jobs.result(queueId(queue), id)?.places;
    if (places === undefined) continue;
    if (places.isClosed !== isClosed) return `is ${isClosed ? "no longer " : ""}closed`;
    if (places.sentTotal !== parent.sentTotal)
      return `was sent with ${parent.sentTotal} places, not ${places.sentTotal}`;
  }
  return undefined;
}
