/** Indexes of the catalogue's remote queues. They are derived from the records, and avoid scans of all queues. */
import type { GroupId } from "@kqueuey/base";
import type { QueueId } from "../ids.ts";
import type { RemoteQueue } from "./remote-queue.ts";

/** The part of a catalogue record that is indexed. */
interface Indexed {
  readonly queueId: QueueId;
  readonly group: GroupId;
  readonly remote: RemoteQueue | undefined;
}

/** Counts the queues of each data group, and lists those that are unconfirmed or paused. */
export class RemoteIndex {
  /** The number of queues in each data group that has any, including those that are being created or deleted. */
  readonly counts: Map<GroupId, number> = new Map();
  /** For each data group that lacks any change, the queues concerned. The order differs between replicas. */
  readonly unconfirmed: Map<GroupId, Set<QueueId>> = new Map();
  /** The wall-clock time at which each paused queue was paused. */
  readonly paused: Map<QueueId, number> = new Map();

  /** Indexes a new record. */
  add(record: Indexed): void {
    if (record.group === 0) return;
    this.counts.set(record.group, (this.counts.get(record.group) ?? 0) + 1);
    this.update(record);
  }

  /** Indexes a record again after its remote queue has changed. */
  update({ queueId, group, remote }: Indexed): void {
    const pausedAtMs = remote?.definition.pausedAtMs;
    if (pausedAtMs === undefined) this.paused.delete(queueId);
    else this.paused.set(queueId, pausedAtMs);
    const queues = this.unconfirmed.get(group) ?? new Set<QueueId>();
    if (remote !== undefined && remote.confirmed < remote.version) queues.add(queueId);
    else queues.delete(queueId);
    if (queues.size === 0) this.unconfirmed.delete(group);
    else this.unconfirmed.set(group, queues);
  }

  /** Removes a record from all indexes. */
  remove({ queueId, group }: Indexed): void {
    if (group === 0) return;
    this.update({ queueId, group, remote: undefined });
    const left = (this.counts.get(group) ?? 0) - 1;
    if (left > 0) this.counts.set(group, left);
    else this.counts.delete(group);
  }
}
