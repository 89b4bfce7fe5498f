/** The part of the checker `restored-backup` that concerns the costs of messages and the controls of message groups. */
import { type GroupId, must } from "@kqueuey/base";
import { type QueueMachine, queueId } from "@kqueuey/queue";
import type { JobAttributes } from "../../auditor/jobs/job-attributes.ts";
import { GROUP } from "../../cluster/cluster.ts";
import type { MessageId } from "../../history/event.ts";
import type { GroupAudit } from "../observed-groups.ts";
import { findGroupDifference } from "./group-changes.ts";
import { EVERYTHING, idOf } from "./job-state.ts";

/** What the models say about the costs, pauses and group limits in one backup. */
export class RestoredGroups {
  readonly #costs = new Map<MessageId, number>();
  readonly #attributes = new Map<number, JobAttributes>();

  /** `indexes` has the log index of each group's snapshot. */
  constructor(audits: ReadonlyMap<GroupId, GroupAudit>, indexes: ReadonlyMap<GroupId, number>) {
    for (const [group, { auditor }] of audits) {
      for (const { id, job, arrivedAt, departures } of auditor.rules.messages) {
        // A follow-up message has its options only once it has reached its target.
        if (arrivedAt <= (indexes.get(group) ?? 0) && departures[0]?.purpose !== "follow-up")
          this.#costs.set(id, job?.cost ?? 1);
      }
    }
    const { jobSettings } = must(audits.get(GROUP), "the model of group 0").auditor;
    for (const { queueId: id, index, jobs } of jobSettings)
      if (index <= (indexes.get(GROUP) ?? 0)) this.#attributes.set(id, jobs);
  }

  /** Compares the leaders of the restored cluster with the models. The first one is that of group 0. */
  findDifference(machines: readonly QueueMachine[]): string | undefined {
    const [metadata] = machines;
    for (const [id, jobs] of this.#attributes) {
      const stored = metadata?.attributes(queueId(id));
      const what = stored && findGroupDifference(stored.jobs, jobs);
      if (what !== undefined) return `the restored queue ${id} ${what}`;
    }
    for (const machine of machines) {
      for (const view of machine
        .queueIds()
        .flatMap((id) => machine.peek(id, EVERYTHING)?.messages ?? [])) {
        const [has, wanted] = [view.job?.cost ?? 1, this.#costs.get(idOf(view))];
        if (wanted !== undefined && has !== wanted)
          return `the restored message ${idOf(view)} has a cost of ${has} instead of ${wanted}`;
      }
    }
    return undefined;
  }
}
