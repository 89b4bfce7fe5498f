/**
 * Checks that places follow the endings of their holders across Raft groups:
 *
 * - A place is reported as done only if a holder was acknowledged, and as failed only if a holder has ended.
 * - A mark is cleared in the child's group only after the parent's group has applied it, or the parent's queue has
 *   been deleted.
 * - Whenever no group has an unreported block, the counts of each open, waiting parent equal the audited endings.
 * - No unreported block remains at the end of the run.
 *
 * It looks at the first replica that applies each entry. The checker `job-state` compares that replica's counts with
 * those of the model.
 */
import type { GroupId } from "@kqueuey/base";
import type { QueueMachine } from "@kqueuey/queue";
import type { Auditor } from "../../auditor/auditor.ts";
import { describeCounts, type Place, type PlaceMark } from "../../auditor/jobs/fan-in-model.ts";
import type { Queue } from "../../auditor/model.ts";
import { GROUP } from "../../cluster/cluster.ts";
import { type Checker, unfinished, type Violation } from "../checker.ts";
import { ViolationList } from "../violation-list.ts";
import { PlaceLedger } from "./place-ledger.ts";

/** How far the log of one group has been checked. */
interface Progress {
  readonly auditor: Auditor;
  index: number;
  reports: number;
  readonly endings: Map<Queue, number>;
  hasUnreported: boolean;
}

/** Compares the reports of all groups with the endings of all groups. */
export class ChildPlaces implements Checker {
  readonly name = "child-places";
  readonly promise = "the places of a waiting parent follow the endings of their holders";
  readonly #violations = new ViolationList(this.name, this.promise);
  readonly #groups = new Map<number, Progress>();
  readonly #ended = new PlaceLedger();
  readonly #reported = new PlaceLedger();
  /** Whether the counts have been compared since the last ending or report. */
  #isCompared = true;

  get violations(): readonly Violation[] {
    return this.#violations.list;
  }

  /** Returns the observer of a group. It must be notified after the checker that feeds the auditor. */
  observerOf(group: GroupId, auditor: Auditor): Checker {
    const progress = { auditor, index: 0, reports: 0, endings: new Map(), hasUnreported: false };
    this.#groups.set(group, progress);
    const { name, promise } = this;
    const applied: Checker["applied"] = (_node, { index }, machine) => {
      if (index > progress.index && index === auditor.index) this.#check(progress, machine);
    };
    return { name, promise, violations: [], applied };
  }

  ended(): void {
    for (const [group, { hasUnreported }] of this.#groups) {
      if (hasUnreported)
        this.#violations.report(unfinished(`group ${group} still has unreported blocks`));
    }
  }

  #check(progress: Progress, machine: QueueMachine): void {
    const { auditor, endings } = progress;
    progress.index = auditor.index;
    progress.hasUnreported = !machine.unreported.isEmpty;
    for (const queue of auditor.allQueues.values()) {
      for (const ending of queue.jobs.endings.slice(endings.get(queue))) {
        this.#ended.add(ending);
        this.#isCompared = false;
      }
      endings.set(queue, queue.jobs.endings.length);
    }
    for (const { kind, blocks } of auditor.rules.reports.slice(progress.reports)) {
      for (const mark of blocks.flat()) {
        if (kind === "reportChildren") this.#checkReported(mark);
        else if (!this.#reported.covers(mark) && !this.#isDeleted(mark.place))
          this.#violations.report(`${describe(mark)} was cleared before it was reported`);
      }
      this.#isCompared = false;
    }
    progress.reports = auditor.rules.reports.length;
    if (this.#isCompared || [...this.#groups.values()].some((each) => each.hasUnreported)) return;
    this.#isCompared = true;
    for (const [group, each] of this.#groups) this.#compareCounts(group, each.auditor);
  }

  #checkReported(mark: PlaceMark): void {
    this.#reported.add(mark);
    if (!this.#ended.covers(mark))
      this.#violations.report(
        `${describe(mark)} was reported, but no holder has ended in that way`,
      );
  }

  /** Whether a parent's partition has been retired, or group 0 has begun to delete its queue. */
  #isDeleted({ group, queue }: Pick<Place, "group" | "queue">): boolean {
    const model = this.#groups.get(group)?.auditor.allQueues.get(queue);
    const catalogue = this.#groups.get(GROUP)?.auditor.catalogue;
    return (
      model !== undefined && (model.isDeleted || catalogue?.isActive(model.publicId) === false)
    );
  }

  #compareCounts(group: number, { rules }: Auditor): void {
    for (const { id: queue, jobs } of rules.queues.values()) {
      for (const [sequence, { body, total, progress, end, closedAt }] of jobs.parents) {
        if ((end ?? closedAt) !== undefined || this.#isDeleted({ group, queue })) continue;
        const has = describeCounts(progress.at(-1)?.counts);
        const wanted = describeCounts(
          this.#ended.placesOf({ group, queue, sequence }).count(total),
        );
        if (has !== wanted)
          this.#violations.report(`all blocks are reported, but ${body} has ${has}, not ${wanted}`);
      }
    }
  }
}

function describe({ place: { queue, sequence, index }, state }: PlaceMark): string {
  return `the mark "${state}" of place ${index} in parent ${queue}/${sequence}`;
}
