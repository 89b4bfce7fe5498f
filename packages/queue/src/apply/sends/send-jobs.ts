/** Applies sends of messages with job options. */

import type { RejectionReason } from "../../format/commands/outcome.ts";
import { markReplacement } from "../../format/dedup/replacements.ts";
import { isKeyHash } from "../../format/dedup/request-hash.ts";
import { sequence } from "../../format/ids.ts";
import { readSendMessages } from "../../format/routing/send-messages.ts";
import { type Core, STEP } from "../../state/core.ts";
import type { QueueState } from "../../state/queue.ts";
import { type Call, queueOf, reject, rejectAsFull } from "../call.ts";
import { recordImportedKey } from "../dedup/imported-keys.ts";
import { whySlotRefuses } from "../messages/slot-precedence.ts";
import { MOVED_SEQUENCE, restartRetryWindow, turnsMessageAway } from "../partitions/sealed.ts";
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
  const sequences = new Float64Array(messages.length);
  let replacements: Uint8Array | undefined;
  for (const [i, message] of messages.entries()) {
    const isMoved = isSelective && turnsMessageAway(core, queue, message.options);
    const slot = isMoved || !core.rules.reportsReplacements ? undefined : message.options.slot;
    if (slot !== undefined && waitingInSlot(queue, slot) !== undefined)
      replacements = markReplacement(replacements, i, messages.length);
    sequences[i] = isMoved
      ? MOVED_SEQUENCE
      : storeMessage(core, queue, message, messages.length - i);
  }
  const hasDuplicates = isFifo && queue.nextSequence - first < messages.length;
  const originals = (hasDuplicates ? messages : []).flatMap(({ options }, position) => {
    const id = findOriginalId(core, queue, options);
    return id === undefined ? [] : { position, ...id };
  });
  const duplicates = hasDuplicates ? { newFrom: sequence(first), originals } : undefined;
  completeSend(call, queue, sequences, duplicates ?? { replacements });
  recordImportedKey(core, call, queue, messages[0]?.options.imported?.lookupKey);
}

function whyRefused(
  queue: QueueState,
  messages: readonly NewMessage[],
): RejectionReason | undefined {
  if (exceedsHardLimits(queue, messages)) return "limit-reached";
  const options = messages[0]?.options;
  const order = options?.imported?.order;
  return order && whySlotRefuses(queue, options?.slot ?? "", order);
}
