/** Indexes of the catalogue's remote queues. They are derived from the records, and avoid scans of all queues. */
import type { GroupId } from "@kqueuey/base";
import type { RemoteQueue } from "../../format/catalogue/remote-queue.ts";
import type { QueueId } from "../../format/ids.ts";
import type { Partition } from "../../format/partitions/partition.ts";
import { isDeletedTopicName, isTopicName } from "../../format/queues/topic-names.ts";

/** The part of a catalogue record that is indexed. */
interface Indexed {
  readonly name: string;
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
  /** The same for topics, which `counts` leaves out. */
  readonly topicCounts: Map<GroupId, number> = new Map();
  /** The topics in any state. The order differs between replicas. */
  readonly topics: Set<QueueId> = new Set();
  /** The topics that have given up their names. */
  readonly deletedTopics: Set<QueueId> = new Set();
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
    this.#count(record, 1);
    if (isTopicName(record.name)) this.topics.add(queueId);
    if (isDeletedTopicName(record.name)) this.deletedTopics.add(queueId);
    const pausedAtMs = remote?.definition.pausedAtMs;
    if (pausedAtMs !== undefined) this.paused.set(queueId, pausedAtMs);
    const target = remote?.definition.attributes.deadLetter?.queueId;
    if (target !== undefined && record.state !== "deleting")
      addMember(this.deadLetterSources, target, queueId);
    const version = remote?.version ?? 0;
    if (partitions === undefined && (remote?.confirmed ?? 0) < version)
      addMember(this.unconfirmed, group, queueId);
    this.#addPartitions(record, version);
  }

  #addPartitions({ queueId, state, partitions = [] }: Indexed, version: number): void {
    for (const partition of partitions) {
      const { queueId: id, stage, confirmed } = partition;
      const isDeleting = state === "deleting";
      if (confirmed < version && (isDeleting || stage !== "finished"))
        addMember(this.unconfirmed, partition.group, id);
      this.parents.set(id, queueId);
      if (confirmed === 0) this.uncreated.set(id, partition);
      const isDraining = stage === "sealed" || stage === "quiet" || stage === "finished";
      if (isDraining && !isDeleting) this.draining.set(id, partition);
    }
  }

  /** Removes a record from all indexes. */
  remove(record: Indexed): void {
    this.#count(record, -1);
    for (const index of [this.paused, this.topics, this.deletedTopics])
      index.delete(record.queueId);
    const target = record.remote?.definition.attributes.deadLetter?.queueId;
    if (target !== undefined) removeMember(this.deadLetterSources, target, record.queueId);
    for (const { group, queueId } of record.partitions ?? [record]) {
      removeMember(this.unconfirmed, group, queueId);
      for (const index of [this.parents, this.uncreated, this.draining]) index.delete(queueId);
    }
  }

  /** Returns the number of queues and topics in a group, by which new ones are placed. */
  loadOf(group: GroupId): number {
    return (this.counts.get(group) ?? 0) + (this.topicCounts.get(group) ?? 0);
  }

  #count(record: Indexed, change: 1 | -1): void {
    const counts = isTopicName(record.name) ? this.topicCounts : this.counts;
    for (const { group } of record.partitions ?? [record]) {
      const count = (counts.get(group) ?? 0) + change;
      if (count > 0 && group !== 0) counts.set(group, count);
      else counts.delete(group);
    }
  }
}

function addMember<Key>(sets: Map<Key, Set<QueueId>>, key: Key, queueId: QueueId): void {
  sets.set(key, (sets.get(key) ?? new Set<QueueId>()).add(queueId));
}

function removeMember<Key>(sets: Map<Key, Set<QueueId>>, key: Key, queueId: QueueId): void {
  const queues = sets.get(key);
  if (queues?.delete(queueId) === true && queues.size === 0) sets.delete(key);
}
