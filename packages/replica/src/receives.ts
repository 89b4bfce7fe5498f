/**
 * Receives on the leader, from arrival to answer: wait until messages are there or on their way, go through the log,
 * read the bodies, answer; and undo a grant whose asker is gone before the answer left.
 */
import type { LogIndex, MonotonicMs, NodeId } from "@kqueuey/base";
import { clusterTime, duration, logIndex, monotonic, TransientMap } from "@kqueuey/base";
import type { GrantedOutcome, Outcome, QueueId, QueueMachine } from "@kqueuey/queue";
import {
  attemptKeyBytes,
  countUndelayedMessages,
  fencingToken,
  requestIdBytes,
  sequence,
} from "@kqueuey/queue";
import type { BodyRef, StoreFailure } from "@kqueuey/storage";
import type { ReadAnswer } from "./answer-room.ts";
import { type EngineReply, failure, type Granted } from "./engine-request.ts";
import { giveBackCommand } from "./give-back.ts";
import { GrantOwnership } from "./grant-ownership.ts";
import { AskedTimes } from "./look/asked-times.ts";
import type { LostBodies } from "./lost-bodies.ts";
import type { PausedQueues } from "./paused-queues.ts";
import type { Pending } from "./proposals.ts";
import type { Ticket } from "./ticket.ts";
import { type Waiter, Waiters } from "./waiters.ts";

export interface ReceivesOutside {
  machine(): QueueMachine;
  readonly readAnswer: ReadAnswer;
  readonly paused: Pick<PausedQueues, "has" | "takeResumed">;
  /** Bodies that were read are of no use to anybody. */
  released(records: readonly Uint8Array[]): void;
  /** Cluster time from which on this node alone has granted. */
  ledSince(): number;
  readonly lost: Pick<LostBodies, "sift">;
  propose(command: Uint8Array, operations: number, pending: Pending | undefined): void;
  later(task: () => void): void;
  failed(failure: StoreFailure): void;
}

/** A receive as it arrives. */
export interface ReceiveRequest {
  readonly command: Uint8Array;
  readonly queue: QueueId;
  readonly maxMessages: number;
  readonly waitMs: number;
  readonly nowMs: MonotonicMs;
}

interface Receive {
  /** Of the last try of the request. */
  ticket: Ticket;
  readonly command: Uint8Array;
  readonly maxMessages: number;
  /** Equal for all tries of a request; undefined when it can't be recognised. */
  readonly requestKey: string | undefined;
  /** How long the last try waits. */
  untilMs: MonotonicMs;
  waiter: Waiter;
}

export class Receives {
  readonly #outside: ReceivesOutside;
  readonly #waiters: Waiters;
  readonly #bySerial = new TransientMap<number, Receive>();
  readonly #byRequest = new TransientMap<string, Receive>();
  readonly #woken = new Set<QueueId>();
  /** Grants to give back that the log did not take. */
  #refused: GrantedOutcome[] = [];
  readonly #handOvers = new GrantOwnership();
  readonly #asked = new AskedTimes();
  #serial = 0;
  #nowMs: MonotonicMs = monotonic(0);

  constructor(waitingMax: number, outside: ReceivesOutside) {
    this.#waiters = new Waiters(waitingMax);
    this.#outside = outside;
  }

  /** Receives that wait for messages. */
  get waiting(): number {
    return this.#waiters.waiting;
  }

  /** Receives of a queue that wait for messages. */
  waitingFor(queue: QueueId): number {
    return this.#waiters.waitingFor(queue);
  }

  /** When the last receive of a queue came; undefined: none since this node leads. */
  askedMs(queue: QueueId): MonotonicMs | undefined {
    return this.#asked.of(queue);
  }

