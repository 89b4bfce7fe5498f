/**
 * The waiting that the delivery barrier and the publish barrier share. A barrier says which messages a reply waits for,
 * and this file follows the lanes and decides when to ask again. The watch of a topic is such a reply too.
 *
 * A lane is *stalled* while its first message has been the same for `STALLED_AFTER_MS`. No reply waits for a stalled
 * lane, so an unavailable target delays its source once, and not in every call.
 */

import type { LaneTail, QueueMachine } from "@kqueuey/queue";
import type { EngineReply } from "../api/engine-request.ts";

/** Longer than an election in the target's group, so that a failover there does not change the order of messages. */
export const STALLED_AFTER_MS = 2_000;
/** The longest wait for a lane that advances but has a long backlog. It is half of the default request timeout. */
export const WAIT_MS_MAX = 5_000;

/** The reply after a step-down, which makes the router repeat the request. */
export const REPEAT_REQUEST: EngineReply = { kind: "not-leader", leader: 0 };

/** How a wait has ended. After "stepped-down", the request must be repeated at the next leader, where it waits again. */
export type WaitEnd = "delivered" | "undelivered" | "stepped-down";

/** The collaborators of {@link ReplyWaits}. */
interface ReplyWaitsDeps<Wait> {
  /** The lanes whose progress is followed even while no reply waits for them. */
  readonly follows: "queues" | "topics";
  /** The lanes and the waits are checked this often. The waits are also checked after each log entry. */
  readonly checkEveryMs: number;
  machine(): Pick<QueueMachine, "appliedIndex" | "transit" | "topics">;
  /** Returns the monotonic time. */
  nowMs(): number;
  /** Returns how a wait has ended, or undefined if it continues. */
  endOf(wait: Wait, nowMs: number): WaitEnd | undefined;
  /** Sends the reply. It is called once for each wait. */
  finish(wait: Wait, end: WaitEnd): void;
}

/** The replies that wait at one barrier. The router's limit on calls in flight bounds their number. */
export class ReplyWaits<Wait> {
  readonly #deps: ReplyWaitsDeps<Wait>;
  /** The outbox number of each lane's first message, and when this leader first saw it there. */
  readonly #heads = new WeakMap<LaneTail["lane"], { number: number; sinceMs: number }>();
  #waits: Wait[] = [];
  #isStopped = false;
  #seenIndex = -1;
  #nextCheckMs = 0;

  constructor(deps: ReplyWaitsDeps<Wait>) {
    this.#deps = deps;
  }

  /** Begins a wait. Returns false if it has been finished at once. */
  add(wait: Wait, nowMs: number): boolean {
    const end = this.#deps.endOf(wait, nowMs) ?? (this.#isStopped ? "stepped-down" : undefined);
    if (end === undefined) this.#waits.push(wait);
    else this.#deps.finish(wait, end);
    return end === undefined;
  }

  /** Records the outbox number of a lane's first message, and returns true if the lane is stalled. */
  isStalled(lane: LaneTail["lane"], number: number, nowMs: number): boolean {
    return nowMs - this.#recordHead(lane, number, nowMs) >= STALLED_AFTER_MS;
  }

  /** Finishes the waits that are over. `hasChanged` says that one may have ended without a log entry. */
  run(hasChanged = false): void {
    const { transit, topics, appliedIndex } = this.#deps.machine();
    if (transit.lanes.size === 0 && this.#waits.length === 0) return;
    const nowMs = this.#deps.nowMs();
    if (nowMs >= this.#nextCheckMs) {
      this.#nextCheckMs = nowMs + this.#deps.checkEveryMs;
      const followsTopics = this.#deps.follows === "topics";
      for (const lane of transit.lanes)
        if (topics.has(lane.source) === followsTopics)
          this.#recordHead(lane, transit.headNumber(lane), nowMs);
    } else if (this.#waits.length === 0 || (appliedIndex === this.#seenIndex && !hasChanged))
      return;
    this.#seenIndex = appliedIndex;
    // A reply can cause a new request, and with it a new wait.
    const waits = this.#waits;
    this.#waits = [];
    for (const wait of waits) this.add(wait, nowMs);
  }

  /** Finishes all waits after a step-down. */
  stop(): void {
    this.#isStopped = true;
    for (const wait of this.#waits.splice(0)) this.#deps.finish(wait, "stepped-down");
  }

  /** Returns the time since which the message with this number has been the first of its lane. */
  #recordHead(lane: LaneTail["lane"], number: number, nowMs: number): number {
    const head = this.#heads.get(lane);
    if (head?.number === number) return head.sinceMs;
    this.#heads.set(lane, { number, sinceMs: nowMs });
    return nowMs;
  }
}
