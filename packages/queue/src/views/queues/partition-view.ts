/** The read-only view of the partitions that one Raft group holds. */

import { must } from "@kqueuey/base";
import { lookUpDuplicate } from "../../apply/dedup/fifo-deduplication.ts";
import {
  type GroupHold,
  type GroupSelection,
  groupsToHold,
  holdsOf,
} from "../../apply/partitions/group-holds.ts";
import {
  type DrainWindows,
  drainStageOf,
  keepsAnyKey,
  reportsSlotResult,
  turnsAway,
  turnsMessageAway,
} from "../../apply/partitions/sealed.ts";
import type { QueueId } from "../../format/ids.ts";
import type { Key } from "../../format/keys.ts";
import { KEY_WORDS, readKey } from "../../format/keys.ts";
import { splitSend } from "../../format/routing/addressing.ts";
import type { Core } from "../../state/core.ts";
import { encodeFates, observedFates } from "../../state/statistics/fates.ts";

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

  /** Whether a queue or partition exists here and has not been sealed. */
  isOpen(queueId: QueueId): boolean {
    return this.#core.queues.has(queueId) && !this.isSealed(queueId);
  }

  /** Whether a newer generation has taken the place of this partition. */
  isSealed(queueId: QueueId): boolean {
    return this.#core.queues.get(queueId)?.sealedAtMs !== undefined;
  }

  /**
   * Whether a sealed partition would turn away every message of a valid send without changing its state, unless it
   * knows the request id.
   */
  turnsAway(queueId: QueueId, command: Uint8Array, isFifoSend: boolean): boolean {
    const queue = this.#core.queues.get(queueId);
    if (queue?.sealedAtMs === undefined || isFifoSend !== (queue.fifo !== undefined)) return false;
    if (!isFifoSend) {
      const parts = queue.jobs?.slotResults.size ? splitSend(command) : [];
      if (parts.some(({ options }) => reportsSlotResult(this.#core, queue, options.slot)))
        return false;
      if (!keepsAnyKey(this.#core, queue)) return true;
      return splitSend(command).every(({ options }) =>
        turnsMessageAway(this.#core, queue, options),
      );
    }
    const group: Key = new Uint32Array(KEY_WORDS);
    const deduplication: Key = new Uint32Array(KEY_WORDS);
    return splitSend(command).every(({ options }) => {
      readKey(must(options.groupKey, "the group key of a FIFO message"), 0, group);
      readKey(must(options.deduplicationKey, "a deduplication key"), 0, deduplication);
      const original = lookUpDuplicate(this.#core, queue, { group, deduplication });
      return original === undefined && turnsAway(queue, group);
    });
  }

  /** Returns the message groups of a standard queue that a valid `releaseJobs` would hold if it were applied now. */
  groupsToHold(queueId: QueueId, command: Uint8Array): GroupSelection {
    const queue = this.#core.queues.get(queueId);
    return queue === undefined ? [] : groupsToHold(queue, command);
  }

  /** Returns the holds that other partitions need. A FIFO queue has none, because each group is in one partition. */
  sharedHolds(queueId: QueueId, groups: GroupSelection): readonly GroupHold[] {
    const queue = this.#core.queues.get(queueId);
    return queue === undefined || queue.fifo !== undefined
      ? []
      : holdsOf(this.#core, queue, groups);
  }

  /** Returns what this replica knows about the messages that have left a partition, for `archiveFates`. */
  fates(queueId: QueueId): string {
    const queue = this.#core.queues.get(queueId);
    return queue === undefined ? "" : encodeFates(observedFates(queue));
  }

  /** Whether a partition may store new messages even while it is empty. */
  isAccepting(queueId: QueueId): boolean {
    const queue = this.#core.queues.get(queueId);
    if (queue === undefined) return false;
    return queue.sealedAtMs === undefined || keepsAnyKey(this.#core, queue);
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
