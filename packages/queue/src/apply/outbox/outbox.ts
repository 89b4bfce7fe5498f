/**
 * The transitions into and out of a queue's outbox, where a message waits until a queue in another Raft group has
 * stored it. An outbox message is stored in its source queue, but cannot be received and does not expire.
 */

import { must } from "@kqueuey/base";
import { sizeOfClass } from "../../format/messages/size-class.ts";
import { type Core, STEP } from "../../state/core.ts";
import type { Located } from "../../state/message-location.ts";
import { isShipped, movesIn, positionIn, purposeOf } from "../../state/outbox-messages.ts";
import { setInterruptions } from "../../state/pages/interruptions.ts";
import { setMarks } from "../../state/pages/lease-marks.ts";
import { FLAG_LEASE, STATE } from "../../state/pages/page-layout.ts";
import { tallySource } from "../../state/pages/source-tally.ts";
import type { QueueState } from "../../state/queue.ts";
import { countFlow } from "../../state/statistics/flow-tally.ts";
import { OutboxLane } from "../../state/transfers/outbox-lane.ts";
import { PURPOSES, type Purpose } from "../../state/transfers/transfer-state.ts";
import { attachJob } from "../messages/job-index.ts";
import { deleteMessage, releaseJob } from "../messages/state-transitions.ts";
import { postponeReturned } from "../moves/postponed-letters.ts";
import { rememberReturned } from "../moves/skipped-messages.ts";
import { rejoinGroup, unlink } from "../order/fifo.ts";
import { markDestination, resumeJob, suspendedJob } from "./moved-jobs.ts";

/** The lease words of a message that enters a lane. The object is reused, because a publish has many copies. */
const entering = { token: 0, leaseMs: 0, firstReceived: 0, count: 0 };

/** For each queue, the last returned message of each FIFO message group. It is valid within one command. */
export type Returned = Map<number, Map<number, number>>;

/** Appends a detached message to its queue's outbox. The caller must have touched the page and the queue. */
export function putOutbox(
  core: Core,
  { page, position }: Located,
  target: number,
  purpose: Purpose,
): void {
  const { queue } = page;
  const job = suspendedJob(core, page.job(position));
  releaseJob(core, page, position);
  if (job !== undefined) attachJob(core, page, position, job);
  if (queue.fifo !== undefined) unlink(core, page, position);
  if (queue.sources !== undefined && purpose !== "move") tallySource(page, position, -1);
  page.setVisibleAt(position, core.now);
  countFlow(core.flowTallies, queue, target, sizeOfClass(page.sizeClass(position)));
  enterLane(core, { page, position }, target, PURPOSES.indexOf(purpose) * 2);
}

/** Gives a message that is in no index the next outbox number and a tag, and appends it to the lane to `target`. */
export function enterLane(core: Core, message: Located, target: number, tag: number): void {
  const { page, position } = message;
  const { queue } = page;
  entering.token = queue.nextOutboxNumber;
  entering.count = page.receiveCount(position);
  entering.firstReceived = entering.count === 0 ? 0 : page.firstReceived(position);
  core.pool.ensureLeaseRow(page, position);
  page.setState(position, STATE.outbox);
  page.setLease(position, entering);
  setMarks(page, position, 0);
  setInterruptions(page, position, 0);
  page.setTarget(position, tag, target);
  queue.nextOutboxNumber += 1;
  queue.outbox += 1;
  linkToLane(core, message);
}

/** Appends an outbox message to its lane, and opens the lane if necessary. */
export function linkToLane(core: Core, message: Located): void {
  const { page, position } = message;
  const { queue } = page;
  const target = page.targetQueue(position);
  queue.lanes ??= new Map();
  let lane = queue.lanes.get(target);
  if (lane === undefined) {
    lane = new OutboxLane(queue.id, target);
    queue.lanes.set(target, lane);
    core.transfers.lanes.add(lane);
    core.transfers.changes += 1;
  }
  lane.push(page.firstSequence + position);
  if (queue.topic !== undefined) lane.copyBytes += sizeOfClass(page.sizeClass(position));
  else if (purposeOf(message) === "move") {
    lane.moves ??= new Set();
    lane.moves.add(page.firstSequence + position);
    queue.outboxMoves += 1;
  }
}

