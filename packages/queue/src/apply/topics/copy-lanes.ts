/**
 * Moves copies into and out of the lanes of their subscriptions. A copy leaves its topic only through `countEnd`, so
 * every match is either waiting or counted once.
 */

import { must } from "@kqueuey/base";
import { ENTRY_OPERATIONS_MAX } from "../../format/limits.ts";
import { sizeOfClass } from "../../format/messages/size-class.ts";
import { readDiscardCopies } from "../../format/topics/publish-commands.ts";
import type { UndeliverableCause } from "../../format/topics/undeliverable-cause.ts";
import { DELIVERY } from "../../format/transfers/transfer-commands.ts";
import { type Core, STEP } from "../../state/core.ts";
import type { Located } from "../../state/message-location.ts";
import { isShipped, messagesOf, setShipped } from "../../state/outbox-messages.ts";
import type { QueueState } from "../../state/queue.ts";
import { countFlow } from "../../state/statistics/flow-tally.ts";
import { causeOf, isKeptCopy, subscriptionOf, withCause } from "../../state/topics/copy-tag.ts";
import type { CopyTotals, TopicState } from "../../state/topics/topic-state.ts";
import type { OutboxLane } from "../../state/transfers/outbox-lane.ts";
import { type Call, finish, reject } from "../call.ts";
import { deleteMessage } from "../messages/state-transitions.ts";
import { closeLane, enterLane } from "../outbox/outbox.ts";
import { removeIfDrained } from "../queues/queues.ts";
import { overflows, updateBacklogMemory } from "./backlog-limits.ts";

/** How a copy has ended. One that has a cause and was stored is a dead letter. */
interface CopyEnd {
  readonly subscription: number;
  readonly isStored: boolean;
  readonly cause: UndeliverableCause | undefined;
}

/** What one command does to a lane. */
interface LaneChange {
  readonly lane: OutboxLane;
  readonly queue: QueueState;
  readonly departed: number[];
  isFull: boolean | undefined;
}

/**
 * The copies that one command takes out of their lanes. Each lane is updated in a single pass, because the copies for
 * one partition of a queue lie between those for the others. The caller must end with `finish`.
 */
export class CopyDepartures {
  readonly #core: Core;
  readonly #lanes = new Map<OutboxLane, LaneChange>();
  /** The change to the lane of the previous copy. A shipment lists the copies of a lane together. */
  #recent: LaneChange | undefined;
  readonly #undeliverable: { readonly copy: Located; readonly cause: UndeliverableCause }[] = [];

  constructor(core: Core) {
    this.#core = core;
  }

