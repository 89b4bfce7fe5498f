/**
 * Delays authentication at startup. A node that has just started may have a stale replica, so it does not know yet
 * whether its cluster requires access keys, or which keys exist. Calls that need this information wait here until the
 * node has caught up with its cluster.
 */
import type { GroupId, MonotonicMs } from "@kqueuey/base";
import { KQueueyError } from "@kqueuey/contract";
import type { NodeEngine } from "@kqueuey/replica";
import { METADATA_GROUP } from "@kqueuey/replica";
import { type Host, sleep } from "../host/host-port.ts";

const POLL_INTERVAL_MS = 10;

/** Lets calls wait, for a limited time, until `check` first returns true. The gate then stays open. */
export class CatchUpGate {
  readonly #host: Host;
  readonly #check: () => boolean;
  readonly #timeoutMs: number;
  #isCaughtUp = false;
  #wait: Promise<void> | undefined;

  constructor(host: Host, check: () => boolean, timeoutMs: number) {
    this.#host = host;
    this.#check = check;
    this.#timeoutMs = timeoutMs;
  }

  /** Whether the node has caught up. Reading this periodically opens the gate of an idle node before its first call. */
  get isCaughtUp(): boolean {
    this.#isCaughtUp ||= this.#check();
    return this.#isCaughtUp;
  }

  /**
   * Undefined once the node has caught up. Until then, a promise that resolves when the node catches up and rejects on
   * timeout.
   */
  get pending(): Promise<void> | undefined {
    if (this.isCaughtUp) return undefined;
    this.#wait ??= this.#poll().finally(() => {
      this.#wait = undefined;
    });
    return this.#wait;
  }

  async #poll(): Promise<void> {
    const endMs = this.#host.monotonicMs() + this.#timeoutMs;
    while (!this.#check()) {
      if (this.#host.monotonicMs() >= endMs) throw notCaughtUpError();
      await sleep(this.#host, POLL_INTERVAL_MS);
    }
  }
}

/**
 * Lets concurrent callers share calls of `catchUp`, so that requests with wrong secrets cannot flood the leader. A
 * caller never joins a call that has already begun, because that call may miss the change which the caller needs.
 */
export function shareCatchUps(catchUp: () => Promise<void>): () => Promise<void> {
  let latest = Promise.resolve();
  let isQueued = false;
  const begin = (): Promise<void> => {
    isQueued = false;
    return catchUp();
  };
  return () => {
    if (!isQueued) latest = latest.then(begin, begin);
    isQueued = true;
    return latest;
  };
}

/** The retryable error for a call that cannot be authenticated because the node has not caught up. */
export function notCaughtUpError(): KQueueyError {
  const text =
    "this node has not caught up with its cluster yet, so it cannot authenticate callers: retry later";
  return new KQueueyError("UNAVAILABLE", text, { details: { resource: "quorum" } });
}

/** What the check of a starting node reads from its engine. */
interface StartingEngine extends Pick<NodeEngine, "layout" | "isMetadataCurrent"> {
  peerReports(nowMs: MonotonicMs): readonly { id: number; healthy: boolean; applied: number }[];
  replica(group: GroupId): StartingReplica | undefined;
}

interface StartingReplica {
  readonly machine: { readonly secret: Uint8Array | undefined };
  readonly role: { readonly leader: number };
  readonly recoveredIndex: number;
  readonly raft: { status(): Record<"id" | "leader" | "lastIndex" | "applied", number> };
}

/**
 * Creates the check for whether a starting node has caught up. The check fixes a target Raft log index once, and passes
 * when the node has applied the log up to that index. A leader's target is the end of its own log. A follower waits
 * until it has a status report from the leader, and then takes the highest applied index that any healthy peer reports.
 * It must also apply the log that it has recovered, because a new leader may report less than the node had applied.
 * Once the node has a layout, the engine's own check suffices, which does not need a leader of group 0.
 */
export function createCatchUpCheck(
  engine: StartingEngine,
  monotonicMs: () => MonotonicMs,
): () => boolean {
  let target: number | undefined;
  let hasReachedTarget = false;
  return () => {
    if (engine.layout !== undefined && engine.isMetadataCurrent) return true;
    const replica = engine.replica(METADATA_GROUP);
    if (replica?.machine.secret === undefined || replica.role.leader === 0) return false;
    if (hasReachedTarget) return true;
    const { id, leader, lastIndex, applied } = replica.raft.status();
    if (target === undefined) {
      const others = engine.peerReports(monotonicMs()).filter((node) => node.healthy);
      if (leader === id) target = lastIndex;
      else if (others.some((node) => node.id === leader)) {
        target = Math.max(...others.map((node) => node.applied));
      }
    }
    const recovered = Math.min(replica.recoveredIndex, lastIndex);
    hasReachedTarget = target !== undefined && applied >= Math.max(target, recovered);
    return hasReachedTarget;
  };
}
