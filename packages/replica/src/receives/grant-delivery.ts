/**
 * Delivers a grant, the leases that an applied receive has got: reads the message bodies, waits at the delivery barrier
 * and replies. If the caller has disconnected by then, the grant is undone.
 */

import type { MonotonicMs } from "@kqueuey/base";
import { fencingToken, type GrantedOutcome, type QueueId, sequence } from "@kqueuey/queue";
import { LOST_BODY, type StoreFailure } from "@kqueuey/storage";
import { type EngineReply, failure } from "../api/engine-request.ts";
import type { BudgetedRead } from "../budgets/response-budget.ts";
import { awaitedByGrant } from "../courier/awaited-messages.ts";
import type { DeliveryBarrier } from "../courier/delivery-barrier.ts";
import { REPEAT_REQUEST } from "../courier/reply-waits.ts";
import type { LeaderContext } from "../proposals/leader-context.ts";
import type { LostBodies } from "../repair/lost-bodies.ts";
import { bodyRangesOf } from "./body-ranges.ts";
import { type EmptyReporter, emptyReply } from "./empty-grant.ts";
import { GrantOwnership } from "./grant-ownership.ts";
import type { Receive } from "./receive-registry.ts";
import { undoGrantCommand } from "./undo-grant.ts";
import type { Waiter } from "./waiters.ts";

/** The collaborators of {@link GrantDelivery}. */
export interface GrantDeliveryDeps extends Pick<LeaderContext, "machine" | "propose"> {
  readonly barrier: DeliveryBarrier;
  readonly readResponseBodies: BudgetedRead;
  /** Releases the memory that these body records occupied in the response budget. */
  released(records: readonly Uint8Array[]): void;
  /** Returns the cluster time since which only this node has made grants. */
  leaderSince(): number;
  readonly lost: Pick<LostBodies, "withholdLost">;
  later(task: () => void): void;
  failed(failure: StoreFailure): void;
}

/** The callbacks into the handler that has registered the receives. */
interface RegisteredReceives {
  nowMs(): MonotonicMs;
  unregister(receive: Receive): void;
  /** Unregisters a receive and replies to it. */
  reply(waiter: Waiter, reply: EngineReply): void;
  readonly reportEmpty: EmptyReporter;
}

type Records = readonly Uint8Array[];

/** Delivers or undoes the grants of one period of leadership. */
export class GrantDelivery {
  readonly ownership: GrantOwnership = new GrantOwnership();
  readonly #deps: GrantDeliveryDeps;
  readonly #receives: RegisteredReceives;
  /** The grants whose undo proposal was lost. They are retried on the next tick. */
  readonly #undoRetries: GrantedOutcome[] = [];

  constructor(deps: GrantDeliveryDeps, receives: RegisteredReceives) {
    this.#deps = deps;
    this.#receives = receives;
  }

  /** Retries the undo proposals that were lost. */
  tick(): void {
    for (const grant of this.#undoRetries.splice(0)) this.undo(grant);
  }

  /** Reads the bodies and replies. The receive stays registered until then, so that a retry can attach to it. */
  deliver(receive: Receive, grant: GrantedOutcome): void {
    if (receive.ticket.cancelled) {
      this.#receives.unregister(receive);
      this.undo(grant);
      return;
    }
    const grantedMs = this.#receives.nowMs();
    let returned = false;
    const read = (result: Parameters<Parameters<BudgetedRead>[1]>[0]): void => {
      const respond = (): void => {
        if (!result.ok) {
          this.#receives.unregister(receive);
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
    this.#deps.readResponseBodies(bodyRangesOf(grant), read, {
      isObsolete: () => receive.ticket.cancelled || !this.#isHeld(grant),
      // The budget is shared by all groups, so this call can come from outside this replica's run.
      dropped: () => this.#deps.later(() => this.#drop(receive, grant)),
    });
    returned = true;
  }

  #drop(receive: Receive, grant: GrantedOutcome): void {
    this.#receives.unregister(receive);
    this.undo(grant);
    if (receive.ticket.cancelled) return;
    receive.ticket.reply(
      failure(
        "UNAVAILABLE",
        "the lease expired while waiting for memory behind larger responses: retry the request",
      ),
    );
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
        this.#receives.reply(receive.waiter, REPEAT_REQUEST);
      }
    });
    if (!isWaiting) return;
    records = read.map((record) => (record === LOST_BODY ? record : new Uint8Array(record)));
    this.#deps.released(read);
  }

  #respond(receive: Receive, grant: GrantedOutcome, records: Records, grantedMs: number): void {
    this.#receives.unregister(receive);
    if (receive.ticket.cancelled) {
      this.#deps.released(records);
      this.undo(grant);
      return;
    }
    // The read may take seconds if corrupt bodies have to be repaired from peers.
    const reply = this.#deps.lost.withholdLost(grant, records, this.#receives.nowMs() - grantedMs);
    // If lost bodies were removed, the reply has a new array, so the caller cannot release the original one.
    if (reply.records !== records) this.#deps.released(records);
    if (reply.grant.count > 0) receive.ticket.reply(reply);
    else receive.ticket.reply(emptyReply(reply.grant, "bodies-lost", this.#receives.reportEmpty));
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
      return this.ownership.mayUndo(queue, lease, at);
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