  /** Acts on the `DELIVERY` result for a shipped copy. */
  settle(copy: Located, result: number): void {
    if (result === DELIVERY.stored) {
      const change = this.#depart(copy);
      const bodyBytes = sizeOfClass(copy.page.sizeClass(copy.position));
      countFlow(this.#core.flowTallies, change.queue, change.lane.target, bodyBytes);
      change.isFull ??= false;
      this.#delete(copy, true, causeOf(copy));
    } else if (result === DELIVERY.unsuitable) this.giveUp(copy, "unsuitable", true);
    else {
      setShipped(this.#core, copy, false);
      if (result === DELIVERY.queueFull) this.#changeOf(copy).isFull = true;
    }
  }

  /** Drops a copy, or moves it to its dead-letter lane if `deadLetters` is true and it is not there already. */
  giveUp(copy: Located, cause: UndeliverableCause, deadLetters: boolean): void {
    this.#depart(copy);
    const first = causeOf(copy);
    if (!deadLetters || first !== undefined) {
      this.#delete(copy, false, cause === "discarded" ? cause : (first ?? cause));
      return;
    }
    // While the copy is between its lanes, this mark keeps a repeated item of a `recall` from taking it again.
    setShipped(this.#core, copy, true);
    this.#undeliverable.push({ copy, cause });
  }

  /** Updates the lanes, and then appends the undeliverable copies to their dead-letter lanes. */
  finish(): void {
    const core = this.#core;
    const queues = new Set<QueueState>();
    for (const [lane, { queue, departed, isFull }] of this.#lanes) {
      queues.add(queue);
      lane.removeAll(departed);
      if (lane.length === 0) closeLane(core, queue, lane);
      else if (isFull === true) topicOf(queue).fullLanes.add(lane.target);
      else if (isFull === false) topicOf(queue).fullLanes.delete(lane.target);
    }
    for (const { copy, cause } of this.#undeliverable) this.#deadLetter(copy, cause);
    for (const queue of queues) {
      updateBacklogMemory(core, queue);
      removeIfDrained(core, queue);
    }
  }

  #depart(copy: Located): LaneChange {
    const { page, position } = copy;
    const change = this.#changeOf(copy);
    this.#core.touch(page);
    this.#core.chain.mix(STEP.leaveOutbox);
    this.#core.chain.number(page.firstSequence + position);
    change.departed.push(page.firstSequence + position);
    change.lane.copyBytes -= sizeOfClass(page.sizeClass(position));
    return change;
  }

  #changeOf({ page, position }: Located): LaneChange {
    const { queue } = page;
    const target = page.targetQueue(position);
    if (this.#recent?.queue === queue && this.#recent.lane.target === target) return this.#recent;
    const lane = must(queue.lanes?.get(target), "a lane for a copy");
    let change = this.#lanes.get(lane);
    if (change === undefined) {
      this.#core.touch(queue);
      change = { lane, queue, departed: [], isFull: undefined };
      this.#lanes.set(lane, change);
    }
    this.#recent = change;
    return change;
  }

  #deadLetter(copy: Located, cause: UndeliverableCause): void {
    const { page, position } = copy;
    const lane = subscriptionOf(copy) + 1;
    if (!isKeptCopy(copy) && overflows(this.#core, page.queue, lane)) {
      this.#delete(copy, false, cause);
      return;
    }
    setShipped(this.#core, copy, false);
    page.queue.outbox -= 1;
    enterLane(this.#core, copy, lane, withCause(page.leaseMs(position), cause));
  }

  #delete(copy: Located, isStored: boolean, cause: UndeliverableCause | undefined): void {
    const { page, position } = copy;
    countEnd(this.#core, page.queue, { subscription: subscriptionOf(copy), isStored, cause });
    page.queue.outbox -= 1;
    deleteMessage(this.#core, page, position);
  }
}

/** Applies `discardCopies`. A shipped copy stays, because its queue may already have stored it. */
export function applyDiscardCopies(core: Core, call: Call): void {
  const queue = addressedTopic(core, call);
  if (queue === undefined) return;
  const { subscription, before } = readDiscardCopies(call.reader());
  const copies: Located[] = [];
  for (const id of [subscription, subscription + 1]) {
    const lane = queue.lanes?.get(id);
    for (const copy of lane === undefined ? [] : messagesOf(core, lane)) {
      if (copies.length === ENTRY_OPERATIONS_MAX || copy.page.token(copy.position) >= before) break;
      if (!isShipped(copy)) copies.push(copy);
    }
  }
  const departures = new CopyDepartures(core);
  for (const copy of copies) departures.giveUp(copy, "discarded", false);
  departures.finish();
  finish(call, copies.length > 0);
}

/** Returns the command's topic. If it does not exist, rejects the command and returns undefined. */
export function addressedTopic(core: Core, call: Call): QueueState | undefined {
  const queue = core.queues.get(call.queueId);
  if (queue?.topic !== undefined) return queue;
  reject(core, call, "queue-not-found");
  return undefined;
}

/** Returns the state of a queue that is known to be a topic. */
export function topicOf(queue: QueueState): TopicState {
  return must(queue.topic, "the state of a topic");
}

/** Counts the end of a copy for its topic, which the caller has touched, and for its subscription. */
export function countEnd(core: Core, queue: QueueState, end: CopyEnd): void {
  const { totals, subscriptions } = topicOf(queue);
  addEnd(core, totals, end);
  core.undeliverable.add(queue.name, end, core.wall);
  // After a disaster recovery, a lane can outlive the record of its subscription.
  const counters = subscriptions.get(end.subscription);
  if (counters !== undefined) addEnd(core, counters.totals, end);
}

function addEnd(core: Core, totals: CopyTotals, { isStored, cause }: CopyEnd): void {
  if (!isStored) {
    totals.dropped += 1;
    if (cause === "discarded") totals.discarded += 1;
    if (cause !== "discarded" || !core.rules.lastDropIgnoresDiscards)
      totals.lastDropAtMs = core.wall;
  } else if (cause === undefined) totals.delivered += 1;
  else totals.deadLettered += 1;
}
