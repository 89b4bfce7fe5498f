/**
 * Applies the commands of a transfer's source group: `ship`, `settleShipment` and `recall`. A shipped message stays in
 * the outbox until the target's result for it is logged, because only that result says which group owns it.
 */

import { must } from "@kqueuey/base";
import { isKeyedFollowUp } from "../../format/transfers/keyed-follow-up.ts";
import {
  DELIVERY,
  isOnlyForCopies,
  type LaneRange,
  readRecall,
  readResults,
  readShip,
} from "../../format/transfers/transfer-commands.ts";
import { type Core, STEP } from "../../state/core.ts";
import type { Located } from "../../state/message-location.ts";
import {
  findInOutbox,
  isShipped,
  isSurvivor,
  purposeOf,
  setShipped,
} from "../../state/outbox-messages.ts";
import { countEvent } from "../../state/statistics/job-events.ts";
import type { ShippedItem } from "../../state/transfers/transfer-state.ts";
import { type Call, finish, reject } from "../call.ts";
import { endPlace } from "../fan-in/children.ts";
import { recordFinished } from "../history/recording.ts";
import { forgetRooms } from "../moves/destination-room.ts";
import { countArrivedMove, countSkippedMove, failRefusedMove } from "../moves/move.ts";
import {
  deleteFromOutbox,
  type Returned,
  returnToQueue,
  returnWaitingMoves,
} from "../outbox/outbox.ts";
import { removeIfDrained } from "../queues/queues.ts";
import { CopyDepartures } from "../topics/copy-lanes.ts";

/** Applies `ship`. Items that are no longer waiting, for example after a purge, are left out. */
export function applyShip(core: Core, call: Call): void {
  const { group, number, items: wanted, ranges = [] } = readShip(call.reader());
  const last = core.transfers.outgoing.get(group)?.number ?? 0;
  if (core.transfers.inFlight.has(group) || number !== last + 1) {
    reject(core, call, "not-as-expected");
    return;
  }
  const items: ShippedItem[] = [];
  for (const item of wanted) {
    const message = findInOutbox(core, item);
    if (message === undefined || isShipped(message)) continue;
    setShipped(core, message, true);
    items.push(describe(message));
  }
  for (const range of ranges) shipRange(core, range, items);
  if (items.length > 0) core.transfers.setOutgoing(group, { number, items });
  core.chain.mix(STEP.ship);
  core.chain.mix(group);
  for (const item of items) core.chain.number(item.sequence);
  finish(call, items.length > 0);
}

function shipRange(core: Core, { queue, target, count }: LaneRange, items: ShippedItem[]): void {
  const source = core.outboxOwner(queue);
  const lane = source?.lanes?.get(target);
  if (source === undefined || lane === undefined) return;
  const purpose = source.topic === undefined ? "follow-up" : "copy";
  if (purpose === "follow-up" && !core.rules.shipsFollowUpRuns) return;
  for (let index = 0; index < Math.min(count, lane.length); index++) {
    const sequence = lane.at(index);
    const page = must(source.find(sequence), "a page for each element of a lane");
    const message = { page, position: sequence - page.firstSequence };
    if (isShipped(message) || (purpose === "follow-up" && !isShippableFollowUp(message))) return;
    setShipped(core, message, true);
    items.push({ queue, sequence, target, purpose, queuedAt: page.visibleAt(message.position) });
  }
}

/** A keyed follow-up message must leave as a send, because a delivery would not check its key. */
function isShippableFollowUp(message: Located): boolean {
  const followUp = message.page.job(message.position)?.followUp;
  return purposeOf(message) === "follow-up" && !isKeyedFollowUp(followUp);
}

/** Applies `settleShipment`. */
export function applySettleShipment(core: Core, call: Call): void {
  const { group, number, results } = readResults(call.reader());
  const stream = core.transfers.outgoing.get(group);
  if (stream?.number !== number || stream.items.length !== results.length) {
    reject(core, call, "not-as-expected");
    return;
  }
  core.transfers.setOutgoing(group, { number, items: [] });
  const returned: Returned = new Map();
  const copies = new CopyDepartures(core);
  let index = 0;
  for (const item of stream.items) {
    const result = must(results[index++], "a result for each item");
    core.chain.mix(result);
    const copy = findInOutbox(core, item);
    if (copy?.page.queue.topic === undefined) settle(core, item, result, returned);
    else copies.settle(copy, result);
  }
  copies.finish();
  if (core.rules.movesWaitForRoom) pauseRefusedTasks(core, stream.items, results);
  returnGivenUpMoves(core, stream.items);
  finish(call, true);
}

