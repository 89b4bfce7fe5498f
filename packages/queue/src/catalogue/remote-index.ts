/** Indexes of the catalogue's remote queues. They are derived from the records, and avoid scans of all queues. */
import type { GroupId } from "@kqueuey/base";
import type { QueueId } from "../ids.ts";
import type { Partition } from "../partitions/partition.ts";
import type { RemoteQueue } from "./remote-queue.ts";

/** The part of a catalogue record that is indexed. */
interface Indexed {
  readonly queueId: QueueId;
  readonly group: GroupId;
  readonly state: string;
  readonly remote: RemoteQueue | undefined;
  readonly partitions: readonly Partition[] | undefined;
}

/** Counts the queues of each data group, and lists those that need work. Here a partition counts as a queue. */
export class RemoteIndex {
  /** The number of queues in each data group that has any, including those that are being created or deleted. */
  readonly counts: Map<GroupId, number> = new Map();
  /** For each group that lacks any change, the queues concerned. The order differs between replicas. */
  readonly unconfirmed: Map<GroupId, Set<QueueId>> = new Map();
  /** The wall-clock time at which each paused queue was paused. */
  readonly paused: Map<QueueId, number> = new Map();
  /** For each dead-letter queue, the queues whose policy names it. The order differs between replicas. */
  readonly deadLetterSources: Map<QueueId, Set<QueueId>> = new Map();
  /** The queue of each partition. */
  readonly parents: Map<QueueId, QueueId> = new Map();
  /** The partitions whose groups have not confirmed their creation. */
  readonly uncreated: Map<QueueId, Partition> = new Map();
  /** The partitions of active queues from the stage `sealed` on. The order differs between replicas. */
  readonly draining: Map<QueueId, Partition> = new Map();

  /** Indexes a record. Before the record changes, the caller must `remove` it. */
  add(record: Indexed): void {
    const { queueId, group, remote, partitions } = record;
    const pausedAtMs = remote?.definition.pausedAtMs;
    if (pausedAtMs !== undefined) this.paused.set(queueId, pausedAtMs);
    const target = remote?.definition.attributes.deadLetter?.queueId;
    if (target !== undefined && record.state !== "deleting")
      addMember(this.deadLetterSources, target, queueId);
    const version = remote?.version ?? 0;
    if (partitions === undefined)
      this.#addQueue(group, queueId, (remote?.confirmed ?? 0) < version);
    for (const partition of partitions ?? []) {
      const { queueId: id, stage, confirmed } = partition;
      const isDeleting = record.state === "deleting";
      this.#addQueue(
        partition.group,
        id,
        confirmed < version && (isDeleting || stage !== "finished"),
      );
      this.parents.set(id, queueId);
      if (confirmed === 0) this.uncreated.set(id, partition);
      const isDraining = stage === "sealed" || stage === "quiet" || stage === "finished";
      if (isDraining && !isDeleting) this.draining.set(id, partition);
    }
  }

  /** Removes a record from all indexes. */
  remove(record: Indexed): void {
    this.paused.delete(record.queueId);
    const target = record.remote?.definition.attributes.deadLetter?.queueId;
    if (target !== undefined) removeMember(this.deadLetterSources, target, record.queueId);
    for (const { group, queueId } of record.partitions ?? [record]) {
      removeMember(this.unconfirmed, group, queueId);
      const left = (this.counts.get(group) ?? 0) - 1;
      if (left > 0) this.counts.set(group, left);
      else this.counts.delete(group);
      for (const index of [this.parents, this.uncreated, this.draining]) index.delete(queueId);
    }
  }

  #addQueue(group: GroupId, queueId: QueueId, isUnconfirmed: boolean): void {
    if (group !== 0) this.counts.set(group, (this.counts.get(group) ?? 0) + 1);
    if (isUnconfirmed) addMember(this.unconfirmed, group, queueId);
  }
}

function addMember<Key>(sets: Map<Key, Set<QueueId>>, key: Key, queueId: QueueId): void {
  sets.set(key, (sets.get(key) ?? new Set<QueueId>()).add(queueId));
}

function removeMember<Key>(sets: Map<Key, Set<QueueId>>, key: Key, queueId: QueueId): void {
  const queues = sets.get(key);
  if (queues?.delete(queueId) === true && queues.size === 0) sets.delete(key);
}
