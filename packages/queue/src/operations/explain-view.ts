/** Why a message isn't given to anybody now. Found by its id alone, in a bounded number of steps. */
import { sequenceOfId } from "../commands/message-id-inverse.ts";
import type { Core } from "../core.ts";
import type { QueueId, Sequence } from "../ids.ts";
import { FIFO_IN_FLIGHT_MAX } from "../limits.ts";
import { noisyTenants } from "../order/fair.ts";
import { PLACE } from "../pages/page.ts";
import { NO_REFERENCE, slotOf } from "../pages/page-pool.ts";
import type { QueuePage, QueueState } from "../queue.ts";
import { isReady, type MessageView, viewMessage } from "./peek-view.ts";

/** Messages that are looked through one by one: a few milliseconds. */
const LOOKED_MAX = 1_000_000;
/** Queues that the moved messages of one queue come from, as far as they are looked for; each block of one counts. */
const ORIGINS_MAX = 500;
/** Sequences that are looked for at a time: nobody knows how many a queue gave that is gone. */
const BLOCK: number = 2 ** 32;
/** Messages of a group, or groups, that are counted before it. */
const AHEAD_MAX = 10_000;

export interface ExplainView {
  /** Undefined: neither in the queue nor in its dead-letter queue. */
  readonly message: MessageView | undefined;
  /** Where it is, when that is the dead-letter queue. */
  readonly deadLetterQueue: QueueId | undefined;
  /** The message of its group that it waits for. */
  readonly blocker: MessageView | undefined;
  /** Of a ready one: how many come first, counted as far as a few milliseconds go where it takes a step each. */
  readonly ahead: number;
  /** Of a ready one in a FIFO queue: those are groups. */
  readonly isAheadInGroups: boolean;
  /** Its message group has so much in flight that others come first. */
  readonly isNoisy: boolean;
  /** As many messages of the FIFO queue are in flight as may be. */
  readonly isFull: boolean;
}

interface Found {
  readonly page: QueuePage;
  readonly slot: number;
}

const NOTHING: ExplainView = {
  message: undefined,
  deadLetterQueue: undefined,
  blocker: undefined,
  ahead: 0,
  isAheadInGroups: false,
  isNoisy: false,
  isFull: false,
};

/** Undefined when there is no such queue. */
export function explain(core: Core, queueId: QueueId, id: Uint8Array): ExplainView | undefined {
  const queue = core.queues.get(queueId);
  if (queue === undefined) return undefined;
  const found = findById(core, queue, id);
  if (found !== undefined) return explainFound(core, found);
  const letters = core.queues.get(queue.attributes.deadLetter?.queueId ?? 0);
  const letter = letters && findById(core, letters, id);
  if (letter === undefined) return NOTHING;
  const message = viewMessage(letter.page, letter.slot);
  return { ...NOTHING, message, deadLetterQueue: letter.page.queue.id };
}

/** A message that was moved keeps the id that it was given first, by another queue or under another sequence. */
function findById(core: Core, queue: QueueState, id: Uint8Array): Found | undefined {
  const { secret } = core;
  if (secret === undefined) return undefined;
  const own = sequenceOfId(secret, id, { queue: queue.id, end: queue.nextSequence });
  const page = own === undefined ? undefined : queue.find(own);
  if (own !== undefined && page !== undefined) {
    const slot = own - page.firstSequence;
    if (page.place(slot) !== PLACE.dead && page.originQueue(slot) === 0) return { page, slot };
  }
  return findMoved(queue, (origin, from) =>
    sequenceOfId(secret, id, { queue: origin, from, end: from + BLOCK }),
  );
}

