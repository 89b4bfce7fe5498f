/**
 * Keeps the order of a FIFO queue up to date as its messages change state. That order consists of each group's chain
 * (its linked list of messages) and the round (the round-robin list of groups whose first message, the head, is ready).
 * See fifo-state.ts.
 */

import { must } from "@kqueuey/base";
import type { Key } from "../../format/keys.ts";
import type { Core } from "../../state/core.ts";
import type { FifoState } from "../../state/order/fifo-state.ts";
import { STATE } from "../../state/pages/page-layout.ts";
import {
  NO_REFERENCE,
  type PagePool,
  positionOf,
  referenceTo,
} from "../../state/pages/page-pool.ts";
import type { QueuePage, QueueState } from "../../state/queue.ts";

const FIFO_STATE = "the FIFO state of the queue";
/** Up to this many groups, a move task reads all heads in every step, which takes some tens of microseconds. */
const ROUND_SCAN_MAX = 1_000;

/** Appends a detached message to the group with this key, creating the group if necessary. */
export function joinGroup(pool: PagePool, page: QueuePage, position: number, key: Key): void {
  const fifo = must(page.queue.fifo, FIFO_STATE);
  const group = fifo.groups.open(key);
  page.setGroup(position, group);
  linkLast(pool, fifo, page, position);
}

/** Links a message to the end of its group's chain and counts it. */
export function linkLast(pool: PagePool, fifo: FifoState, page: QueuePage, position: number): void {
  const { groups } = fifo;
  const group = page.group(position);
  const reference = referenceTo(page, position);
  const last = groups.last(group);
  page.setLinks(position, last, NO_REFERENCE);
  if (last === NO_REFERENCE) groups.setFirst(group, reference);
  else pool.pageOf(last).setNext(positionOf(last), reference);
  groups.setLast(group, reference);
  groups.retain(group);
}

/** Removes a message from its group's chain. It still counts towards the group. */
export function unlink(core: Core, page: QueuePage, position: number): void {
  const fifo = must(page.queue.fifo, FIFO_STATE);
  const { groups } = fifo;
  const group = page.group(position);
  const next = page.next(position);
  const previous = page.previous(position);
  if (next === NO_REFERENCE) groups.setLast(group, previous);
  else core.pool.pageOf(next).setPrevious(positionOf(next), previous);
  if (previous !== NO_REFERENCE) {
    core.pool.pageOf(previous).setNext(positionOf(previous), next);
    return;
  }
  groups.setFirst(group, next);
  if (next !== NO_REFERENCE) joinRoundIfReady(core, page.queue, group);
}

/** Removes a message from its group for deletion. An outbox message is already unlinked. */
export function leaveGroup(core: Core, page: QueuePage, position: number): void {
  const fifo = must(page.queue.fifo, FIFO_STATE);
  const group = page.group(position);
  if (page.state(position) !== STATE.outbox) unlink(core, page, position);
  fifo.groups.release(group);
}

/**
 * Relinks a message that returns from the outbox at its position in sequence order. `returned` maps each group to its
 * most recently returned message, from which the search continues when possible.
 */
export function rejoinGroup(
  core: Core,
  page: QueuePage,
  position: number,
  returned: Map<number, number>,
): void {
  const fifo = page.queue.fifo;
  if (fifo === undefined) return;
  const reference = referenceTo(page, position);
  const { groups } = fifo;
  const group = page.group(position);
  const sequence = page.firstSequence + position;
  let previous = returned.get(group) ?? NO_REFERENCE;
  returned.set(group, reference);
  if (previous !== NO_REFERENCE && !isBefore(core.pool, previous, sequence))
    previous = NO_REFERENCE;
  let next = previous === NO_REFERENCE ? groups.first(group) : nextOf(core.pool, previous);
  while (next !== NO_REFERENCE && isBefore(core.pool, next, sequence)) {
    previous = next;
    next = nextOf(core.pool, next);
  }
  page.setLinks(position, previous, next);
  if (next === NO_REFERENCE) groups.setLast(group, reference);
  else core.pool.pageOf(next).setPrevious(positionOf(next), reference);
  if (previous !== NO_REFERENCE) {
    core.pool.pageOf(previous).setNext(positionOf(previous), reference);
    return;
  }
  // The new head is still detached, so the group must leave the round if the previous head was ready.
  if (groups.ticket(group) > 0) groups.leaveRound(group);
  groups.setFirst(group, reference);
}

function nextOf(pool: PagePool, reference: number): number {
  return pool.pageOf(reference).next(positionOf(reference));
}

function isBefore(pool: PagePool, reference: number, sequence: number): boolean {
  return pool.pageOf(reference).firstSequence + positionOf(reference) < sequence;
}

/** Updates the round after the message became ready. */
export function groupReady(core: Core, page: QueuePage, position: number): void {
  const fifo = must(page.queue.fifo, FIFO_STATE);
  const group = page.group(position);
  if (fifo.groups.first(group) === referenceTo(page, position))
    joinRoundIfReady(core, page.queue, group);
}

/** Updates the round after the message was detached from its state. */
export function groupDetached(page: QueuePage, position: number): void {
  const fifo = must(page.queue.fifo, FIFO_STATE);
  page.setState(position, STATE.dead);
  const group = page.group(position);
  const isFirst = fifo.groups.first(group) === referenceTo(page, position);
  if (isFirst && fifo.groups.ticket(group) > 0) fifo.groups.leaveRound(group);
  else if (isFirst) fifo.groups.setParkedUntil(group, 0);
}

/**
 * Before a step of a move task, rebuilds the set of ready heads from the round if that is cheap, so that the step skips
 * blocked messages.
 */
export function refreshReadyHeads(
  pool: PagePool,
  { groups, readyHeads }: FifoState,
  end: number,
): void {
  // With many groups, rebuild only when most of the tracked heads are stale.
  if (groups.inRound > ROUND_SCAN_MAX && readyHeads.size <= 2 * groups.inRound) return;
  const sequences: number[] = [];
  for (let group = groups.roundFirst; group !== 0; group = groups.nextInRound(group)) {
    const first = groups.first(group);
    sequences.push(pool.pageOf(first).firstSequence + positionOf(first));
  }
  readyHeads.rebuild(sequences, end);
}

/** Whether the group has a head, and that head is ready. */
export function hasReadyHead(pool: PagePool, { groups }: FifoState, group: number): boolean {
  const first = groups.first(group);
  const state = first === NO_REFERENCE ? STATE.dead : pool.pageOf(first).state(positionOf(first));
  return state === STATE.fresh || state === STATE.redelivered;
}

/** Adds the group to the round if its head is ready. Called when the head, or the head's state, changes. */
export function joinRoundIfReady(core: Core, queue: QueueState, group: number): void {
  const fifo = must(queue.fifo, FIFO_STATE);
  const { groups } = fifo;
  if (!hasReadyHead(core.pool, fifo, group) || groups.ticket(group) > 0) return;
  const first = groups.first(group);
  fifo.readyHeads.add(core.pool.pageOf(first).firstSequence + positionOf(first));
  groups.joinRound(group, fifo.nextTicket);
  fifo.nextTicket += 1;
  core.wake(queue);
}
