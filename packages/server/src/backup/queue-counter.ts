/** Counts the queues and messages in a backup, for its summary. */
import type { GroupId } from "@kqueuey/base";
import {
  hasQueueCounts,
  isTopicName,
  type QueueCounts,
  readQueueCounts,
  SETTING_PREFIX,
} from "@kqueuey/queue";
import { type SnapshotChunkLocation, UnitExtractor } from "@kqueuey/storage";
import { nodeCrc32 } from "../host/crc32.ts";

/**
 * Collects per-queue message counts from the snapshot chunks as they stream past. Settings are not counted as queues.
 */
export class QueueCounter {
  readonly queues: QueueCounts[] = [];
  readonly #units = new UnitExtractor(nodeCrc32, hasQueueCounts, ({ key, bytes }) => {
    const counts = readQueueCounts(key, bytes);
    if (counts !== undefined && !counts.name.startsWith(SETTING_PREFIX)) this.queues.push(counts);
  });

  add(group: GroupId, location: SnapshotChunkLocation, bytes: Uint8Array): void {
    this.#units.feed(location, bytes, group);
  }

  /** The partitions of a queue have its name, and count as one queue. Topics do not count, but their copies do. */
  get queueCount(): number {
    return new Set(
      this.queues.flatMap(({ name, isRemnant }) => (isRemnant || isTopicName(name) ? [] : name)),
    ).size;
  }

  get messages(): number {
    return this.queues.reduce((sum, { messages }) => sum + messages, 0);
  }
}