/** `look` tells the sequence that the message may have had in another queue, from one on. */
function findMoved(
  queue: QueueState,
  look: (origin: QueueId, from: number) => Sequence | undefined,
): Found | undefined {
  const blocks = new Map<number, Map<number, Sequence | undefined>>();
  // The queue itself was one.
  let looks = 1;
  const sequenceNear = (origin: number, near: number): Sequence | undefined => {
    const from = near - (near % BLOCK);
    const known = blocks.get(origin) ?? new Map<number, Sequence | undefined>();
    if (!known.has(from) && looks < ORIGINS_MAX) {
      looks += 1;
      blocks.set(origin, known.set(from, look(origin as QueueId, from)));
    }
    return known.get(from);
  };
  let left = LOOKED_MAX;
  for (let at = 0; left > 0; at++) {
    const page = queue.pages.at(at);
    if (page === undefined) return undefined;
    left -= 1;
    if (page.origin === undefined) continue;
    left -= page.used;
    for (let slot = 0; slot < page.used; slot++) {
      const origin = page.originQueue(slot);
      if (origin === 0 || page.place(slot) === PLACE.dead) continue;
      const sequence = page.originSequence(slot);
      if (sequenceNear(origin, sequence) === sequence) return { page, slot };
    }
  }
  return undefined;
}

function explainFound(core: Core, { page, slot }: Found): ExplainView {
  const { queue } = page;
  const message = viewMessage(page, slot);
  const found = { ...NOTHING, message };
  if (message.state !== "ready") return found;
  if (queue.fifo !== undefined) return explainInGroup(core, found, { page, slot });
  const noisy = new Set(noisyTenants(queue));
  const isNoisy = noisy.has(page.group(slot));
  return { ...found, isNoisy, ahead: countAhead(queue, { page, slot }, noisy) };
}

/**
 * Ready messages that come first: those of quiet groups or none, of these those received before, then those of lower
 * sequences. Where groups make it take a step for each message, as far as that may go.
 */
function countAhead(queue: QueueState, of: Found, noisy: ReadonlySet<number>): number {
  const isNoisy = noisy.has(of.page.group(of.slot));
  const isAgain = of.page.place(of.slot) === PLACE.redelivered;
  let ahead = 0;
  let left = LOOKED_MAX;
  for (let at = 0; ; at++) {
    const page = queue.pages.at(at);
    if (page === undefined || left < 0) return ahead;
    const isBefore = page.firstSequence < of.page.firstSequence;
    if (page === of.page || page.groupedReady > 0) {
      left -= page.used;
      for (let slot = 0; slot < page.used; slot++) {
        const place = page.place(slot);
        if (!isReady(place)) continue;
        if (noisy.has(page.group(slot)) !== isNoisy) {
          if (isNoisy) ahead += 1;
          continue;
        }
        const wasReceived = place === PLACE.redelivered;
        const isEarlier = isBefore || (page === of.page && slot < of.slot);
        if (wasReceived === isAgain ? isEarlier : wasReceived) ahead += 1;
      }
      continue;
    }
    // Nobody in this page is of a noisy group.
    if (isNoisy) ahead += page.redeliveredCount + page.freshCount;
    else if (isAgain) ahead += isBefore ? page.redeliveredCount : 0;
    else ahead += page.redeliveredCount + (isBefore ? page.freshCount : 0);
  }
}

/** The nearest message before it in its group that nobody can be given now holds it back. */
function explainInGroup(core: Core, found: ExplainView, { page, slot }: Found): ExplainView {
  const { fifo, inFlight } = page.queue;
  if (fifo === undefined) return found;
  const isFull = inFlight >= FIFO_IN_FLIGHT_MAX;
  let ahead = 0;
  let reference = page.previous(slot);
  for (; reference !== NO_REFERENCE && ahead < AHEAD_MAX; ahead++) {
    const before = core.pool.pageOf(reference);
    const at = slotOf(reference);
    if (!isReady(before.place(at))) {
      return { ...found, ahead, blocker: viewMessage(before, at), isFull };
    }
    reference = before.previous(at);
  }
  if (ahead > 0) return { ...found, ahead, isFull };
  return { ...found, ...groupsAhead(page, slot), isFull };
}

/** Of the first message of its group, which is in the round. */
function groupsAhead(
  page: QueuePage,
  slot: number,
): Pick<ExplainView, "ahead" | "isAheadInGroups"> {
  const groups = page.queue.fifo?.groups;
  const own = page.group(slot);
  let ahead = 0;
  let group = groups?.roundFirst ?? 0;
  while (group !== 0 && group !== own && ahead < AHEAD_MAX) {
    ahead += 1;
    group = groups?.nextInRound(group) ?? 0;
  }
  return { ahead, isAheadInGroups: true };
}
