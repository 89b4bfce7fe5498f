/**
 * Handles receive requests on the leader. A receive waits until messages are available or about to be stored, and is
 * then proposed to the Raft log. Applying it creates a grant: the leases on the messages that it gets. The handler
 * reads the message bodies and replies. If the caller has disconnected by then, the grant is undone.
 */
import type { MonotonicMs, NodeId } from "@kqueuey/base";
import { monotonic, TransientMap } from "@kqueuey/base";
import type { GrantedOutcome, Outcome, QueueId, QueueMachine } from "@kqueuey/queue";
import {
  attemptKeyBytes,
  countUndelayedMessages,
  fencingToken,
  requestIdBytes,
  sequence,
  withoutWorker,
  workerOfReceive,
} from "@kqueuey/queue";
import { type BodyRef, LOST_BODY, type StoreFailure } from "@kqueuey/storage";
import { type EngineReply, failure } from "../api/engine-request.ts";
import type { Ticket } from "../api/ticket.ts";
import type { BudgetedRead } from "../budgets/response-budget.ts";
import { awaitedByGrant } from "../courier/awaited-messages.ts";
import { type DeliveryBarrier, REPEAT_REQUEST } from "../courier/delivery-barrier.ts";
import type { PendingCommand } from "../proposals/proposals.ts";
import type { LostBodies } from "../repair/lost-bodies.ts";
import { bodyRunsOf } from "./body-ranges.ts";
import { emptyGrant } from "./empty-grant.ts";
import { GrantOwnership } from "./grant-ownership.ts";
import { LastReceiveTimes } from "./last-receive-times.ts";
import type { PausedQueues } from "./paused-queues.ts";
import { undoGrantCommand } from "./undo-grant.ts";
import { type Waiter, Waiters } from "./waiters.ts";
import { type Watch, Watches } from "./watches.ts";
import { type WorkerCounts, WorkerEstimates } from "./worker-estimates.ts";

/** The collaborators of {@link ReceiveHandler}. */
export interface ReceiveHandlerDeps {
  /** Returns the number of receives that wait in the other groups of this node. */
  readonly waitingElsewhere?: () => number;
  machine(): QueueMachine;
  readonly barrier: DeliveryBarrier;
  readonly registry: ReceiveRegistry;
  readonly readResponseBodies: BudgetedRead;
  readonly paused: Pick<PausedQueues, "has" | "takeResumed">;
  /** Releases the memory that these body records occupied in the response budget. */
  released(records: readonly Uint8Array[]): void;
  /** Returns the cluster time since which only this node has made grants. */
  leaderSince(): number;
  readonly lost: Pick<LostBodies, "withholdLost">;
  propose(command: Uint8Array, operations: number, pending: PendingCommand | undefined): void;
  later(task: () => void): void;
  failed(failure: StoreFailure): void;
}

/** A validated receive command and its parameters. */
export interface ReceiveRequest {
  readonly command: Uint8Array;
  readonly queue: QueueId;
  readonly maxMessages: number;
  readonly waitMs: number;
  readonly nowMs: MonotonicMs;
}

type Records = readonly Uint8Array[];

interface Receive {
  /** The ticket of the request's latest attempt. */
  ticket: Ticket;
  readonly command: Uint8Array;
  readonly maxMessages: number;
  /** Identifies all attempts of one request. Undefined if the command has no request id or attempt key. */
  readonly requestKey: string | undefined;
  /** The wait deadline of the latest attempt. */
  untilMs: MonotonicMs;
  waiter: Waiter;
  /** The name that the worker gave, or "". */
  readonly worker: string;
}

/**
 * The receives that have not been replied to yet. The replica keeps one registry across periods of leadership, because
 * a body read can outlast a step-down. A retry after a re-election must still attach to that receive, and its serial
 * must not be reused.
 */
export class ReceiveRegistry {
  readonly bySerial: TransientMap<number, Receive> = new TransientMap();
  readonly byRequest: TransientMap<string, Receive> = new TransientMap();
  #serial = 0;

  /** Returns an unused serial, starting at 1. */
  nextSerial(): number {
    this.#serial += 1;
    return this.#serial;
  }
}

