/**
 * The reference implementation of transfers between Raft groups. The source group ships messages from its outboxes, the
 * target group stores each shipment once, and the source group then acts on the target's result for each message.
 */
import { must } from "@kqueuey/base";
import { messageIdOf } from "../workload/response.ts";
import type { Envelope, LaneRange, OutboxItem, TransferCommand } from "./group-commands.ts";
import { carriedJob } from "./jobs/job-model.ts";
import { JobStore } from "./jobs/job-store.ts";
import { resumeJob } from "./jobs/moved-jobs.ts";
import { collides } from "./jobs/unique-rules.ts";
import type { Moment } from "./model.ts";
import { type Departure, endPlace, leave } from "./model.ts";
import type { MoveTasks } from "./move-tasks.ts";
import type { Rules } from "./rules.ts";
import { divert, settleCopies } from "./topics/lane-rules.ts";
import { type Copy, RESULTS, type Result } from "./topics/topic-model.ts";
import type { TopicRules } from "./topics/topic-rules.ts";

/** The target's results for a message. The model's FIFO queues never reach their limit, which is the fourth result. */
const STORED = 0;
const OMITTED = 1;
const NO_QUEUE = 2;
const QUEUE_FULL = 4;
const SLOT_CONFLICT = 6;

interface Shipment {
  readonly number: number;
  /** Empty once the results are logged. */
  readonly departures: readonly (Departure | Copy)[];
}

/** Applies the transfer commands of one group, in which it is both a source and a target. */
export class Transfers {
  readonly #rules: Rules;
  readonly #moves: MoveTasks;
  readonly #topics: TopicRules;
  readonly #jobStore: JobStore;
  /** The last shipment to each group. */
  readonly #outgoing = new Map<number, Shipment>();
  /** The number of the last shipment from each group. */
  readonly #incoming = new Map<number, number>();

  constructor(rules: Rules, moves: MoveTasks, topics: TopicRules) {
    this.#topics = topics;
    this.#rules = rules;
    this.#moves = moves;
    this.#jobStore = new JobStore(rules);
  }

  execute(command: TransferCommand, at: Moment): void {
    switch (command.step) {
      case "ship":
        this.#ship(command);
        return;
      case "deliver":
        this.#deliver(command, at);
        return;
      case "settle":
        this.#settleShipment(command, at);
        return;
      case "reportRoom":
        this.#moves.reportRoom(command.source, command.target, command.room);
        return;
      case "recall":
        this.#recall(command, at);
        return;
    }
  }

