/**
 * The rules of a sealed partition. It stores a message only if it still has state for the message's routing key (see
 * key-routes.ts), and turns every other message away to a newer generation. Only a message with that routing key can
 * create such state. A key that has left can therefore never return, so each refusal stays true: any replica that has
 * applied the seal may give it, and a retry is never stored in an older generation than its first attempt.
 */

import { ID_END } from "../../format/ids.ts";
import type { Key } from "../../format/keys.ts";
import { KEY_WORDS, keyText, readKey } from "../../format/keys.ts";
import type { RoutingKeys } from "../../format/routing/key-routes.ts";
import type { Core } from "../../state/core.ts";
import { KEY_WINDOW_MS } from "../../state/dedup/dedup-key-archive.ts";
import type { Located } from "../../state/message-location.ts";
import type { QueueState } from "../../state/queue.ts";
import { supersedeSlotResult } from "../results/results.ts";

/** Takes the place of the sequence number of a message that was turned away. No message ever has it. */
export const MOVED_SEQUENCE: number = ID_END - 1;

/** How long a sealed partition must go on recognising repeated sends, in ms. */
export interface DrainWindows {
  /** For request ids and FIFO deduplication ids. */
  readonly retryMs: number;
  /** For the deduplication keys of a standard queue. */
  readonly keyMs: number;
}

const key: Key = new Uint32Array(KEY_WORDS);

/** Whether the queue turns away a new message that has this group key and no slot. */
export function turnsAway(queue: QueueState, groupKey: Key): boolean {
  if (queue.sealedAtMs === undefined) return false;
  if (queue.keepsGroups) {
    if (queue.jobs?.buckets.get(keyText(groupKey)) !== undefined) return false;
    if ((queue.fair?.tenants.find(groupKey) ?? 0) > 0) return false;
  }
  return (queue.fifo?.groups.find(groupKey) ?? 0) === 0;
}

/** Whether a queue of either type turns away a new message with these options. */
export function turnsMessageAway(
  core: Core,
  queue: QueueState,
  { groupKey, slot }: RoutingKeys,
): boolean {
  if (queue.sealedAtMs === undefined) return false;
  if (queue.fifo === undefined && !(queue.keepsGroups && groupKey !== undefined))
    return slot === undefined || !core.rules.sealKeepsSlots || !keepsSlot(queue, slot);
  if (groupKey === undefined) key.fill(0);
  else readKey(groupKey, 0, key);
  return turnsAway(queue, key);
}

/** A message that is kept for its group does not count, because it could bring back a slot that has left. */
function keepsSlot(queue: QueueState, slot: string): boolean {
  return (queue.jobs?.slots.get(slot) ?? []).some((sequence) => {
    const page = queue.find(sequence);
    return !queue.keepsGroups || page?.group(sequence - page.firstSequence) === 0;
  });
}

/**
 * Whether a new message without a deduplication key may be stored in the partition of an existing one, unless that
 * partition is sealed. It may if it has no routing key, or only those of the existing message, which every older
 * generation has therefore turned away. An older generation may know the deduplication id of any FIFO message.
 */
export function sharesRoute({ page, position }: Located, { groupKey, slot }: RoutingKeys): boolean {
  const { fifo, fair } = page.queue;
  if (fifo !== undefined) return false;
  if (slot !== undefined && slot !== page.job(position)?.slot) return false;
  const group = page.group(position);
  // A slot without a group has another route than the same slot in a group, if a generation is divided by group.
  if (groupKey === undefined) return slot === undefined || group === 0;
  readKey(groupKey, 0, key);
  return group > 0 && fair?.tenants.find(key) === group;
}

/** Whether a sealed partition reports a result for a slot, which a message that it turns away would make outdated. */
export function reportsSlotResult(
  core: Core,
  queue: QueueState,
  slot: string | undefined,
): boolean {
  const hasResult = slot !== undefined && queue.jobs?.slotResults.has(slot) === true;
  return hasResult && core.rules.sealSupersedesSlotResults;
}

