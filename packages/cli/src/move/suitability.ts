/** Decides whether a target can hold the messages of a source with their order, their times and their options. */
import { RELAXED_LIMITS, STRICT_LIMITS } from "@kqueuey/contract";
import { delayOf, type MovedMessage, sizeOf, timeToLiveOf } from "./message.ts";
import type { Source, Target } from "./sides.ts";

const LOSES_ORDER = "a standard queue would not keep its order: use a FIFO queue as the target";

/** Returns why nothing can be moved between two sides, or undefined. */
export function whyIncompatible(source: Source, target: Target): string | undefined {
  const [from, to] = [source.traits, target.traits];
  if (isSame(source, target)) return "the source and the target are the same";
  if (to?.isFifo === true && to.delayMs > 0)
    return "the target is a FIFO queue with a delay, which would postpone every message: remove the delay during the move";
  if (from === undefined || to === undefined) return undefined;
  if (from.isFifo && !to.isFifo) return `the source is a FIFO queue, and ${LOSES_ORDER}`;
  if (source.scan !== undefined) return undefined;
  if (to.isFifo && !from.isFifo)
    return "the source may have messages without the group that a FIFO queue needs: use a standard queue as the target";
  return from.messageBytesMax > to.messageBytesMax
    ? `the source may have messages of ${from.messageBytesMax} bytes: raise the target's maximum message size of ${to.messageBytesMax}`
    : undefined;
}

/** Whether the target can hold any message that the source can have now, so that they need no check in advance. */
export async function holdsEverything(source: Source, target: Target): Promise<boolean> {
  const [from, to] = [source.traits, target.traits];
  if (from === undefined || target.whyUnfit !== undefined) return false;
  if (to === undefined) return true;
  // The source's own maximum may have been higher when its messages were sent.
  if (to.messageBytesMax < RELAXED_LIMITS.maximumMessageBytes.max || from.isFifo !== to.isFifo)
    return false;
  return !to.isFifo || (await source.remainder()).hasDelays === false;
}

/** Returns a sentence about the first message that the target cannot hold, or undefined. */
export function findUnfit(messages: readonly MovedMessage[], target: Target): string | undefined {
  const nowMs = Date.now();
  for (const message of messages) {
    if (timeToLiveOf(message, nowMs) === 0) continue;
    const reason = whyUnfit(message, target, nowMs) ?? target.whyUnfit?.(message, nowMs);
    if (reason !== undefined) return `${message.label} ${reason}`;
  }
  return undefined;
}

function isSame(source: Source, { identity }: Target): boolean {
  const withoutAccount = identity.replace(/\/[^/]+(?=\/[^/]+$)/, "");
  return identity === source.identity || source.urls?.includes(withoutAccount) === true;
}

function whyUnfit(message: MovedMessage, { traits }: Target, nowMs: number): string | undefined {
  if (traits === undefined) return undefined;
  const { content } = message;
  const bytes = sizeOf(content);
  if (bytes > traits.messageBytesMax)
    return `has ${bytes} bytes, and the target's maximum is ${traits.messageBytesMax}`;
  if (!traits.isFifo)
    return message.isFifo ? `comes from a FIFO queue, and ${LOSES_ORDER}` : undefined;
  if (content.groupId === undefined) return "has no message group, which a FIFO queue needs";
  if (content.priority !== undefined) return "has a priority, which a FIFO queue does not support";
  if (content.slot !== undefined) return "has a slot, which a FIFO queue does not support";
  if (message.hasRelativeDelay === true) return "has a delay, which a FIFO queue does not support";
  // A message with a shorter delay waits in the source until it is due.
  return delayOf(message, nowMs) > STRICT_LIMITS.delayMs.max
    ? "is due in more than 15 minutes, and a FIFO queue cannot delay a single message"
    : undefined;
}