  #recall(
    { items, reason, deadLetters }: Extract<TransferCommand, { readonly step: "recall" }>,
    at: Moment,
  ): void {
    const waiting = this.#waiting(items);
    for (const each of waiting) {
      if (isCopy(each)) continue;
      if (reason === "lost-body") endPlace(each.message, "lost", at);
      this.#settle(each, reason === "lost-body" ? STORED : NO_QUEUE, at);
    }
    divert(waiting.filter(isCopy), reason, deadLetters, at.index);
  }

  #deliver(command: Extract<TransferCommand, { step: "deliver" }>, at: Moment): void {
    if (command.number <= (this.#incoming.get(command.group) ?? 0)) return;
    this.#incoming.set(command.group, command.number);
    const refusingTopics = new Set<number>();
    for (const envelope of command.envelopes) {
      if (this.#rules.topicIds.has(envelope.target))
        this.#topics.publishFollowUp(envelope, refusingTopics, at);
      else this.#store(envelope, at);
    }
    for (const copy of command.copies) this.#topics.offer(copy, at);
  }

  #ship({ group, number, items, runs }: Extract<TransferCommand, { readonly step: "ship" }>): void {
    const last = this.#outgoing.get(group) ?? { number: 0, departures: [] };
    if (last.departures.length > 0 || number !== last.number + 1) return;
    const departures = this.#waiting(items);
    for (const departure of departures) departure.state = "shipped";
    for (const run of runs) {
      const isOfTopic = this.#rules.topicIds.has(run.source);
      const taken = isOfTopic ? this.#topics.findRun(run) : this.#findFollowUps(run);
      for (const each of taken) each.state = "shipped";
      departures.push(...taken);
    }
    if (departures.length > 0) this.#outgoing.set(group, { number, departures });
  }

  /** Returns the follow-up messages that wait at the head of a queue's lane. The workload sends no keyed ones. */
  #findFollowUps({ source, lane, count }: LaneRange): Departure[] {
    const queue = this.#rules.queues.get(source) ?? this.#rules.remnants.get(source);
    const isInLane = (departure: Departure): boolean => {
      const { message, target } = departure;
      if (message.state !== "outbox" || message.queue !== queue) return false;
      return target === lane && message.departures.at(-1) === departure;
    };
    const head = this.#rules.departures.filter(isInLane).slice(0, count);
    const end = head.findIndex(
      ({ state, purpose }) => state !== "waiting" || purpose !== "follow-up",
    );
    return end < 0 ? head : head.slice(0, end);
  }

  #waiting(items: readonly OutboxItem[]): (Departure | Copy)[] {
    return items.flatMap<Departure | Copy>(({ queue, sequence, target }) => {
      const copy = this.#topics.findWaiting(queue, sequence, target);
      if (copy !== undefined) return [copy];
      const source = this.#rules.queues.get(queue) ?? this.#rules.remnants.get(queue);
      const departure = source?.live.get(sequence)?.departures.at(-1);
      return departure?.state === "waiting" && departure.target === target ? [departure] : [];
    });
  }

  #store(envelope: Envelope, at: Moment): void {
    const queue = this.#rules.queues.get(envelope.target);
    if (queue === undefined || (queue.fifo !== undefined) !== envelope.isFifo) return;
    const slot = envelope.source === 0 ? (envelope.job?.movedSlot?.name ?? "") : "";
    if (queue.turnsAway(envelope.job?.followUp ?? { slot, ...envelope }, at)) return;
    const id = messageIdOf(envelope.originQueue, envelope.originSequence);
    const { body, bytes, offset, job } = envelope;
    if (job?.followUp !== undefined) {
      const position = this.#rules.messages.length;
      const ageMs = this.#rules.isUniform ? envelope.ageMs : 0;
      const options = { ...job.followUp, place: job.place };
      this.#jobStore.store(queue, { id, body, bytes, offset, ageMs, ...options }, at);
      const message = this.#rules.messages[position];
      if (message !== undefined) message.isFromOtherGroup = true;
      return;
    }
    if (envelope.source === 0 && !envelope.isRetry && this.#rules.roomIn(queue) <= 0) return;
    if (envelope.source === 0 && collides(queue, job)) return;
    const arrival = {
      id,
      entry: at.index,
      enqueuedSecond: Math.floor((at.now - (queue.restartsRetention ? 0 : envelope.ageMs)) / 1_000),
      delayedUntil: 0,
      ...envelope,
      job: carriedJob(job && !this.#rules.isUniform ? { ...job, ttlMs: 0 } : job),
    };
    const message = this.#rules.append(queue, arrival, at);
    message.isFromOtherGroup = true;
    resumeJob(this.#rules, message, at);
  }

  #settleShipment(
    { group, number, results }: Extract<TransferCommand, { readonly step: "settle" }>,
    at: Moment,
  ): void {
    const shipment = this.#outgoing.get(group);
    if (shipment?.number !== number || shipment.departures.length !== results.length) return;
    this.#outgoing.set(group, { number, departures: [] });
    const copies = new Map<Copy, Result>();
    shipment.departures.forEach((departure, i) => {
      const result = results[i] ?? OMITTED;
      if (isCopy(departure)) copies.set(departure, must(RESULTS[result], "a known result"));
      else this.#settle(departure, result, at);
    });
    settleCopies(copies, at.index);
    if (!this.#rules.isUniform) return;
    const refused = shipment.departures.filter((_, i) => results[i] === QUEUE_FULL);
    for (const source of new Set(
      refused.flatMap((each) => (isCopy(each) ? [] : each.message.queue)),
    ))
      this.#moves.waitForRoom(source, at);
    for (const each of shipment.departures)
      if (!isCopy(each)) this.#moves.returnIfGivenUp(each.message.queue, each.target, at);
  }

  #settle(departure: Departure, result: number, at: Moment): void {
    const { message, target, task, purpose } = departure;
    const isPurged = message.state === "gone";
    departure.state = result === STORED ? "stored" : "waiting";
    departure.hasCollided = result === SLOT_CONFLICT;
    if (result === STORED) {
      if (task !== undefined) this.#moves.countArrival(task);
      if (!isPurged && departure.isSurvivor !== true && (purpose === "move" || purpose === "retry"))
        message.queue.jobs.history.finished(message, "moved", at.now);
      if (!isPurged) leave(message, purpose === "dead-letter" ? "dead-lettered" : "moved", at);
      this.#rules.touched.add(message.queue);
      return;
    }
    const isPostponed = result === OMITTED || (result === QUEUE_FULL && !this.#rules.isUniform);
    const keepsWaiting =
      isPostponed && (task === undefined || this.#moves.isRunningOn(message.queue));
    // A topic refuses a follow-up message while the backlog of one of its subscriptions is full.
    const isRefused = purpose === "follow-up" && RESULTS[result] === "full";
    if (isPurged || keepsWaiting || isRefused) return;
    if (purpose === "follow-up" || departure.isSurvivor === true) {
      leave(message, "deleted", at);
      this.#rules.touched.add(message.queue);
      return;
    }
    this.#moves.takeBack(departure, at);
    if (purpose === "dead-letter") message.queue.goneTarget = target;
    else if (result === NO_QUEUE && task !== undefined)
      this.#moves.loseDestination(task, target, at);
  }
}

function isCopy(each: Departure | Copy): each is Copy {
  return "publication" in each;
}

/** Whether a delivery has a moved slot or a copy, which only a source at feature level 6 sends. */
export function needsUniformLevel(command: TransferCommand): boolean {
  if (command.step !== "deliver") return false;
  return (
    command.copies.length > 0 || command.envelopes.some(({ job }) => job?.movedSlot !== undefined)
  );
}
