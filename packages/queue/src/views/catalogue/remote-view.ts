/** The read-only view of group 0's remote queues, for the reconciler and the API layer. */
import type { GroupId } from "@kqueuey/base";
import type { RemoteQueue } from "../../format/catalogue/remote-queue.ts";
import type { SyncQueueCommand } from "../../format/catalogue/sync-commands.ts";
import type { QueueId } from "../../format/ids.ts";
import type { Partition } from "../../format/partitions/partition.ts";
import { isTopicName } from "../../format/queues/topic-names.ts";
import type { Catalogue, CatalogueEntry } from "../../state/catalogue/catalogue.ts";
import { numberOffset } from "../../state/catalogue/numbering.ts";

/** The queues whose messages are in data groups. */
export class RemoteQueuesView {
  readonly #catalogue: Catalogue;

  constructor(catalogue: Catalogue) {
    this.#catalogue = catalogue;
  }

  /** The number of queues in each data group that has any. */
  get counts(): ReadonlyMap<GroupId, number> {
    return this.#catalogue.remotes.counts;
  }

  /** Returns the number of queues, partitions and topics in a data group. */
  loadOf(group: GroupId): number {
    return this.#catalogue.remotes.loadOf(group);
  }

  /** For each data group that has not confirmed every change, the queues concerned. */
  get unconfirmed(): ReadonlyMap<GroupId, ReadonlySet<QueueId>> {
    return this.#catalogue.remotes.unconfirmed;
  }

  /** The wall-clock time at which each paused queue was paused. */
  get paused(): ReadonlyMap<QueueId, number> {
    return this.#catalogue.remotes.paused;
  }

  /** For each dead-letter queue, the remote queues whose policy names it. */
  get deadLetterSources(): ReadonlyMap<QueueId, ReadonlySet<QueueId>> {
    return this.#catalogue.remotes.deadLetterSources;
  }

  /** Whether a queue of any group is deleted or being deleted. */
  isDeleted(queueId: QueueId): boolean {
    return this.#catalogue.isDeleted(queueId);
  }

  /** Returns undefined for a queue that is in group 0, is not created yet, or is completely deleted. */
  get(queueId: QueueId): RemoteQueue | undefined {
    return this.#catalogue.byId(queueId)?.remote;
  }

  /** The sealed partitions, including those that are finished. */
  get draining(): ReadonlyMap<QueueId, Partition> {
    return this.#catalogue.remotes.draining;
  }

  /** The number of active queues that have partitions. It reads all partitions. */
  get partitionedCount(): number {
    const { parents, topics } = this.#catalogue.remotes;
    const queues = [...new Set(parents.values())].filter((id) => !topics.has(id));
    return queues.filter((id) => this.#catalogue.byId(id)?.state === "active").length;
  }

  /** Returns the id of the queue that a partition belongs to, or undefined if `queueId` is not a partition. */
  parentOf(queueId: QueueId): QueueId | undefined {
    return this.#catalogue.remotes.parents.get(queueId);
  }

  /**
   * Returns the queues and partitions of a data group, in any state. A partition has the name and the state of its
   * queue. It reads the whole catalogue.
   */
  entriesOf(group: GroupId): readonly Pick<CatalogueEntry, "name" | "queueId" | "state">[] {
    return this.#catalogue.units().flatMap((record) => {
      const { name, state, partitions = [record] } = record;
      const own = partitions.filter((each) => each.group === group);
      return own.map(({ queueId }) => ({ name, state, queueId }));
    });
  }

  /** Returns the ids of the active queues whose first partition, which had the queue's own id, no longer exists. */
  idsWithoutPartition(): readonly QueueId[] {
    const { parents } = this.#catalogue.remotes;
    return [...new Set(parents.values())]
      .filter((id) => !parents.has(id) && this.#catalogue.byId(id)?.state === "active")
      .sort((one, other) => one - other);
  }

  /** Whether a partition cannot finish yet, because its group has not confirmed the creation of an older queue. */
  awaitsOlderCreation(queueId: QueueId): boolean {
    const group = this.#catalogue.partition(queueId)?.partition.group;
    return group !== undefined && this.#catalogue.lowestReservedId(group) <= queueId;
  }

  /** Returns the command that brings the group of a queue or partition to the current version. */
  syncCommand(queueId: QueueId): SyncQueueCommand | undefined {
    const { record, partition } = this.#catalogue.holder(queueId) ?? {};
    if (record?.remote === undefined) return undefined;
    const { name, placement, state, remote } = record;
    const createdBelow = this.#catalogue.lowestReservedId((partition ?? record).group);
    const sync = { queueId, version: remote.version, createdBelow };
    if (state === "deleting") return { queue: undefined, ...sync };
    const ofTopic = isTopicName(name) ? this.#subscriptionIds(record.queueId) : undefined;
    const queue = { name, placement, definition: remote.definition, ...ofTopic };
    if (partition === undefined) return { queue, ...sync };
    const { stage, firstNumber } = partition;
    if (stage === "finished") return { queue: undefined, isRetirement: true, ...sync };
    const role = { parent: record.queueId, firstNumber, numberOffset: numberOffset(partition) };
    const isSealed = stage !== "creating" && stage !== "open";
    const keepsGroups = isSealed && partition.isByGroup === true;
    return {
      queue: { partition: { role, isSealed, ...(keepsGroups && { keepsGroups }) }, ...queue },
      ...sync,
    };
  }

  #subscriptionIds(topic: QueueId): Record<"subscriptions" | "draining", readonly number[]> {
    const all = this.#catalogue.subscriptions.ofTopic(topic);
    const draining = all.filter(({ isDraining }) => isDraining);
    return { subscriptions: all.map(({ id }) => id), draining: draining.map(({ id }) => id) };
  }
}
