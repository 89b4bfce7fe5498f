/** Applies sends of messages with job options. */

import type { Original, RejectionReason, SentOutcome } from "../../format/commands/outcome.ts";
import { markReplacement } from "../../format/dedup/replacements.ts";
import { isKeyHash } from "../../format/dedup/request-hash.ts";
import { sequence } from "../../format/ids.ts";
import { readSendMessages } from "../../format/routing/send-messages.ts";
import { type Core, STEP } from "../../state/core.ts";
import type { QueueState } from "../../state/queue.ts";
import { type Call, queueOf, reject, rejectAsFull } from "../call.ts";
import { recordImportedKey } from "../dedup/imported-keys.ts";
import { markKeyedParent } from "../fan-in/parents.ts";
import { newestInSlot, violatesUniqueness, whySlotRefuses } from "../messages/slot-precedence.ts";
import { joinOccupant } from "../messages/unique-slots.ts";
import {
  MOVED_SEQUENCE,
  passSlotOn,
  restartRetryWindow,
  turnsMessageAway,
} from "../partitions/sealed.ts";
import { completeSend } from "./send-fifo.ts";
import {
  exceedsHardLimits,
  exceedsLength,
  findOriginalId,
  type NewMessage,
  storeMessage,
  waitingInSlot,
} from "./store-message.ts";

/** Applies `sendJobs` or `sendFifoJobs`, or any standard send to a sealed partition. */
export function applySendJobs(core: Core, call: Call): void {
  const queue = queueOf(core, call);
  if (queue === undefined) return;
  const isFifo = call.kind === "sendFifoJobs";
  if (isFifo !== (queue.fifo !== undefined)) {
    reject(core, call, "wrong-kind");
    return;
  }
  const messages = readSendMessages(call.kind, call.data, call.reader());
  // A FIFO partition looks for a duplicate first, so `storeMessage` decides which of its messages move on.
  const isSelective = !isFifo && queue.sealedAtMs !== undefined;
  // The tag precedes the hash.
  const isKeyed = call.requestId !== undefined && isKeyHash(call.requestId, 1);
  // A newer generation may know a deduplication key that the sender has not claimed (see key-claim.ts).
  const isUnclaimed = isKeyed && messages[0]?.options.deduplicationKey === undefined;
  if (
    isSelective &&
    (isUnclaimed || messages.every(({ options }) => turnsMessageAway(core, queue, options)))
  ) {
    if (!isUnclaimed) for (const { options } of messages) passSlotOn(core, queue, options.slot);
    reject(core, call, "moved");
    return;
  }
  const refusal = whyRefused(queue, messages);
  if (refusal !== undefined) {
    reject(core, call, refusal);
    return;
  }
  if (exceedsLength(core, queue, messages)) {
    rejectAsFull(core, call, queue, messages.length);
    return;
  }
  core.touch(queue);
  if (isSelective) restartRetryWindow(core, queue);
  if (isKeyed) queue.keyedAtMs = core.now;
  const first = queue.nextSequence;
  core.chain.mix(STEP.send);
  core.chain.number(queue.id);
  const { sequences, ...inSlots } = storeAll(core, queue, messages, isSelective);
  if (isKeyed && messages[0] !== undefined)
    markKeyedParent(core, queue, first, messages[0].options);
  const hasDuplicates = isFifo && queue.nextSequence - first < messages.length;
  const originals = (hasDuplicates ? messages : []).flatMap(({ options }, position) => {
    const id = findOriginalId(core, queue, options);
    return id === undefined ? [] : { position, ...id };
  });
  const duplicates = hasDuplicates ? { newFrom: sequence(first), originals } : undefined;
  completeSend(call, queue, sequences, duplicates ?? inSlots);
  recordImportedKey(core, call, queue, messages[0]?.options.imported?.lookupKey);
}

function storeAll(
  core: Core,
  queue: QueueState,
  messages: readonly NewMessage[],
  isSelective: boolean,
): Pick<SentOutcome, "replacements" | "occupants"> & { readonly sequences: Float64Array } {
  const sequences = new Float64Array(messages.length).fill(MOVED_SEQUENCE);
  let replacements: Uint8Array | undefined;
  let occupants: Original[] | undefined;
  for (const [position, message] of messages.entries()) {
    const { options } = message;
    if (isSelective && turnsMessageAway(core, queue, options)) {
      passSlotOn(core, queue, options.slot);
      continue;
    }
    const occupant = joinOccupant(core, queue, options);
    if (occupant !== undefined) {
      occupants ??= [];
      occupants.push({ position, ...occupant });
      // Callers take every number in an outcome for one that this queue has used.
      sequences[position] =
        occupant.queueId === queue.id ? occupant.sequence : queue.nextSequence - 1;
      continue;
    }
    const slot = options.isUnique || !core.rules.reportsReplacements ? undefined : options.slot;
    if (slot !== undefined && waitingInSlot(queue, slot) !== undefined)
      replacements = markReplacement(replacements, position, messages.length);
    sequences[position] = storeMessage(core, queue, message, messages.length - position);
  }
  return { sequences, replacements, occupants };
}

function whyRefused(
  queue: QueueState,
  messages: readonly NewMessage[],
): RejectionReason | undefined {
  if (exceedsHardLimits(queue, messages)) return "limit-reached";
  // A message in flight occupies its slot too, because a successor would take the place of its retry.
  for (const { options } of messages)
    if (options.needsFreeSlot === true && newestInSlot(queue, options.slot ?? "") !== undefined)
      return "slot-conflict";
  const options = messages[0]?.options;
  const order = options?.imported?.order;
  if (order !== undefined && violatesUniqueness(queue, options)) return "slot-conflict";
  return order && whySlotRefuses(queue, options?.slot ?? "", order);
}
