/**
 * Collects a worker's messages into batches, and starts each batch when it is full or has waited long enough.
 *
 * One batch fills at a time, and only while a concurrency slot is free for it. Its messages therefore never wait for
 * another handler, and the worker prefetches nothing. A batch has no more messages than the lowest of their batch caps.
 */

import { RELAXED_LIMITS } from "@kqueuey/contract";
import type { DeliveredMessage } from "../../consumer/delivered-message.ts";
import type { Pacing } from "../../consumer/receiver.ts";
import type { ActiveHandlers } from "../active-handlers.ts";
import type { DeadLetters } from "../dead-letters.ts";
import type { GroupSequencer } from "../group-sequencer.ts";
import type { HandlerOutputs } from "../handler-outputs.ts";
import type { Releaser } from "../releaser.ts";
import { BatchCaps } from "./batch-caps.ts";
import { BatchMember } from "./batch-member.ts";
import { CallPacer } from "./call-pacer.ts";
import { InFlightLimits, type InFlightLimitsDeps } from "./in-flight-limits.ts";
import { RunningBatch, type RunningBatchDeps, type SharedBatchState } from "./running-batch.ts";
import { UnexplainedErrors, type UnexplainedErrorsDeps } from "./unexplained-errors.ts";

interface BatchCollectorDeps extends RunningBatchDeps, InFlightLimitsDeps, UnexplainedErrorsDeps {
  readonly handlers: ActiveHandlers;
  readonly outputs: HandlerOutputs;
  readonly releaser: Releaser;
  readonly deadLetters: DeadLetters;
  /** Set for FIFO queues only. */
  readonly groups: GroupSequencer | undefined;
  pacing(): Pacing;
}

/** The batches of one worker. */
export class BatchCollector {
  readonly #deps: BatchCollectorDeps;
  readonly #shared: SharedBatchState;
  readonly #limits: InFlightLimits;
  readonly #running = new Set<RunningBatch>();
  /** The batch that is filling, and the total size of its bodies. */
  #members: BatchMember[] = [];
  #bytes = 0;
  #cancelWait: (() => void) | undefined;
  /** The lowest batch cap in the batch that is filling. */
  #cap = Number.POSITIVE_INFINITY;

  constructor(deps: BatchCollectorDeps) {
    this.#deps = deps;
    this.#shared = {
      pacer: new CallPacer(deps.timers),
      caps: new BatchCaps(),
      errors: new UnexplainedErrors(deps),
    };
    this.#limits = new InFlightLimits(deps);
  }

  /** The number of batches that occupy a slot. */
  get running(): number {
    if (this.#deps.leases.lapsed.size === 0) return this.#running.size;
    return [...this.#running].filter((batch) => !batch.awaitsLapsedLease).length;
  }

  /** The number of messages in the batch that is filling. */
  get filling(): number {
    return this.#members.length;
  }

  /** How many messages the next poll should request. One FIFO response can fill only one batch if it has one group. */
  get pollMessages(): number {
    const free = this.freeSlots;
    if (free === 0) return 0;
    const size = Math.min(this.#deps.definition.maxMessages, this.#shared.caps.expected);
    return Math.max(1, (this.#deps.isFifo ? 1 : free) * size - this.filling);
  }

  /** How many bytes it should request. A FIFO group gives no second response, so the first must overfill the batch. */
  get pollBytes(): number {
    const bytes = (this.#deps.isFifo ? 2 : this.freeSlots) * this.#deps.definition.maxBytes;
    return Math.min(bytes - this.#bytes, RELAXED_LIMITS.receiveBytes.max);
  }

  get freeSlots(): number {
    return Math.max(0, Math.ceil(this.#deps.settings.concurrency) - this.running);
  }

  /** A redelivery runs alone on its last attempt, because its earlier batches may have crashed the process. */
  runsAlone(message: DeliveredMessage): boolean {
    return message.attempt > 1 && this.#deps.deadLetters.isLastAttempt(message);
  }

  /**
   * Adds a message and the later messages of its FIFO group. A slot must be free. If the message does not fit, this
   * starts the batch without it and returns false.
   */
  add(message: DeliveredMessage, nowMs: number): boolean {
    const { groups, releaser } = this.#deps;
    this.#shared.caps.expected = this.#capOf(message);
    if (this.filling > 0 && !this.#fits(message)) {
      this.#start();
      return false;
    }
    this.#append(message, nowMs);
    let isFull = false;
    // From here on the batch keeps the group in order. The cluster withholds the group while any of it is in flight.
    for (const later of groups?.remove(message) ?? []) {
      isFull ||= !this.#fits(later);
      if (isFull) releaser.releaseUnprocessed(later);
      else this.#append(later, nowMs);
    }
    if (isFull || this.filling >= this.#sizeMax || this.#bytes >= this.#deps.definition.maxBytes)
      this.#start();
    return true;
  }

  /** Starts the batch that is filling, or lets it wait. The worker calls this when it has added all its messages. */
  startOrWait(): void {
    const members = this.#members;
    if (members.length === 0) return;
    const { maxWaitMs, maxMessages } = this.#deps.definition;
    // A repeated message has already waited for its first batch.
    if (maxWaitMs === 0 || Number.isFinite(this.#cap)) {
      this.#start();
      return;
    }
    this.#cancelWait ??= this.#deps.timers.schedule(maxWaitMs, () => this.#start());
    if (this.#deps.pacing() !== "limited") return;
    const groupIds = members.map(({ message }) => message.groupId);
    void this.#limits.isBelow(maxMessages, groupIds).then((isBelow) => {
      if (isBelow && this.#members === members) this.#start();
    });
  }

  /** Returns every message that is not in a call to the queue. */
  releaseWaiting(): void {
    for (const member of this.#take()) this.#deps.runner.skip(member);
    for (const batch of this.#running) batch.releaseWaiting();
    this.#shared.errors.flush();
  }

  /** Keeps the messages of a group out of all further calls. */
  holdGroup(groupId: string | undefined): void {
    for (const member of this.#deps.handlers.all)
      if (member instanceof BatchMember && member.message.groupId === groupId)
        member.isOnHold = true;
  }

  get #sizeMax(): number {
    return Math.min(this.#deps.definition.maxMessages, this.#cap);
  }

  #capOf(message: DeliveredMessage): number {
    return this.runsAlone(message) ? 1 : this.#shared.caps.of(message);
  }

  #fits(message: DeliveredMessage): boolean {
    const bytes = this.#bytes + message.originalBody.length;
    const sizeMax = Math.min(this.#sizeMax, this.#capOf(message));
    return this.filling < sizeMax && bytes <= this.#deps.definition.maxBytes;
  }

  #append(message: DeliveredMessage, nowMs: number): void {
    const { leases, outputs, handlers } = this.#deps;
    const member = new BatchMember(message, leases, outputs, nowMs);
    member.position = this.#members.push(member) - 1;
    this.#bytes += message.originalBody.length;
    this.#cap = Math.min(this.#cap, this.#capOf(message));
    handlers.add(member);
  }

  #start(): void {
    const batch = new RunningBatch(this.#take(), this.#shared, this.#deps);
    this.#running.add(batch);
    void batch.run().then(() => {
      this.#running.delete(batch);
      this.#deps.ended();
    });
  }

  #take(): BatchMember[] {
    const members = this.#members;
    this.#members = [];
    this.#bytes = 0;
    this.#cap = Number.POSITIVE_INFINITY;
    this.#cancelWait?.();
    this.#cancelWait = undefined;
    return members;
  }
}
