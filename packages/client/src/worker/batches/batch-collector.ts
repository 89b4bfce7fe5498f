/**
 * Collects a worker's messages into batches, and starts each batch when it is full or has waited long enough.
 *
 * One batch fills at a time, and only while a concurrency slot is free for it. Its messages therefore never wait for
 * another handler, and the worker prefetches nothing.
 */

import { RELAXED_LIMITS } from "@kqueuey/contract";
import type { DeliveredMessage } from "../../consumer/delivered-message.ts";
import type { Pacing } from "../../consumer/receiver.ts";
import type { ActiveHandlers } from "../active-handlers.ts";
import type { DeadLetters } from "../dead-letters.ts";
import type { GroupSequencer } from "../group-sequencer.ts";
import type { HandlerOutputs } from "../handler-outputs.ts";
import type { Releaser } from "../releaser.ts";
import { BatchMember } from "./batch-member.ts";
import { CallPacer } from "./call-pacer.ts";
import { InFlightLimits, type InFlightLimitsDeps } from "./in-flight-limits.ts";
import { RunningBatch, type RunningBatchDeps } from "./running-batch.ts";

interface BatchCollectorDeps extends RunningBatchDeps, InFlightLimitsDeps {
  readonly handlers: ActiveHandlers;
  readonly outputs: HandlerOutputs;
  readonly releaser: Releaser;
  readonly deadLetters: DeadLetters;
  /** Set for FIFO queues only. */
  readonly groups: GroupSequencer | undefined;
  pacing(): Pacing;
  /** Called when a batch has freed its slot. */
  ended(): void;
}

/** The batches of one worker. */
export class BatchCollector {
  readonly #deps: BatchCollectorDeps;
  readonly #pacer: CallPacer;
  readonly #limits: InFlightLimits;
  readonly #running = new Set<RunningBatch>();
  /** The batch that is filling, and the total size of its bodies. */
  #members: BatchMember[] = [];
  #bytes = 0;
  #cancelWait: (() => void) | undefined;
  /** Whether the latest message had to run alone. Such messages often arrive together. */
  #wasAlone = false;

  constructor(deps: BatchCollectorDeps) {
    this.#deps = deps;
    this.#pacer = new CallPacer(deps.timers);
    this.#limits = new InFlightLimits(deps);
  }

  /** The number of batches that occupy a slot. */
  get running(): number {
    return this.#running.size;
  }

  /** The number of messages in the batch that is filling. */
  get filling(): number {
    return this.#members.length;
  }

  /** How many messages the next poll should request. One FIFO response can fill only one batch if it has one group. */
  get pollMessages(): number {
    const free = this.freeSlots;
    if (free === 0 || this.#wasAlone) return free;
    return (this.#deps.isFifo ? 1 : free) * this.#deps.definition.maxMessages - this.filling;
  }

  /** How many bytes it should request. A FIFO group gives no second response, so the first must overfill the batch. */
  get pollBytes(): number {
    const bytes = (this.#deps.isFifo ? 2 : this.freeSlots) * this.#deps.definition.maxBytes;
    return Math.min(bytes - this.#bytes, RELAXED_LIMITS.receiveBytes.max);
  }

  get freeSlots(): number {
    return Math.ceil(this.#deps.settings.concurrency) - this.running;
  }

  /** A redelivery runs alone on its last attempt, because its earlier batches may have crashed the process. */
  runsAlone(message: DeliveredMessage): boolean {
    return message.receiveCount > 1 && this.#deps.deadLetters.isLastAttempt(message);
  }

  /**
   * Adds a message and the later messages of its FIFO group. A slot must be free. If the message does not fit, this
   * starts the batch without it and returns false.
   */
  add(message: DeliveredMessage, nowMs: number): boolean {
    const { definition, groups, releaser } = this.#deps;
    this.#wasAlone = this.runsAlone(message);
    if (this.filling > 0 && !this.#fits(message)) {
      this.#start();
      return false;
    }
    this.#append(message, nowMs);
    let isFull = this.#wasAlone;
    // From here on the batch keeps the group in order. The cluster withholds the group while any of it is in flight.
    for (const later of groups?.remove(message) ?? []) {
      isFull ||= !this.#fits(later);
      if (isFull) releaser.releaseUnprocessed(later);
      else this.#append(later, nowMs);
    }
    if (isFull || this.filling >= definition.maxMessages || this.#bytes >= definition.maxBytes)
      this.#start();
    return true;
  }

  /** Starts the batch that is filling, or lets it wait. The worker calls this when it has added all its messages. */
  startOrWait(): void {
    const members = this.#members;
    if (members.length === 0) return;
    const { maxWaitMs, maxMessages } = this.#deps.definition;
    if (maxWaitMs === 0) {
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
  }

  /** Keeps the messages of a group out of all further calls. */
  holdGroup(groupId: string | undefined): void {
    for (const member of this.#deps.handlers.all)
      if (member instanceof BatchMember && member.message.groupId === groupId)
        member.isOnHold = true;
  }

  #fits(message: DeliveredMessage): boolean {
    const { maxMessages, maxBytes } = this.#deps.definition;
    const bytes = this.#bytes + message.originalBody.length;
    return this.filling < maxMessages && bytes <= maxBytes && !this.runsAlone(message);
  }

  #append(message: DeliveredMessage, nowMs: number): void {
    const { leases, outputs, handlers } = this.#deps;
    const member = new BatchMember(message, leases, outputs, nowMs);
    member.position = this.#members.push(member) - 1;
    this.#bytes += message.originalBody.length;
    handlers.add(member);
  }

  #start(): void {
    const batch = new RunningBatch(this.#take(), this.#pacer, this.#deps);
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
    this.#cancelWait?.();
    this.#cancelWait = undefined;
    return members;
  }
}