/** Handles the receives of one period of leadership. */
export class ReceiveHandler {
  readonly #deps: ReceiveHandlerDeps;
  readonly #waiters: Waiters;
  readonly #watches = new Watches();
  readonly #registry: ReceiveRegistry;
  readonly #woken = new Set<QueueId>();
  /** The grants whose undo proposal was lost. They are retried on the next tick. */
  readonly #undoRetries: GrantedOutcome[] = [];
  /** The receives that have run out of steps. They keep their reservations until `wake` proposes them again. */
  readonly #interrupted: Receive[] = [];
  readonly #ownership = new GrantOwnership();
  readonly #lastReceives = new LastReceiveTimes();
  readonly #workers = new WorkerEstimates();
  #nowMs: MonotonicMs = monotonic(0);

  constructor(waitingMax: number, deps: ReceiveHandlerDeps) {
    this.#waiters = new Waiters(waitingMax, deps.waitingElsewhere);
    this.#registry = deps.registry;
    this.#deps = deps;
  }

  /** The number of receives that are waiting for messages. */
  get waiting(): number {
    return this.#waiters.waiting;
  }

  /** Returns the number of receives that are waiting on a queue, including those that its watches report. */
  waitingFor(queue: QueueId): number {
    return this.#waiters.waitingFor(queue) + this.#watches.pollsFor(queue);
  }

  /** Returns when the queue's last receive arrived, or undefined if none did since this node became leader. */
  lastReceiveMs(queue: QueueId): MonotonicMs | undefined {
    return this.#lastReceives.of(queue);
  }

