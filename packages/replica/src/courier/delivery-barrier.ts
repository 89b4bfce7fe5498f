/**
 * Holds back a reply until the messages that are in its queue's outbox have reached their targets. A caller that learns
 * that a message has left its source therefore finds it in the target with its next call, as it would if both queues
 * were in one Raft group. See "Ordering of calls" in docs/internals/groups/courier.md.
 *
 * A reply waits for the messages that a lane has when the wait begins, and for no later ones. It does not wait
 * for a stalled lane (see reply-waits.ts).
 */

import type { LaneScope, LaneTail, QueueMachine } from "@kqueuey/queue";
import { type EngineReply, failure } from "../api/engine-request.ts";
import type { Ticket } from "../api/ticket.ts";
import type { LeaderTask } from "../proposals/leader-task.ts";
import type { PendingCommand } from "../proposals/proposals.ts";
import type { Courier } from "./courier.ts";
import { DroppedDuplicates } from "./dropped-duplicates.ts";
import { REPEAT_REQUEST, ReplyWaits, WAIT_MS_MAX, type WaitEnd } from "./reply-waits.ts";
import type { CopyWatch, TopicFollowUps } from "./topic-follow-ups.ts";

/** The limit on the message bodies in waiting replies. A reply that would exceed it does not wait. */
export const WAITING_BYTES_MAX: number = 32 * 1_048_576;
/** The lanes are checked after each log entry while replies wait, and otherwise this often. */
const CHECK_EVERY_MS = 20;

/** What a reply waits for. */
export interface AwaitedMessages {
  readonly queue: number;
  readonly scope: LaneScope;
  /** Leaves out the lanes that have got no message at or after this cluster time. */
  readonly since?: number;
  /** A limit for the wait below `WAIT_MS_MAX`. */
  readonly waitMsMax?: number;
  /** The size of the message bodies in the reply. */
  readonly bytes?: number;
  /** Set if the reply does not show the outbox, so follow-up messages need only be stored, and not yet settled. */
  readonly endsOnArrival?: boolean;
}

/** The collaborators of {@link DeliveryBarrier}. */
export interface DeliveryBarrierDeps {
  readonly followUps: TopicFollowUps;
  courier(): Pick<Courier, "arrivals" | "followUpRuns">;
  machine(): Pick<QueueMachine, "appliedIndex" | "transit" | "transfers" | "topics">;
  /** Returns the monotonic time. */
  nowMs(): number;
}

const UNSETTLED_MOVES = failure(
  "UNAVAILABLE",
  "the move task has stopped, but its destination has not confirmed the last messages, which may still arrive: retry when the destination is available",
);
const UNSETTLED_RETRY = failure(
  "UNAVAILABLE",
  "the dead letter is on its way to its queue, which has not confirmed that its slot is free: retry when that queue is available",
);

interface Wait {
  readonly queue: number;
  /** The copies of the follow-up messages for topics. They are known once the wait for the lanes has ended. */
  watches: readonly CopyWatch[] | undefined;
  readonly tails: readonly LaneTail[];
  readonly untilMs: number;
  readonly bytes: number;
  readonly endsOnArrival: boolean;
  readonly done: (end: WaitEnd) => void;
}

