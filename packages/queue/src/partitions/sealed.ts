/**
 * The rules of a sealed partition. It stores a message only if it still holds others of the same FIFO message group,
 * and turns every other message away to a newer generation. A message group that has left can therefore never return,
 * so each of its answers stays true: any replica that has applied the seal may give them.
 */
import type { Core } from "../core.ts";
import type { Key } from "../dedup/key-index.ts";
import { ID_END } from "../ids.ts";
import { PARTITIONS_LEVEL } from "../limits.ts";
import type { QueueState } from "../queue.ts";

/** Takes the place of the sequence number of a FIFO message that was turned away. No message ever has it. */
export const MOVED_SEQUENCE: number = ID_END - 1;

/** How long a sealed partition must go on recognising repeated sends, in ms. */
export interface DrainWindows {
  /** For request ids and FIFO deduplication ids. */
  readonly retryMs: number;
  /** For the deduplication keys of a standard queue. */
  readonly keyMs: number;
}

/** Whether the queue turns away a new message with this group key. */
export function turnsAway(queue: QueueState, groupKey: Key): boolean {
  if (queue.sealedAtMs === undefined) return false;
  return (queue.fifo?.groups.find(groupKey) ?? 0) === 0;
}

/** Raises the feature level. The level never decreases. */
export function raiseLevel(core: Core, level: number): void {
  if (level <= core.level) return;
  const beginsTracking = core.level < PARTITIONS_LEVEL && level >= PARTITIONS_LEVEL;
  core.level = level;
  if (!beginsTracking) return;
  // Until now nothing has recorded whether a queue's sends had deduplication keys.
  for (const queue of core.queues.values()) {
    if (queue.fifo !== undefined || queue.nextSequence === 1) continue;
    core.touch(queue);
    queue.keyedAtMs = core.now;
  }
}

/** Returns how far a sealed partition has drained at the cluster time `nowMs`. The result never goes back. */
export function drainStageOf(
  core: Core,
  queue: QueueState,
  { nowMs, retryMs, keyMs }: DrainWindows & { readonly nowMs: number },
): "sealed" | "quiet" | "finished" {
  const { sealedAtMs, keyedAtMs = Number.NEGATIVE_INFINITY, partition } = queue;
  if (sealedAtMs === undefined) return "sealed";
  if (queue.nextSequence === partition?.firstNumber && !queue.jobs?.schedules.size)
    return "finished";
  const isFifo = queue.fifo !== undefined;
  if (nowMs < sealedAtMs + retryMs) return "sealed";
  const records = (queue.jobs?.results.size ?? 0) + (queue.jobs?.schedules.size ?? 0);
  const isBusy = queue.stored + records > 0 || core.moves.of(queue.id)?.running !== undefined;
  if (!isBusy && nowMs >= keyedAtMs + (isFifo ? retryMs : keyMs)) return "finished";
  return isFifo ? "sealed" : "quiet";
}