/**
 * Must be called when a sealed partition turns a message away. It learns nothing more of the slot's jobs, so from now
 * on only a newer generation may report the result of that slot.
 */
export function passSlotOn(core: Core, queue: QueueState, slot: string | undefined): void {
  if (slot === undefined || queue.jobs === undefined) return;
  if (!reportsSlotResult(core, queue, slot)) return;
  core.touch(queue);
  supersedeSlotResult(queue.jobs, slot);
}

/** A partition that was sealed below level 11 does not know which of its slots have moved on, so it passes all on. */
export function passAllSlotsOn(core: Core): void {
  const sealed = [...core.queues.values()].filter(({ sealedAtMs }) => sealedAtMs !== undefined);
  for (const queue of sealed.sort((a, b) => a.id - b.id)) {
    const results = [...(queue.jobs?.slotResults.values() ?? [])];
    for (const slot of results.flatMap(({ slot }) => slot ?? []).sort())
      passSlotOn(core, queue, slot);
  }
}

/** Whether a sealed partition may keep a routing key, apart from the FIFO message groups that have messages. */
export function keepsAnyKey(core: Core, { keepsGroups, fair, jobs }: QueueState): boolean {
  if (keepsGroups && (fair?.tenants.count ?? 0) + (jobs?.buckets.size ?? 0) > 0) return true;
  return core.rules.sealKeepsSlots && (jobs?.slots.size ?? 0) > 0;
}

/** Keeps a sealed partition for as long as the current command can be retried. The caller must have touched it. */
export function restartRetryWindow(core: Core, queue: QueueState): void {
  if (queue.sealedAtMs !== undefined && core.rules.sealOutlastsRetries) queue.sealedAtMs = core.now;
}

/** Keeps a partition, if it is or will be sealed, for as long as the batch that it has stored can be repeated. */
export function keepForBatchKey(core: Core, queue: QueueState | undefined): void {
  if (queue === undefined || !core.rules.sealOutlastsRetries) return;
  core.touch(queue);
  // A FIFO partition stays for only five minutes after this time, so the time is set a day ahead.
  queue.keyedAtMs = core.now + (queue.fifo === undefined ? 0 : KEY_WINDOW_MS);
}

/** Returns how far a sealed partition has drained at the cluster time `nowMs`. A stage that it has reached stays valid. */
export function drainStageOf(
  core: Core,
  queue: QueueState,
  { nowMs, retryMs, keyMs }: DrainWindows & { readonly nowMs: number },
): "sealed" | "quiet" | "finished" {
  const { sealedAtMs, keyedAtMs = Number.NEGATIVE_INFINITY, partition } = queue;
  if (sealedAtMs === undefined || keepsAnyKey(core, queue)) return "sealed";
  if (
    queue.nextSequence === partition?.firstNumber &&
    queue.keyedAtMs === undefined &&
    !queue.jobs?.schedules.size
  )
    return "finished";
  const isFifo = queue.fifo !== undefined;
  if (nowMs < sealedAtMs + retryMs) return "sealed";
  const records =
    (queue.history?.chunks.length ?? 0) +
    (queue.jobs?.results.size ?? 0) +
    (queue.jobs?.schedules.size ?? 0);
  const isBusy = queue.stored + records > 0 || core.moves.of(queue.id)?.running !== undefined;
  const knowsKeys = nowMs < keyedAtMs + (isFifo ? retryMs : keyMs);
  if (!isBusy && !knowsKeys) return "finished";
  // No FIFO send visits a quiet partition, so it must have neither a message group nor a deduplication id.
  const needsFifoSends = queue.stored > 0 || knowsKeys || !core.rules.exemptsQuietGenerations;
  return isFifo && needsFifoSends ? "sealed" : "quiet";
}
