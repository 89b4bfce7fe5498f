/** What the checkers that span several Raft groups can observe. */
import type { GroupId, NodeId } from "@kqueuey/base";
import { decodeMembership, type Entry, type Membership } from "@kqueuey/raft";
import type { Auditor } from "../auditor/auditor.ts";
import type { SimCluster } from "../cluster/cluster.ts";
import type { Age } from "../cluster/observer.ts";
import type { MessageId } from "../history/event.ts";
import { IndexRecords } from "../history/index-records.ts";
import type { Checker, Violation } from "./checker.ts";

/** The reference model of one group, and the record of its log. */
export interface GroupAudit {
  readonly auditor: Auditor;
  readonly log: AppliedLog;
}

/** A cluster with data groups. */
export interface ObservedGroups {
  readonly cluster: SimCluster;
  /** Every group that has ever had a replica, including group 0. */
  readonly audits: ReadonlyMap<GroupId, GroupAudit>;
  /** Whether a fault has destroyed data on the node's disk, and the node has not been readmitted yet. */
  hasLostData(id: NodeId): boolean;
}

/** Records when each entry of a group was first applied, in true time, and the latest applied membership. */
export class AppliedLog implements Checker {
  readonly name: string = "applied-log";
  readonly promise: string = "the time of each entry is recorded";
  readonly violations: readonly Violation[] = [];
  membership: Membership | undefined;
  readonly #nowMs: () => number;
  readonly #times = new IndexRecords<number>();

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs;
  }

  aged({ index }: Age): void {
    this.#times.jumpTo(index);
  }

  applied(_node: { readonly id: NodeId }, entry: Entry): void {
    if (entry.index !== this.#times.last + 1) return;
    this.#times.push(this.#nowMs());
    if (entry.kind === "membership") this.membership = decodeMembership(entry.data);
  }

  /** Returns the last index that had been applied before `ms`. */
  indexBefore(ms: number): number {
    return this.#times.findLastIndex((time) => time < ms);
  }

  /** Returns when the entry was first applied, or infinity if it never was. */
  timeOf(index: number): number {
    return this.#times.at(index) ?? Number.POSITIVE_INFINITY;
  }
}

/** Maps the id of each follow-up message that left an outbox and met an occupied unique slot to the occupant's id. */
export function occupantsOfFollowUps(audits: Iterable<GroupAudit>): Map<MessageId, MessageId> {
  const queues = [...audits].flatMap(({ auditor }) => [...auditor.allQueues.values()]);
  const duplicates = queues.flatMap(({ jobs }) => jobs.duplicates);
  return new Map(
    duplicates.flatMap(({ id, occupant }) => (id === undefined ? [] : [[id, occupant.id]])),
  );
}