  /** Estimates the number of a queue's workers. */
  workersOf(queue: QueueId): WorkerCounts {
    const watching = this.#watches.workersFor(queue);
    return { recent: this.#workers.of(queue, this.#nowMs), watching };
  }

  /** Reads bodies for an inspection, within the response budget. `done` receives undefined if the read fails. */
  readBodies(
    refs: readonly BodyRef[],
    done: (records: readonly Uint8Array[] | undefined) => void,
    isObsolete: () => boolean = () => false,
  ): void {
    this.#deps.readResponseBodies(
      refs,
      (result) =>
        this.#deps.later(() => {
          done(result.ok ? result.value : undefined);
          if (result.ok) this.#deps.released(result.value);
          else this.#deps.failed(result.failure);
        }),
      { isObsolete, dropped: () => done(undefined) },
    );
  }

  /** Proposes a receive, queues it as a long poll, or replies immediately. */
  submit(ticket: Ticket, request: ReceiveRequest): void {
    this.#nowMs = request.nowMs;
    // Messages that arrived since the last event-loop iteration belong to the long polls that are already waiting,
    // which normally get them in the next iteration. Serve those long polls now, so that a short poll sees only the
    // remaining messages.
    if (request.waitMs === 0) this.wake(request.nowMs);
    const machine = this.#deps.machine();
    const { queue, maxMessages } = request;
    this.#lastReceives.record(queue, request.nowMs, machine);
    const attempt = attemptKeyBytes(request.command);
    const requestKey = requestKeyOf(request.command, { queue, attempt });
    const deadlineMs = monotonic(request.nowMs + request.waitMs);
    if (this.#attachRetry(requestKey, ticket, deadlineMs)) return;
    const worker = workerOfReceive(request.command);
    this.#workers.onReceive(queue, worker, request.nowMs);
    const waiter: Waiter = {
      queue,
      // On a FIFO queue, a receive reserves one message group, regardless of the group's size.
      maxMessages: machine.attributes(queue)?.fifo === undefined ? maxMessages : 1,
      deadlineMs,
      serial: this.#registry.nextSerial(),
      state: "waiting",
      reserved: 0,
    };
    const { command } = request;
    const untilMs = deadlineMs;
    const receive: Receive = { ticket, command, maxMessages, requestKey, untilMs, waiter, worker };
    // A short poll does not wait for a send that is still being written. At a partition it may be part of a long poll.
    const mayWait = request.waitMs > 0 || machine.partitions.parentOf(queue) !== undefined;
    const incoming = mayWait ? this.#waiters.incoming(queue) : 0;
    const isUnclaimed = !this.#isPaused(queue) && !this.#isDueToWaiters(queue);
    const available = isUnclaimed ? machine.receivable(queue) + incoming : 0;
    const isKnown = machine.isKnownRequest(command);
    const before = isKnown ? machine.grantOfRequest(command) : undefined;
    if (before !== undefined) this.#ownership.share(queue, before, machine);
    const isRetry = isKnown || (attempt !== undefined && machine.isKnownAttempt(queue, attempt));
    // A long poll is woken for the reserved messages that earlier receives leave behind, but a short poll cannot be.
    const mayGetRest =
      request.waitMs === 0 && this.#waiters.mayLeaveMessages(queue, available - incoming);
    // A retry goes through the log even if nothing is available, because it must return the messages that its first
    // attempt leased.
    if (available > this.#waiters.reserved(queue) || mayGetRest || isRetry) {
      this.#register(receive);
      this.#waiters.reserve(waiter, available);
      this.#propose(receive);
    } else if (machine.nextSequence(queue) === undefined) {
      // Group 0 can still describe a queue that has left it, but no message will ever arrive there.
      ticket.reply(rejected("queue-not-found"));
    } else if (machine.partitions.isSealed(queue)) {
      this.#deps.barrier.reply(ticket, rejected("moved"), queue, "dead-letters");
    } else if (request.waitMs === 0) {
      this.#deps.barrier.reply(ticket, this.#emptyGrant(queue), queue, "dead-letters");
    } else if (this.#waiters.full) {
      ticket.reply(failure("THROTTLED", "too many receives are waiting: retry shortly"));
    } else {
      this.#register(receive);
      this.#waiters.wait(waiter);
    }
  }

  /** Replies as soon as a partition has messages that no receive has claimed, or when the watch expires. */
  watch(queue: QueueId, watch: Watch): void {
    this.#lastReceives.record(queue, this.#nowMs, this.#deps.machine());
    this.#watches.add(queue, watch);
    this.#workers.onWatch(queue, this.#watches.workersFor(queue), this.#nowMs);
    this.#answerWatches(queue);
  }

  /** Returns true if an earlier attempt of a valid receive was granted, or is about to be. */
  knows(command: Uint8Array, queue: QueueId): boolean {
    const machine = this.#deps.machine();
    const attempt = attemptKeyBytes(command);
    const key = requestKeyOf(command, { queue, attempt });
    if (key !== undefined && this.#registry.byRequest.has(key)) return true;
    return (
      machine.isKnownRequest(command) ||
      (attempt !== undefined && machine.isKnownAttempt(queue, attempt))
    );
  }

  #answerWatches(queue: QueueId): void {
    const machine = this.#deps.machine();
    const claimed = this.#waiters.reserved(queue);
    const receivable = machine.receivable(queue) + this.#waiters.incoming(queue) - claimed;
    if (machine.nextSequence(queue) === undefined)
      this.#watches.answer(queue, rejected("queue-not-found"));
    else if (receivable > 0 && !this.#isPaused(queue))
      this.#watches.answer(queue, { kind: "watched", receivable });
  }

  /**
   * Attaches a retry to the original receive if that is still in progress, so that one request has one response.
   * Returns true if the retry was attached.
   *
   * Without this, both attempts could be in the log. The second would return the same leases to the client, and the
   * first, whose caller has gone, would then undo them. An original attempt that is only waiting for messages is ended
   * instead, because the retry may have a different wait time.
   */
  #attachRetry(requestKey: string | undefined, ticket: Ticket, untilMs: MonotonicMs): boolean {
    const receive = requestKey === undefined ? undefined : this.#registry.byRequest.get(requestKey);
    if (receive === undefined) return false;
    const { ticket: earlier, waiter } = receive;
    if (this.#waiters.cancel(waiter)) {
      this.#reply(waiter, this.#emptyGrant(waiter.queue));
      return false;
    }
    receive.untilMs = untilMs;
    earlier.receive = 0;
    receive.ticket = ticket;
    ticket.receive = waiter.serial;
    if (!earlier.cancelled) {
      earlier.reply(this.#emptyGrant(waiter.queue));
    }
    return true;
  }

  /**
   * Announces a send that is about to be proposed. Receives that wait for its messages are added to the same entry, so
   * one write both stores and grants them. Receives that arrive during that write are proposed immediately. Returns the
   * callbacks to use instead of `pending`. `send` is the command, or the number of messages that it makes available.
   */
  expectSend(queue: QueueId, send: Uint8Array | number, pending: PendingCommand): PendingCommand {
    const machine = this.#deps.machine();
    // If unreserved messages are already available, no receive will wait for these.
    const isEmpty = machine.receivable(queue) <= this.#waiters.reserved(queue);
    if (!isEmpty && !this.#waiters.isAwaited(queue)) return pending;
    // A limit may withhold the new messages, and the receives would then go through the log for nothing.
    if (machine.jobs.isLimited(queue)) return pending;
    const attributes = machine.attributes(queue);
    if (attributes === undefined) return pending;
    const count =
      typeof send === "number" ? send : countUndelayedMessages(send, attributes.delayMs);
    if (count === 0) return pending;
    this.#waiters.expectSend(queue, count);
    this.#woken.add(queue);
    return {
      settled: (outcome) => {
        this.#waiters.sendFinished(queue, count);
        pending.settled(outcome);
      },
      lost: () => {
        this.#waiters.sendFinished(queue, count);
        pending.lost();
      },
    };
  }

  /** Marks a queue for `wake`, because messages became available, reservations ended or the queue was deleted. */
  markWoken(queue: QueueId): void {
    this.#woken.add(queue);
  }

  /** Proposes the waiting receives for which messages are available, and fails those whose queue was deleted. */
  wake(nowMs: MonotonicMs): void {
    this.#nowMs = nowMs;
    this.#takeResumed();
    if (this.#interrupted.length > 0) this.#resumeInterrupted();
    if (this.#woken.size === 0) return;
    const machine = this.#deps.machine();
    for (const queue of this.#woken) {
      // Delete it first, because the steps below may mark the queue again.
      this.#woken.delete(queue);
      if (this.#waiters.isAwaited(queue) && machine.attributes(queue) === undefined) {
        for (const waiter of this.#waiters.takeAllOf(queue))
          this.#reply(waiter, rejected("queue-deleted"));
      }
      while (!this.#isPaused(queue)) {
        const available = machine.receivable(queue) + this.#waiters.incoming(queue);
        const waiter = this.#waiters.dispatch(queue, available);
        if (waiter === undefined) break;
        const receive = this.#registry.bySerial.get(waiter.serial);
        if (receive !== undefined) this.#propose(receive);
      }
      if (this.#waiters.isAwaited(queue) && machine.partitions.isSealed(queue)) {
        for (const waiter of this.#waiters.takeAllOf(queue)) this.#reply(waiter, rejected("moved"));
      }
      if (this.#watches.has(queue)) this.#answerWatches(queue);
    }
  }

  #resumeInterrupted(): void {
    for (const receive of this.#interrupted.splice(0)) {
      const { waiter } = receive;
      if (this.#isPaused(waiter.queue)) {
        this.#waiters.settle(waiter);
        this.#reply(waiter, this.#emptyGrant(waiter.queue));
      } else this.#propose(receive);
    }
  }

  /** An empty response also reports a limit, so that a worker does not prefetch when the limit lets messages out. */
  #emptyGrant(queue: QueueId): EngineReply {
    return emptyGrant(queue, this.#deps.machine().jobs.isNearLimit(queue) ? "limited" : undefined);
  }

  #takeResumed(): void {
    for (const queue of this.#deps.paused.takeResumed()) this.#woken.add(queue);
  }

  #isPaused(queue: QueueId): boolean {
    return this.#deps.paused.has(queue) || this.#deps.machine().isPaused(queue);
  }

  /**
   * Returns true if the queue's new messages belong to the waiting receives, which get them in the next event-loop
   * iteration.
   */
  #isDueToWaiters(queue: QueueId): boolean {
    this.#takeResumed();
    return this.#woken.has(queue) && this.#waiters.isAwaited(queue);
  }

  /** Retries lost undo proposals and ends the long polls whose wait time has expired. */
  tick(nowMs: MonotonicMs): void {
    this.#nowMs = nowMs;
    this.#watches.tick(nowMs);
    for (const grant of this.#undoRetries.splice(0)) this.undo(grant);
    for (;;) {
      const waiter = this.#waiters.takeExpired(nowMs);
      if (waiter === undefined) return;
      this.#reply(waiter, this.#emptyGrant(waiter.queue));
    }
  }

  /** Drops a waiting receive whose caller has gone. */
  cancel(ticket: Ticket): void {
    const receive = this.#registry.bySerial.get(ticket.receive);
    if (receive !== undefined && this.#waiters.cancel(receive.waiter)) this.#unregister(receive);
  }

  /** Ends every waiting receive with an empty response. */
  endAll(): void {
    for (const waiter of this.#waiters.takeAll())
      this.#reply(waiter, this.#emptyGrant(waiter.queue));
  }

  /** Redirects all waiting receives to the next leader after a step-down. */
  loseAll(leader: NodeId | 0): void {
    this.#watches.answerAll({ kind: "not-leader", leader });
    const interrupted = this.#interrupted.splice(0).map(({ waiter }) => waiter);
    for (const waiter of [...interrupted, ...this.#waiters.takeAll()]) {
      const receive = this.#registry.bySerial.get(waiter.serial);
      if (receive === undefined) continue;
      this.#unregister(receive);
      receive.ticket.reply({ kind: "not-leader", leader });
    }
  }

  #register(receive: Receive): void {
    this.#registry.bySerial.set(receive.waiter.serial, receive);
    if (receive.worker === "") this.#workers.countUnnamed(receive.waiter.queue, 1);
    receive.ticket.receive = receive.waiter.serial;
    if (receive.requestKey !== undefined) this.#registry.byRequest.set(receive.requestKey, receive);
  }

  #unregister(receive: Receive): void {
    if (this.#registry.bySerial.delete(receive.waiter.serial) && receive.worker === "")
      this.#workers.countUnnamed(receive.waiter.queue, -1);
    receive.ticket.receive = 0;
    if (receive.requestKey !== undefined) this.#registry.byRequest.delete(receive.requestKey);
  }

  /** Replies to a receive that has been removed from its wait queue. */
  #reply(waiter: Waiter, reply: EngineReply): void {
    const receive = this.#registry.bySerial.get(waiter.serial);
    if (receive === undefined) return;
    this.#unregister(receive);
    this.#deps.barrier.reply(receive.ticket, reply, waiter.queue, "dead-letters");
  }

  #propose(receive: Receive): void {
    const keepsHistory = this.#deps.machine().history.isKept(receive.waiter.queue);
    const command = keepsHistory ? receive.command : withoutWorker(receive.command);
    this.#deps.propose(command, receive.maxMessages, {
      settled: (outcome) => this.#onApplied(receive, outcome),
      lost: () => {
        this.#waiters.settle(receive.waiter);
        // This node may remain leader, in which case the reserved messages are available to other receives.
        this.#woken.add(receive.waiter.queue);
        this.#unregister(receive);
        receive.ticket.reply({ kind: "not-leader", leader: 0 });
      },
    });
  }

  #onApplied(receive: Receive, outcome: Outcome): void {
    const { waiter } = receive;
    // Even a short poll continues, because a message may be available behind those that the receive has passed over.
    if (outcome.kind === "granted" && outcome.isInterrupted === true && !receive.ticket.cancelled) {
      this.#interrupted.push(receive);
      return;
    }
    this.#waiters.settle(waiter);
    this.#woken.add(waiter.queue);
    if (outcome.kind !== "granted") {
      this.#unregister(receive);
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
      this.#reply(waiter, { kind: "granted", grant: outcome, records: [], checked: true });
    }
  }

  /** Reads the bodies and replies. The receive stays registered until then, so that a retry can attach to it. */
  #deliver(receive: Receive, grant: GrantedOutcome): void {
    if (receive.ticket.cancelled) {
      this.#unregister(receive);
      this.undo(grant);
      return;
    }
    const grantedMs = this.#nowMs;
    let returned = false;
    const read = (result: Parameters<Parameters<BudgetedRead>[1]>[0]): void => {
      const respond = (): void => {
        if (!result.ok) {
          this.#unregister(receive);
          this.undo(grant);
          receive.ticket.reply(
            failure(
              "UNAVAILABLE",
              "the leader could not read the message bodies: retry the request",
            ),
          );
          this.#deps.failed(result.failure);
        } else if (this.#deps.barrier.isClear(grant.queueId))
          this.#respond(receive, grant, result.value, grantedMs);
        else this.#respondAfterBarrier(receive, grant, result.value, grantedMs);
      };
      // The store completes a cached read synchronously. A disk read completes outside a run and must be deferred.
      if (returned) this.#deps.later(respond);
      else respond();
    };
    this.#deps.readResponseBodies(bodyRunsOf(grant), read, {
      isObsolete: () => receive.ticket.cancelled || !this.#isHeld(grant),
      dropped: () => {
        this.#unregister(receive);
        this.undo(grant);
        if (receive.ticket.cancelled) return;
        receive.ticket.reply(
          failure(
            "UNAVAILABLE",
            "the lease expired while waiting for memory behind larger responses: retry the request",
          ),
        );
      },
    });
    returned = true;
  }

  /**
   * The bodies are read before the wait, because a receive with a lease of 0 ms can dead-letter its own messages. They
   * wait as copies outside the response budget, which the courier needs to end the wait.
   */
  #respondAfterBarrier(
    receive: Receive,
    grant: GrantedOutcome,
    read: Records,
    grantedMs: number,
  ): void {
    const isFifo = this.#deps.machine().attributes(grant.queueId)?.fifo !== undefined;
    const awaited = awaitedByGrant(grant, { isFifo, maxMessages: receive.maxMessages });
    const bytes = read.reduce((sum, { length }) => sum + length, 0);
    let records = read;
    const isWaiting = this.#deps.barrier.wait({ bytes, ...awaited }, (end) => {
      // The next leader could not replay a grant whose leases have already ended.
      if (end !== "stepped-down" || grant.leaseMs === 0)
        this.#respond(receive, grant, records, grantedMs);
      else {
        this.#deps.released(records);
        this.#reply(receive.waiter, REPEAT_REQUEST);
      }
    });
    if (!isWaiting) return;
    records = read.map((record) => (record === LOST_BODY ? record : new Uint8Array(record)));
    this.#deps.released(read);
  }

  #respond(receive: Receive, grant: GrantedOutcome, records: Records, grantedMs: number): void {
    this.#unregister(receive);
    if (receive.ticket.cancelled) {
      this.#deps.released(records);
      this.undo(grant);
      return;
    }
    // The read may take seconds if corrupt bodies have to be repaired from peers.
    const reply = this.#deps.lost.withholdLost(grant, records, this.#nowMs - grantedMs);
    // If lost bodies were removed, the reply has a new array, so the caller cannot release the original one.
    if (reply.records !== records) this.#deps.released(records);
    receive.ticket.reply(reply);
  }

  /** Returns true if all messages of a grant still exist and are leased under its tokens. */
  #isHeld({ queueId, sequences, tokens }: GrantedOutcome): boolean {
    const machine = this.#deps.machine();
    return sequences.every((number, i) => {
      const token = fencingToken(tokens[i] ?? 0);
      return machine.grantedAt(queueId, sequence(number), token) !== undefined;
    });
  }

  /** Returns true if these undelivered leases may still be undone. See grant-ownership.ts. */
  mayUndo(queue: QueueId, leases: Pick<GrantedOutcome, "sequences" | "tokens">): boolean {
    const at = { machine: this.#deps.machine(), leaderSince: this.#deps.leaderSince() };
    return leases.sequences.every((number, i) => {
      const lease = { sequence: sequence(number), token: fencingToken(leases.tokens[i] ?? 0) };
      return this.#ownership.mayUndo(queue, lease, at);
    });
  }

  /**
   * Undoes an undelivered grant, which makes its messages available and restores their receive counts. A replayed grant
   * is never undone, because an earlier attempt may have delivered it to the client. If none did, its leases expire at
   * their deadlines.
   */
  undo(grant: GrantedOutcome): void {
    if (grant.replayed || !this.mayUndo(grant.queueId, grant)) return;
    this.#deps.propose(undoGrantCommand(grant), grant.count, {
      settled: () => undefined,
      lost: () => this.#undoRetries.push(grant),
    });
  }
}

/** Returns a map key from the attempt key or else the request id, or undefined if the command has neither. */
function requestKeyOf(
  command: Uint8Array,
  of: { readonly queue: QueueId; readonly attempt: Uint8Array | undefined },
): string | undefined {
  const { queue, attempt } = of;
  if (attempt !== undefined) return `attempt ${queue} ${textOf(attempt)}`;
  const id = requestIdBytes(command);
  return id === undefined ? undefined : textOf(id);
}

/** Packs bytes into a string, two per character. */
function textOf(bytes: Uint8Array): string {
  let text = "";
  for (let at = 0; at < bytes.length; at += 2) {
    text += String.fromCharCode((bytes[at] ?? 0) | ((bytes[at + 1] ?? 0) << 8));
  }
  return text;
}

function rejected(reason: "queue-not-found" | "queue-deleted" | "moved"): EngineReply {
  return { kind: "outcome", outcome: { kind: "rejected", reason } };
}