/** Deletes an outbox message. */
export function deleteFromOutbox(core: Core, message: Located): void {
  leaveOutbox(core, message);
  deleteMessage(core, message.page, message.position);
}

/** Makes an outbox message ready again, at its original position in the queue. */
export function returnToQueue(core: Core, message: Located, returned: Returned): void {
  const { page, position } = message;
  rewindTask(core, message);
  leaveOutbox(core, message);
  const count = page.receiveCount(position);
  page.setLease(position, {
    token: 0,
    leaseMs: 0,
    firstReceived: page.firstReceived(position),
    count,
  });
  if (count === 0) page.clearFlag(position, FLAG_LEASE);
  if (core.rules.returnKeepsAge) page.setVisibleAt(position, 0);
  page.setState(position, STATE.dead);
  const ofQueue = returned.get(page.queue.id) ?? new Map<number, number>();
  returned.set(page.queue.id, ofQueue);
  rejoinGroup(core, page, position, ofQueue);
  markDestination(core, message, false);
  resumeJob(core, message);
}

/** Returns the messages that move tasks have put in the queue's outbox, except those that are shipped. */
export function returnWaitingMoves(core: Core, queue: QueueState): void {
  if (queue.outboxMoves === 0) return;
  const waiting: Located[] = [];
  for (const lane of queue.lanes?.values() ?? []) {
    const moves = movesIn(queue, lane).filter((message) => !isShipped(message));
    waiting.push(...moves);
    // Otherwise each removal would shift all the dead letters that precede the message in its lane.
    lane.moveToFront(moves.map((message) => positionIn(lane, message)));
  }
  // The order of the lanes differs between replicas, so sort by outbox number.
  waiting.sort((a, b) => a.page.token(a.position) - b.page.token(b.position));
  const returned: Returned = new Map();
  for (const message of waiting) returnToQueue(core, message, returned);
}

/** Removes a lane whose messages have all left the outbox. Shipments in flight keep their items. */
export function closeLane(core: Core, queue: QueueState, lane: OutboxLane): void {
  queue.lanes?.delete(lane.target);
  queue.topic?.fullLanes.delete(lane.target);
  core.transfers.lanes.delete(lane);
}

function leaveOutbox(core: Core, message: Located): void {
  const { page, position } = message;
  const { queue } = page;
  const sequence = page.firstSequence + position;
  core.touch(queue);
  core.touch(page);
  core.chain.mix(STEP.leaveOutbox);
  core.chain.number(queue.id);
  core.chain.number(sequence);
  const lane = must(queue.lanes?.get(page.targetQueue(position)), "a lane for an outbox message");
  lane.remove(sequence);
  queue.outbox -= 1;
  if (lane.moves?.delete(sequence) === true) queue.outboxMoves -= 1;
  else if (page.origin !== undefined) tallySource(page, position, 1);
  if (lane.length === 0) closeLane(core, queue, lane);
}

/** Makes the queue's task find a message again that is about to return from the outbox. */
function rewindTask(core: Core, message: Located): void {
  const { page, position } = message;
  const tasks = core.moves.of(page.queue.id);
  const task = tasks?.running;
  if (tasks === undefined || task === undefined) return;
  const { filter, redrive } = task;
  if (redrive !== undefined) {
    core.moves.touch(tasks);
    postponeReturned(redrive, message);
    return;
  }
  const isListed = core.rules.importsMessages && purposeOf(message) === "move";
  if (isListed || filter !== undefined) core.moves.touch(tasks);
  if (isListed) rememberReturned(task, message);
  if (filter !== undefined) filter.next = Math.min(filter.next, page.firstSequence + position);
}
