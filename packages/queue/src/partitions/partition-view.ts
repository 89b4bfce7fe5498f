/** The read-only view of the partitions that one Raft group holds. */
import type { Core } from "../core.ts";
import { KEY_WORDS, type Key, readKey } from "../dedup/key-index.ts";
import type { QueueId } from "../ids.ts";
import { lookUpDuplicate } from "../operations/send-fifo.ts";
import { splitFifoSend } from "./addressing.ts";
import { type DrainWindows, drainStageOf, turnsAway } from "./sealed.ts";

/** The partitions of one state machine. */
export class PartitionView {
  readonly #core: Core;

  constructor(core: Core) {
    this.#core = core;
  }

  /** Returns the id of the queue that a partition belongs to, or undefined if `queueId` is not a partition here. */
  parentOf(queueId: QueueId): QueueId | undefined {
    return this.#core.queues.get(queueId)?.partition?.parent;
  }

  /** Whether a newer generation has taken the place of this partition. */
  isSealed(queueId: QueueId): boolean {
    return this.#core.queues.get(queueId)?.sealedAtMs !== undefined;
  }

  /** Whether a sealed partition would turn away every message of a valid send, unless it knows the request id. */
  turnsAway(queueId: QueueId, command: Uint8Array, isFifoSend: boolean): boolean {
    const queue = this.#core.queues.get(queueId);
    if (queue?.sealedAtMs === undefined || isFifoSend !== (queue.fifo !== undefined)) return false;
    if (!isFifoSend) return true;
    const group: Key = new Uint32Array(KEY_WORDS);
    const deduplication: Key = new Uint32Array(KEY_WORDS);
    return splitFifoSend(command).every(({ groupKey, deduplicationKey }) => {
      readKey(groupKey, 0, group);
      readKey(deduplicationKey, 0, deduplication);
      const original = lookUpDuplicate(this.#core, queue, { group, deduplication });
      return original === undefined && turnsAway(queue, group);
    });
  }

  /** Returns how far a partition has drained at the cluster time `nowMs`, or undefined if it does not exist. */
  drainStage(
    queueId: QueueId,
    at: DrainWindows & { readonly nowMs: number },
  ): ReturnType<typeof drainStageOf> | undefined {
    const queue = this.#core.queues.get(queueId);
    return queue && drainStageOf(this.#core, queue, at);
  }
}
