/**
 * Checks the invariants of a FIFO queue. It walks the linked list of each message group, the round-robin list of groups
 * that can be served, and the deduplication records.
 */

import type { ByteReader } from "@kqueuey/base";
import { checkAttempt } from "../../apply/receives/receive-fifo.ts";
import type { Core } from "../../state/core.ts";
import type { FifoState } from "../../state/order/fifo-state.ts";
import { STATE } from "../../state/pages/page-layout.ts";
import { NO_REFERENCE, positionOf } from "../../state/pages/page-pool.ts";
import type { QueueState } from "../../state/queue.ts";

/** Returns a description of the first violated invariant, or undefined if all hold. */
export function checkFifo(core: Core, queue: QueueState, fifo: FifoState): string | undefined {
  let messages = 0;
  let chained = 0;
  for (const group of fifo.groups.all()) {
    messages += fifo.groups.messageCount(group);
    const hasTimer = fifo.groups.parkedUntil(group) > 0 || queue.jobs?.wakeupOf.has(group) === true;
    const found = checkGroup(core, fifo, group, hasTimer);
    if (typeof found === "string") return `group ${group} ${found}`;
    chained += found;
  }
  if (messages !== queue.stored)
    return `its groups hold ${messages} messages, but it stores ${queue.stored}`;
  if (chained !== queue.stored - queue.outbox)
    return "not every message is linked into its group's message list";
  return checkRound(fifo) ?? checkWindowLogs(core, queue, fifo);
}

/** Returns the length of the group's message list, or a description of what is wrong with the group. */
function checkGroup(
  core: Core,
  fifo: FifoState,
  group: number,
  mayBeParked: boolean,
): number | string {
  const { groups } = fifo;
  const first = groups.first(group);
  let previous = NO_REFERENCE;
  let sequence = 0;
  let count = 0;
  for (let reference = first; reference !== NO_REFERENCE;) {
    const page = core.pool.pageOf(reference);
    const position = positionOf(reference);
    const state = page.state(position);
    if (state === STATE.dead || state === STATE.outbox)
      return "links to a deleted or outbox message";
    if (page.group(position) !== group) return "links to a message of another group";
    if (page.previous(position) !== previous) return "has a broken backward link";
    if (page.firstSequence + position <= sequence) return "is out of order";
    sequence = page.firstSequence + position;
    previous = reference;
    reference = page.next(position);
    count += 1;
  }
  if (groups.last(group) !== previous) return "has the wrong last message";
  if (groups.messageCount(group) === 0) return "has no messages";
  if (groups.messageCount(group) < count)
    return "has a message count below the length of its message list";
  const page = first === NO_REFERENCE ? undefined : core.pool.pageOf(first);
  const state = page?.state(positionOf(first));
  const isReady = state === STATE.fresh || state === STATE.redelivered;
  if (isReady !== groups.ticket(group) > 0 && !(isReady && mayBeParked))
    return isReady
      ? "has a ready first message but no round-robin position"
      : "has a round-robin position but no ready first message";
  const isMissed =
    page !== undefined && !fifo.readyHeads.has(page.firstSequence + positionOf(first));
  if (isReady && isMissed) return "has a ready first message that move tasks would miss";
  return groups.ticket(group) >= fifo.nextTicket
    ? "has a round-robin position that has not been assigned"
    : count;
}

function checkRound(fifo: FifoState): string | undefined {
  const { groups } = fifo;
  let ticket = 0;
  let count = 0;
  for (let group = groups.roundFirst; group !== 0; group = groups.nextInRound(group)) {
    if (groups.ticket(group) <= ticket) return "the round-robin list is out of order";
    ticket = groups.ticket(group);
    count += 1;
  }
  if (count !== groups.inRound)
    return `${groups.inRound} groups in the round-robin list, counted ${count}`;
  for (const group of groups.all()) if (groups.ticket(group) > 0) count -= 1;
  return count === 0 ? undefined : "a group with a position is missing from the round-robin list";
}

function checkWindowLogs(core: Core, queue: QueueState, fifo: FifoState): string | undefined {
  const checkSent = (reader: ByteReader): string | undefined => {
    const sequence = reader.u48();
    // The record of a follow-up message also has its time in transit and its id.
    if (core.rules.followUpsKeepSendTime && reader.remaining > 0) {
      reader.u48();
      if (reader.u48() === 0 || reader.u48() === 0) reader.fail();
    }
    const known = reader.ok && reader.remaining === 0 && sequence > 0;
    return known && sequence < queue.nextSequence
      ? undefined
      : "a deduplication record has an invalid sequence number";
  };
  return (
    fifo.deduplications.check(core.now, checkSent) ??
    fifo.attempts.check(core.now, (reader) => checkAttempt(queue, reader))
  );
}
