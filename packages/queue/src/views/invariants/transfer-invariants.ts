/** Checks that the outbox lanes and the shipments in flight agree with the message positions. */

import type { Core } from "../../state/core.ts";
import { findInOutbox, isShipped, isSurvivor, purposeOf } from "../../state/outbox-messages.ts";
import type { QueueState } from "../../state/queue.ts";

/** Returns a description of the first violated invariant, or undefined if all hold. */
export function checkTransfers(core: Core): string | undefined {
  const { outgoing, goneTargets } = core.transfers;
  const shipped = new Set<string>();
  for (const item of [...outgoing.values()].flatMap(({ items }) => items)) {
    const key = `${item.queue}/${item.sequence}`;
    if (shipped.has(key)) return `message ${key} is shipped twice`;
    const message = findInOutbox(core, item);
    if (message !== undefined) shipped.add(key);
  }
  let lanes = 0;
  for (const queue of [...core.queues.values(), ...core.remnants.values()]) {
    const found = checkOutbox(core, queue, shipped);
    if (found !== undefined) return `queue ${queue.id}: ${found}`;
    lanes += queue.lanes?.size ?? 0;
  }
  if (lanes !== core.transfers.lanes.size) return "the list of outbox lanes is wrong";
  for (const source of goneTargets.keys()) {
    if (!core.queues.has(source)) return `missing queue ${source} has a suspended policy`;
  }
  return undefined;
}

function checkOutbox(
  core: Core,
  queue: QueueState,
  shipped: ReadonlySet<string>,
): string | undefined {
  let count = 0;
  let moves = 0;
  for (const lane of queue.lanes?.values() ?? []) {
    let previous = 0;
    for (let index = 0; index < lane.length; index++) {
      const sequence = lane.at(index);
      const message = findInOutbox(core, { queue: queue.id, sequence, target: lane.target });
      if (message === undefined) return `message ${sequence} is not in the outbox`;
      const number = message.page.token(message.position);
      if (number <= previous || number >= queue.nextOutboxNumber)
        return `message ${sequence} has the wrong outbox number`;
      previous = number;
      const purpose = purposeOf(message);
      if (purpose === undefined || lane.target === 0)
        return `message ${sequence} has no purpose or no target`;
      if ((purpose === "copy") !== (queue.topic !== undefined))
        return `message ${sequence} disagrees with its queue on whether it is a copy`;
      if (isShipped(message) !== shipped.has(`${queue.id}/${sequence}`))
        return `message ${sequence} disagrees with the shipments in flight`;
      if (isSurvivor(message) ? purpose === "move" : queue.deleted)
        return `message ${sequence} should have been purged`;
      if (purpose === "move") moves += 1;
    }
    count += lane.length;
  }
  if (count !== queue.outbox) return "the outbox lanes do not match the outbox count";
  return moves === queue.outboxMoves ? undefined : "the count of moves in the outbox is wrong";
}