  /** Bodies for who takes no message: in the turn of those that are delivered. Undefined when they can't be read. */
  readBodies(
    refs: readonly BodyRef[],
    done: (records: readonly Uint8Array[] | undefined) => void,
  ): void {
    this.#outside.readAnswer(
      refs,
      (result) =>
        this.#outside.later(() => {
          done(result.ok ? result.value : undefined);
          if (result.ok) this.#outside.released(result.value);
          else this.#outside.failed(result.failure);
        }),
      { isVoid: () => false, dropped: () => done(undefined) },
    );
  }

  submit(ticket: Ticket, request: ReceiveRequest): void {
    this.#nowMs = request.nowMs;
    // Messages may have come since the last turn: they are for those who wait already, and they get them together with
    // what else comes until the next one. Who wants an answer at once has what these leave.
    if (request.waitMs === 0) this.wake(request.nowMs);
    const machine = this.#outside.machine();
    const { queue, maxMessages } = request;
    this.#asked.note(queue, request.nowMs, machine);
    const attempt = attemptKeyBytes(request.command);
    const requestKey = requestKeyOf(request.command, { queue, attempt });
    const deadlineMs = monotonic(request.nowMs + request.waitMs);
    if (this.#takeOver(requestKey, ticket, deadlineMs)) return;
    this.#serial += 1;
    const waiter: Waiter = {
      queue,
      // Of a FIFO queue it is promised a group, however many messages that has.
      maxMessages: machine.attributes(queue)?.fifo === undefined ? maxMessages : 1,
      deadlineMs,
      serial: this.#serial,
      state: "waiting",
      promised: 0,
    };
    const { command } = request;
    const untilMs = deadlineMs;
    const receive: Receive = { ticket, command, maxMessages, requestKey, untilMs, waiter };
    // Who wants an answer at once is not kept waiting for a send that is being written.
    const coming = request.waitMs > 0 ? this.#waiters.coming(queue) : 0;
    const isLeft = !this.#outside.paused.has(queue) && !this.#isForOthers(queue);
    const available = isLeft ? machine.receivable(queue) + coming : 0;
    const isKnown = machine.isKnownRequest(command);
    const before = isKnown ? machine.grantOfRequest(command) : undefined;
    if (before !== undefined) this.#handOvers.share(queue, before, machine);
    const isRetry = isKnown || (attempt !== undefined && machine.isKnownAttempt(queue, attempt));
    // A retry goes through the log although nothing is available: what it was granted is in flight.
    if (available > this.#waiters.promised(queue) || isRetry) {
      this.#keep(receive);
      this.#waiters.promise(waiter, available);
      this.#propose(receive);
    } else if (machine.describe(queue) === undefined) {
      ticket.reply(notFound());
    } else if (request.waitMs === 0) {
      ticket.reply(nothing(queue));
    } else if (this.#waiters.full) {
      ticket.reply(failure("THROTTLED", "too many receives are waiting: try again shortly"));
    } else {
      this.#keep(receive);
      this.#waiters.wait(waiter);
    }
  }

  /**
   * A retry of a receive that is still in hand takes its place: one request has one answer. Were both in the log, the
   * first could be undone, because its asker is gone, after the second was answered with the same leases. One that
   * only waits for messages makes way instead: the retry may wait for another time, or not at all.
   */
  #takeOver(requestKey: string | undefined, ticket: Ticket, untilMs: MonotonicMs): boolean {
    const receive = requestKey === undefined ? undefined : this.#byRequest.get(requestKey);
    if (receive === undefined) return false;
    const { ticket: earlier, waiter } = receive;
    if (this.#waiters.cancel(waiter)) {
      this.#answer(waiter, nothing(waiter.queue));
      return false;
    }
    receive.untilMs = untilMs;
    earlier.receive = 0;
    receive.ticket = ticket;
    ticket.receive = waiter.serial;
    if (!earlier.cancelled) {
      earlier.reply(nothing(waiter.queue));
    }
    return true;
  }

  /**
   * A send is about to be proposed. Receives that wait for its messages follow it into the same entry, so that they
   * are delivered by the write that stores them; those that come while it is being written follow it as soon as they
   * are here. Gives whom to tell of the outcome in place of `pending`.
   */
  expect(queue: QueueId, send: Uint8Array, pending: Pending): Pending {
    const machine = this.#outside.machine();
    // Where other messages are there for whoever comes, nobody will wait for these.
    const isEmpty = machine.receivable(queue) <= this.#waiters.promised(queue);
    if (!isEmpty && !this.#waiters.isAwaited(queue)) return pending;
    const attributes = machine.attributes(queue);
    const count = attributes === undefined ? 0 : countUndelayedMessages(send, attributes.delayMs);
    if (count === 0) return pending;
    this.#waiters.expect(queue, count);
    this.#woken.add(queue);
    return {
      settled: (outcome) => {
        this.#waiters.arrived(queue, count);
        pending.settled(outcome);
      },
      lost: () => {
        this.#waiters.arrived(queue, count);
        pending.lost();
      },
    };
  }

  /** Messages of the queue became available, or promised ones free again, or the queue went. */
  woke(queue: QueueId): void {
    this.#woken.add(queue);
  }

  /** Proposes the receives that messages are there for, and ends those whose queue is gone. */
  wake(nowMs: MonotonicMs): void {
    this.#nowMs = nowMs;
    this.#takeResumed();
    if (this.#woken.size === 0) return;
    const machine = this.#outside.machine();
    for (const queue of this.#woken) {
      // First: what happens here may wake it again.
      this.#woken.delete(queue);
      if (this.#waiters.isAwaited(queue) && machine.attributes(queue) === undefined) {
        for (const waiter of this.#waiters.takeAllOf(queue)) this.#answer(waiter, notFound());
      }
      while (!this.#outside.paused.has(queue)) {
        const available = machine.receivable(queue) + this.#waiters.coming(queue);
        const waiter = this.#waiters.letGo(queue, available);
        if (waiter === undefined) break;
        const receive = this.#bySerial.get(waiter.serial);
        if (receive !== undefined) this.#propose(receive);
      }
    }
  }

  #takeResumed(): void {
    for (const queue of this.#outside.paused.takeResumed()) this.#woken.add(queue);
  }

  /** Whether what the queue has is for those who wait already: they get it in the next turn. */
  #isForOthers(queue: QueueId): boolean {
    this.#takeResumed();
    return this.#woken.has(queue) && this.#waiters.isAwaited(queue);
  }

  tick(nowMs: MonotonicMs): void {
    this.#nowMs = nowMs;
    for (const grant of this.#refused.splice(0)) this.undo(grant);
    for (;;) {
      const waiter = this.#waiters.takeExpired(nowMs);
      if (waiter === undefined) return;
      this.#answer(waiter, nothing(waiter.queue));
    }
  }

  /** The asker is gone. */
  cancel(ticket: Ticket): void {
    const receive = this.#bySerial.get(ticket.receive);
    if (receive !== undefined && this.#waiters.cancel(receive.waiter)) this.#forget(receive);
  }

  /** Answers every waiting receive with nothing. */
  endAll(): void {
    for (const waiter of this.#waiters.takeAll()) this.#answer(waiter, nothing(waiter.queue));
  }

  /** Leadership is gone: whoever waits asks the next leader. */
  loseAll(leader: NodeId | 0): void {
    for (const waiter of this.#waiters.takeAll()) {
      const receive = this.#bySerial.get(waiter.serial);
      if (receive === undefined) continue;
      this.#forget(receive);
      receive.ticket.reply({ kind: "not-leader", leader });
    }
    this.#woken.clear();
    this.#refused = [];
    this.#handOvers.clear();
    this.#asked.clear();
  }

  #keep(receive: Receive): void {
    this.#bySerial.set(receive.waiter.serial, receive);
    receive.ticket.receive = receive.waiter.serial;
    if (receive.requestKey !== undefined) this.#byRequest.set(receive.requestKey, receive);
  }

  #forget(receive: Receive): void {
    this.#bySerial.delete(receive.waiter.serial);
    receive.ticket.receive = 0;
    if (receive.requestKey !== undefined) this.#byRequest.delete(receive.requestKey);
  }

  /** Of a receive that left the line. */
  #answer(waiter: Waiter, reply: EngineReply): void {
    const receive = this.#bySerial.get(waiter.serial);
    if (receive === undefined) return;
    this.#forget(receive);
    receive.ticket.reply(reply);
  }

  #propose(receive: Receive): void {
    this.#outside.propose(receive.command, receive.maxMessages, {
      settled: (outcome) => this.#settled(receive, outcome),
      lost: () => {
        this.#waiters.settle(receive.waiter);
        // This node may lead on, and what was promised here is there for those who wait.
        this.#woken.add(receive.waiter.queue);
        this.#forget(receive);
        receive.ticket.reply({ kind: "not-leader", leader: 0 });
      },
    });
  }

  #settled(receive: Receive, outcome: Outcome): void {
    const { waiter } = receive;
    this.#waiters.settle(waiter);
    this.#woken.add(waiter.queue);
    if (outcome.kind !== "granted") {
      this.#forget(receive);
      receive.ticket.reply({ kind: "outcome", outcome });
      return;
    }
    if (outcome.count > 0) {
      this.#deliver(receive, outcome);
      return;
    }
    const { ticket, untilMs } = receive;
    if (!ticket.cancelled && !outcome.replayed && untilMs > this.#nowMs) {
      receive.waiter = { ...waiter, deadlineMs: untilMs };
      this.#waiters.putBack(receive.waiter);
    } else {
      this.#forget(receive);
      receive.ticket.reply({ kind: "granted", grant: outcome, records: [], checked: true });
    }
  }

  /** The receive stays known until it is answered: whoever tries again until then is answered in its place. */
  #deliver(receive: Receive, grant: GrantedOutcome): void {
    if (receive.ticket.cancelled) {
      this.#forget(receive);
      this.undo(grant);
      return;
    }
    const refs: BodyRef[] = [];
    for (let i = 0; i < grant.count; i++) {
      const entry: LogIndex = logIndex(grant.entries[i] ?? 0);
      refs.push({ entry, offset: grant.offsets[i] ?? 0 });
    }
    const grantedMs = this.#nowMs;
    let returned = false;
    const read = (result: Parameters<Parameters<ReadAnswer>[1]>[0]): void => {
      const answer = (): void => {
        this.#forget(receive);
        const { ticket } = receive;
        if (!result.ok) {
          this.undo(grant);
          ticket.reply(failure("UNAVAILABLE", "the bodies cannot be read here: try again"));
          this.#outside.failed(result.failure);
        } else if (ticket.cancelled) {
          this.#outside.released(result.value);
          this.undo(grant);
        } else {
          // Reading may take seconds: the others are asked for what is damaged here.
          const passedMs = this.#nowMs - grantedMs;
          const reply = this.#outside.lost.sift(grant, result.value, passedMs);
          // What is left beside lost ones is a list of its own: nobody will let go of the one that was read.
          if (reply.records !== result.value) this.#outside.released(result.value);
          ticket.reply(reply);
        }
      };
      // From memory the store answers before it returns; from disk the answer is an event.
      if (returned) this.#outside.later(answer);
      else answer();
    };
    this.#outside.readAnswer(refs, read, {
      isVoid: () => receive.ticket.cancelled || !this.#isHeld(grant),
      dropped: () => {
        this.#forget(receive);
        this.undo(grant);
        if (receive.ticket.cancelled) return;
        receive.ticket.reply(failure("UNAVAILABLE", "larger answers took too long: try again"));
      },
    });
    returned = true;
  }

  /** Whether all messages of a grant are still there and leased by it. */
  #isHeld({ queueId, sequences, tokens }: GrantedOutcome): boolean {
    const machine = this.#outside.machine();
    return sequences.every((number, i) => {
      const token = fencingToken(tokens[i] ?? 0);
      return machine.grantedAt(queueId, sequence(number), token) !== undefined;
    });
  }

  /** Whether leases that somebody could not hand over are still his to give back. */
  mayGiveBack(queue: QueueId, leases: Pick<GrantedOutcome, "sequences" | "tokens">): boolean {
    const at = { machine: this.#outside.machine(), ledSince: this.#outside.ledSince() };
    return leases.sequences.every((number, i) => {
      const lease = { sequence: sequence(number), token: fencingToken(leases.tokens[i] ?? 0) };
      return this.#handOvers.mayUndo(queue, lease, at);
    });
  }

  /**
   * Gives back what nobody saw: the messages are available at once and their counts are as before. Not what a retry
   * was answered with again: another try of the same request may have been answered before, and its client holds
   * these leases; if none was, their deadlines end them.
   */
  undo(grant: GrantedOutcome): void {
    if (grant.replayed || !this.mayGiveBack(grant.queueId, grant)) return;
    this.#outside.propose(giveBackCommand(grant), grant.count, {
      settled: () => undefined,
      lost: () => this.#refused.push(grant),
    });
  }
}