/** A redrive that has given up a destination takes its waiting messages back, so that none overtakes a refused one. */
function returnGivenUpMoves(core: Core, items: readonly ShippedItem[]): void {
  for (const { source, running } of core.moves.running) {
    const refused = running?.redrive?.refused;
    if (refused === undefined || refused.size === 0) continue;
    if (items.some(({ queue, target }) => queue === source && refused.has(target)))
      returnWaitingMoves(core, must(core.queues.get(source), "a queue for a running task"));
  }
}

/** A move task that has found a destination full takes its waiting messages back, and asks for room again. */
function pauseRefusedTasks(core: Core, items: readonly ShippedItem[], results: Uint8Array): void {
  if (!results.includes(DELIVERY.queueFull)) return;
  const refused = items.filter((_, i) => results[i] === DELIVERY.queueFull);
  for (const id of new Set(refused.map(({ queue }) => queue))) {
    const source = core.queues.get(id);
    forgetRooms(core, id);
    if (source !== undefined) returnWaitingMoves(core, source);
  }
}

/** Applies `recall`. A shipped message is skipped, because its target may already have stored it. */
export function applyRecall(core: Core, call: Call): void {
  const recall = readRecall(call.reader());
  const { reason, items } = recall;
  const copies = new CopyDepartures(core);
  const returned: Returned = new Map();
  let changed = false;
  for (const item of items) {
    const message = findInOutbox(core, item);
    const isWaiting = message !== undefined && !isShipped(message);
    if (!isWaiting) continue;
    const isCopy = purposeOf(message) === "copy";
    if (!isCopy && isOnlyForCopies(recall)) continue;
    changed = true;
    if (isCopy) copies.giveUp(message, reason, recall.deadLetters === true);
    else if (reason === "discarded") discard(core, message);
    else settle(core, describe(message), DELIVERY.noQueue, returned);
  }
  copies.finish();
  finish(call, changed);
}

/** A keyed follow-up message is discarded once its send has succeeded, and any other because its body is lost. */
function discard(core: Core, message: Located): void {
  if (!isKeyedFollowUp(message.page.jobs?.options(message.position)?.followUp))
    endPlace(core, message);
  remove(core, message);
}

function describe(message: Located): ShippedItem {
  const { page, position } = message;
  return {
    queue: page.queue.id,
    sequence: page.firstSequence + position,
    target: page.targetQueue(position),
    purpose: must(purposeOf(message), "a purpose for an outbox message"),
    queuedAt: page.visibleAt(position),
  };
}

/** Acts on the result for one item, whose message may have been purged since it was shipped. */
function settle(core: Core, item: ShippedItem, result: number, returned: Returned): void {
  const message = findInOutbox(core, item);
  if (result === DELIVERY.stored) {
    const isMove = item.purpose === "move" || item.purpose === "retry";
    if (isMove && message !== undefined && !isSurvivor(message))
      recordFinished(core, message.page, message.position, "moved");
    if (message !== undefined) remove(core, message);
    if (item.purpose === "move") countArrivedMove(core, item);
    return;
  }
  if (message === undefined) return;
  if (!isReturned(core, item, result)) {
    setShipped(core, message, false);
    return;
  }
  // A follow-up message does not belong in the queue whose outbox holds it, and a survivor would have been purged.
  if (item.purpose === "follow-up" || isSurvivor(message)) {
    if (item.purpose === "follow-up") countEvent(message.page.queue, "undeliverable");
    endPlace(core, message);
    remove(core, message);
    return;
  }
  returnToQueue(core, message, returned);
  // Without one of these steps, the message would go straight back into the outbox.
  if (item.purpose === "dead-letter") core.transfers.goneTargets.set(item.queue, item.target);
  if (item.purpose !== "move") return;
  if (result === DELIVERY.slotConflict) countSkippedMove(core, item);
  else if (!isPostponed(result)) failRefusedMove(core, item);
}

function remove(core: Core, message: Located): void {
  deleteFromOutbox(core, message);
  removeIfDrained(core, message.page.queue);
}

function isPostponed(result: number): boolean {
  return result === DELIVERY.omitted || result === DELIVERY.queueFull;
}

/** Whether a message that was not stored returns to its queue. Otherwise it waits for another shipment. */
function isReturned(core: Core, item: ShippedItem, result: number): boolean {
  switch (item.purpose) {
    case "dead-letter":
    case "retry":
    case "follow-up":
      return result === DELIVERY.noQueue || result === DELIVERY.slotConflict;
    case "copy":
      return false;
    case "move":
      if (result === DELIVERY.queueFull && core.rules.movesWaitForRoom) return true;
      return !isPostponed(result) || core.moves.of(item.queue)?.running === undefined;
  }
}