/** The waiting replies of one period of leadership. */
export class DeliveryBarrier implements LeaderTask {
  readonly duplicates: DroppedDuplicates = new DroppedDuplicates();
  readonly #deps: DeliveryBarrierDeps;
  readonly #waits = new ReplyWaits<Wait>({
    follows: "queues",
    checkEveryMs: CHECK_EVERY_MS,
    machine: () => this.#deps.machine(),
    nowMs: () => this.#deps.nowMs(),
    endOf: (wait, nowMs) => this.#endOf(wait, nowMs),
    finish: ({ bytes, done }, end) => {
      this.#bytes -= bytes;
      done(end);
    },
  });
  #bytes = 0;
  #seenChanges = 0;

  constructor(deps: DeliveryBarrierDeps) {
    this.#deps = deps;
  }

  get followUps(): TopicFollowUps {
    return this.#deps.followUps;
  }

  /** Returns true if no reply about a queue has anything to wait for. Hot paths check this first. */
  isClear(queue: number): boolean {
    return (
      !this.#deps.machine().transit.hasOutbox(queue) &&
      this.followUps.watchesOf(queue) === undefined
    );
  }

  /** Announces a valid `complete` that is about to be proposed. Returns the callbacks to use instead of `pending`. */
  expect(queue: number, complete: Uint8Array, pending: PendingCommand): PendingCommand {
    return this.#deps.courier().followUpRuns.expect(queue, complete, pending);
  }

  /** Sends a reply once the selected messages of a queue have been delivered. */
  reply(ticket: Ticket, reply: EngineReply, queue: number, scope: LaneScope): void {
    if (this.isClear(queue)) ticket.reply(this.#correct(reply));
    else
      this.wait({ queue, scope, endsOnArrival: true }, (end) =>
        ticket.reply(end === "stepped-down" ? REPEAT_REQUEST : this.#correct(reply)),
      );
  }

  /** Replies to `cancelMove`. The caller learns that the task has ended only once no more of its messages can arrive. */
  replyToCancellation(ticket: Pick<Ticket, "reply">, reply: EngineReply, queue: number): void {
    this.wait({ queue, scope: "outbox" }, (end) => {
      const isFinal = !this.#deps.machine().transfers.hasUnsettledMoves(queue);
      if (end === "stepped-down") ticket.reply(REPEAT_REQUEST);
      else ticket.reply(isFinal ? reply : UNSETTLED_MOVES);
    });
  }

  /** Calls `done` once. Returns true if the reply has to wait, and false if `done` has already been called. */
  wait(awaited: AwaitedMessages, done: (end: WaitEnd) => void): boolean {
    const { queue, scope, since = 0, waitMsMax = WAIT_MS_MAX, bytes = 0 } = awaited;
    const { transit } = this.#deps.machine();
    const tails = transit.tails(queue, scope).filter(({ queuedAt }) => queuedAt >= since);
    const nowMs = this.#deps.nowMs();
    const waitMs = this.#bytes + bytes > WAITING_BYTES_MAX ? 0 : Math.min(waitMsMax, WAIT_MS_MAX);
    const watches = scope === "in-transit" ? undefined : [];
    const { endsOnArrival = false } = awaited;
    const wait: Wait = {
      queue,
      watches,
      tails,
      untilMs: nowMs + waitMs,
      bytes,
      endsOnArrival,
      done,
    };
    this.#bytes += bytes;
    return this.#waits.add(wait, nowMs);
  }

  /** Ends the waits that are over. The leader calls it after applying entries, and at least once per tick. */
  run(): void {
    const seen = this.#seenChanges;
    this.#seenChanges = this.followUps.changes + this.#deps.courier().arrivals.changes;
    this.#waits.run(this.#seenChanges !== seen);
  }

  /** Ends all waits after a step-down. */
  stop(): void {
    this.#waits.stop();
  }

  /** Adds what the targets have decided to a reply. A retried dead letter comes back if its slot is occupied. */
  #correct(reply: EngineReply): EngineReply {
    const outcome = reply.kind === "outcome" ? reply.outcome : undefined;
    if (outcome?.kind !== "job" || outcome.result !== "retried")
      return this.duplicates.correct(reply);
    const { transit } = this.#deps.machine();
    if (outcome.messages.some((each) => transit.isUniqueInTransit(each))) return UNSETTLED_RETRY;
    if (!outcome.messages.some((each) => transit.hasReturned(each))) return reply;
    return { kind: "outcome", outcome: { ...outcome, result: "slot-conflict" } };
  }

  #endOf(wait: Wait, nowMs: number): WaitEnd | undefined {
    const { queue, tails, untilMs } = wait;
    const { transit } = this.#deps.machine();
    const arrivals = wait.endsOnArrival ? this.#deps.courier().arrivals : undefined;
    let end: WaitEnd | undefined = "delivered";
    // Every lane is looked at, so that the lanes of one wait stall together and not one after another.
    for (const { lane, number } of tails) {
      const head = transit.headNumber(lane);
      if (head > number || arrivals?.hasStoredBelow(lane, number + 1)) continue;
      if (!this.#waits.isStalled(lane, head, nowMs) && nowMs < untilMs) end = undefined;
      else end &&= "undelivered";
    }
    if (end === undefined) return undefined;
    wait.watches ??= [...(this.followUps.watchesOf(queue) ?? [])];
    for (const { isOpen, sinceMs } of wait.watches)
      if (isOpen && nowMs < Math.min(untilMs, sinceMs + WAIT_MS_MAX)) return undefined;
    return end;
  }
}