/** The attempt's or else the request id's bytes, as a key; undefined when the command has neither. */
function requestKeyOf(
  command: Uint8Array,
  of: { readonly queue: QueueId; readonly attempt: Uint8Array | undefined },
): string | undefined {
  const { queue, attempt } = of;
  if (attempt !== undefined) return `attempt ${queue} ${textOf(attempt)}`;
  const id = requestIdBytes(command);
  return id === undefined ? undefined : textOf(id);
}

/** Two bytes in each character. */
function textOf(bytes: Uint8Array): string {
  let text = "";
  for (let at = 0; at < bytes.length; at += 2) {
    text += String.fromCharCode((bytes[at] ?? 0) | ((bytes[at + 1] ?? 0) << 8));
  }
  return text;
}

function notFound(): EngineReply {
  return { kind: "outcome", outcome: { kind: "refused", reason: "queue-not-found" } };
}

/** The answer without messages. */
function nothing(queue: QueueId): Granted {
  const grant: GrantedOutcome = {
    kind: "granted",
    queueId: queue,
    replayed: false,
    grantFirst: 0,
    grantCount: 0,
    count: 0,
    leaseMs: duration(0),
    nowMs: clusterTime(0),
    sequences: new Float64Array(0),
    entries: new Float64Array(0),
    offsets: new Uint32Array(0),
    tokens: new Float64Array(0),
    deadlines: new Float64Array(0),
    receiveCounts: new Uint32Array(0),
    firstReceived: new Float64Array(0),
    originQueues: undefined,
    originSequences: undefined,
    sourceQueues: undefined,
  };
  return { kind: "granted", grant, records: [], checked: true };
}
