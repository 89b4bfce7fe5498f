/**
 * Holds back a reply until the messages that are in its queue's outbox have reached their targets. A caller that learns
 * that a message has left its source therefore finds it in the target with its next call, as it would if both queues
 * were in one Raft group. See "Ordering of calls" in docs/internals/groups/courier.md.
 *
 * A reply waits for the messages that a lane has when the wait begins, and for no later ones. A lane is *stalled* while
 * its first message has been the same for `STALLED_AFTER_MS`. No reply waits for a stalled lane, so an unavailable
 * target delays its source once, and not in every call.
 */

import type { LaneScope, LaneTail, QueueMachine } from "@kqueuey/queue";
import { type EngineReply, failure } from "../api/engine-request.ts";
import type { Ticket } from "../api/ticket.ts";
import { DroppedDuplicates } from "./dropped-duplicates.ts";
import type { CopyWatch, TopicFollowUps } from "./topic-follow-ups.ts";

/** Longer than an election in the target's group, so that a failover there does not change the order of messages. */
export const STALLED_AFTER_MS = 2_000;
/** The longest wait for a lane that advances but has a long backlog. It is half of the default request timeout. */
export const WAIT_MS_MAX = 5_000;
/** The limit on the message bodies in waiting replies. A reply that would exceed it does not wait. */
export const WAITING_BYTES_MAX: number = 32 * 1_048_576;
/** The lanes are checked after each log entry while replies wait, and otherwise this often. */
const CHECK_EVERY_MS = 20;

/** The reply after a step-down, which makes the router repeat the request. */
export const REPEAT_REQUEST: EngineReply = { kind: "not-leader", leader: 0 };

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
}

/** How a wait has ended. After "stepped-down", the request must be repeated at the next leader, where it waits again. */
export type WaitEnd = "delivered" | "undelivered" | "stepped-down";

/** The collaborators of {@link DeliveryBarrier}. */
export interface DeliveryBarrierDeps {
  readonly followUps?: TopicFollowUps;
  machine(): Pick<QueueMachine, "appliedIndex" | "transit" | "transfers" | "topics">;
  /** Returns the monotonic time. */
  nowMs(): number;
}

const UNSETTLED_MOVES = failure(
  "UNAVAILABLE",
  "the move task has stopped, but its destination has not confirmed the last messages, which may still arrive: retry when the destination is available",
);

interface Wait {
  readonly queue: number;
  /** The copies of the follow-up messages for topics. They are known once the wait for the lanes has ended. */
  watches: readonly CopyWatch[] | undefined;
  readonly tails: readonly LaneTail[];
  readonly untilMs: number;
  readonly bytes: number;
  readonly done: (end: WaitEnd) => void;
}

/** The waiting replies of one period of leadership. The router's limit on calls in flight bounds their number. */
export class DeliveryBarrier {
  readonly duplicates: DroppedDuplicates = new DroppedDuplicates();
  readonly #deps: DeliveryBarrierDeps;
  /** The outbox number of each lane's first message, and when this leader first saw it there. */
  readonly #heads = new Map<
    LaneTail["lane"],
    { readonly number: number; readonly sinceMs: number }
  >();
  #waits: Wait[] = [];
  #bytes = 0;
  #isStopped = false;
  #seenIndex = -1;
  #seenWatches = 0;
  #nextCheckMs = 0;

  constructor(deps: DeliveryBarrierDeps) {
    this.#deps = deps;
  }

  get followUps(): TopicFollowUps | undefined {
    return this.#deps.followUps;
  }

  /** Returns true if no reply about a queue has anything to wait for. Hot paths check this first. */
  isClear(queue: number): boolean {
    return (
      !this.#deps.machine().transit.hasOutbox(queue) &&
      this.followUps?.watchesOf(queue) === undefined
    );
  }

  /** Sends a reply once the selected messages of a queue have been delivered. */
  reply(ticket: Ticket, reply: EngineReply, queue: number, scope: LaneScope): void {
    if (this.isClear(queue)) ticket.reply(this.duplicates.correct(reply));
    else
      this.wait({ queue, scope }, (end) =>
        ticket.reply(end === "stepped-down" ? REPEAT_REQUEST : this.duplicates.correct(reply)),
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
    for (const { lane } of tails) this.#recordHead(lane, nowMs);
    const waitMs = this.#bytes + bytes > WAITING_BYTES_MAX ? 0 : Math.min(waitMsMax, WAIT_MS_MAX);
    const watches = scope === "in-transit" ? undefined : [];
    const wait: Wait = { queue, watches, tails, untilMs: nowMs + waitMs, bytes, done };
    const end = this.#endOf(wait, nowMs) ?? (this.#isStopped ? "stepped-down" : undefined);
    if (end !== undefined) {
      done(end);
      return false;
    }
    this.#waits.push(wait);
    this.#bytes += bytes;
    return true;
  }

  /** Ends the waits that are over. The leader calls it after applying entries, and at least once per tick. */
  run(): void {
    const { transit, topics, appliedIndex } = this.#deps.machine();
    if (transit.lanes.size === 0 && this.#heads.size === 0 && this.#waits.length === 0) return;
    const endedWatches = this.followUps?.changes ?? 0;
    if (endedWatches !== this.#seenWatches) this.#nextCheckMs = 0;
    this.#seenWatches = endedWatches;
    const nowMs = this.#deps.nowMs();
    const mayHaveEnded = this.#waits.length > 0 && appliedIndex !== this.#seenIndex;
    if (!mayHaveEnded && nowMs < this.#nextCheckMs) return;
    this.#seenIndex = appliedIndex;
    this.#nextCheckMs = nowMs + CHECK_EVERY_MS;
    for (const lane of this.#heads.keys()) if (!transit.lanes.has(lane)) this.#heads.delete(lane);
    // The lanes of a topic are many, and publish-barrier.ts follows them.
    for (const lane of transit.lanes)
      if (!topics.has(lane.source) || this.#heads.has(lane)) this.#recordHead(lane, nowMs);
    // A reply can cause a new request, and with it a new wait.
    const waits = this.#waits;
    this.#waits = [];
    for (const wait of waits) {
      const end = this.#endOf(wait, nowMs);
      if (end === undefined) this.#waits.push(wait);
      else {
        this.#bytes -= wait.bytes;
        wait.done(end);
      }
    }
  }

  /** Ends all waits after a step-down. */
  stop(): void {
    this.#isStopped = true;
    for (const wait of this.#waits.splice(0)) wait.done("stepped-down");
  }

  #recordHead(lane: LaneTail["lane"], nowMs: number): void {
    const number = this.#deps.machine().transit.headNumber(lane);
    if (this.#heads.get(lane)?.number !== number) this.#heads.set(lane, { number, sinceMs: nowMs });
  }

  #endOf(wait: Wait, nowMs: number): WaitEnd | undefined {
    const { queue, tails, untilMs } = wait;
    let end: WaitEnd = "delivered";
    for (const { lane, number } of tails) {
      const head = this.#heads.get(lane);
      if (head === undefined || head.number > number) continue;
      if (nowMs < Math.min(untilMs, head.sinceMs + STALLED_AFTER_MS)) return undefined;
      end = "undelivered";
    }
    wait.watches ??= [...(this.followUps?.watchesOf(queue) ?? [])];
    for (const { isOpen, sinceMs } of wait.watches)
      if (isOpen && nowMs < Math.min(untilMs, sinceMs + WAIT_MS_MAX)) return undefined;
    return end;
  }
}
