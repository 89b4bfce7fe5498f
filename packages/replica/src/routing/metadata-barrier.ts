/**
 * A read barrier for this node's replica of group 0. It asks the leader for its index and waits until the replica has
 * applied that index, so a local read then sees every confirmed change (Raft dissertation, section 6.4).
 *
 * The callers must also work while group 0 is unavailable. Every wait therefore has a time limit and never fails.
 */
import type { GrantedOutcome, QueueMachine } from "@kqueuey/queue";
import type { EngineReply, RequestHandle } from "../api/engine-request.ts";

/** After this time, the caller reads the replica as it is. */
export const CATCH_UP_MS_MAX = 500;
/** The share of its lease for which a grant may wait. A grant is undone once half of the lease has passed. */
const LEASE_SHARE_MAX = 1 / 8;

/** The collaborators of {@link MetadataBarrier}. */
export interface MetadataBarrierDeps {
  machine(): Pick<QueueMachine, "appliedIndex"> | undefined;
  /** Returns true if another node is known to lead group 0. */
  isFollower(): boolean;
  askLeader(done: (reply: EngineReply) => void): RequestHandle;
  cancel(handle: RequestHandle): void;
}

/** A call that waits at the barrier. Exactly one of its callbacks is called. */
export interface BarrierCall {
  readonly waitMsMax: number;
  /** `isCurrent` is true if the replica has applied the index that the leader reported. */
  proceed(isCurrent: boolean): void;
  cancelled?(): void;
}

interface Wait {
  readonly call: BarrierCall;
  request: RequestHandle;
  /** The index to apply. It is infinite until the leader has replied, and 0 if the request has failed. */
  index: number;
  /** The next run sets it, because the time of the previous run may be long past. */
  untilMs: number | undefined;
}

/** Holds calls until the local replica of group 0 is current. */
export class MetadataBarrier {
  readonly #deps: MetadataBarrierDeps;
  readonly #waits = new Map<RequestHandle, Wait>();

  constructor(deps: MetadataBarrierDeps) {
    this.#deps = deps;
  }

  /** The number of waiting calls. */
  get size(): number {
    return this.#waits.size;
  }

  /** The applied index of the local replica. */
  get appliedIndex(): number {
    return this.#deps.machine()?.appliedIndex ?? 0;
  }

  /** True if the replica has caught up for a call, which the next `run` releases. */
  get isDue(): boolean {
    if (this.#waits.size === 0) return false;
    for (const { index } of this.#waits.values()) if (index <= this.appliedIndex) return true;
    return false;
  }

  /** Holds a call, or lets it proceed at once if there is no leader to ask. */
  wait(handle: RequestHandle, call: BarrierCall): void {
    const deps = this.#deps;
    if (!deps.isFollower()) {
      call.proceed(false);
      return;
    }
    const wait: Wait = { call, request: 0, index: Number.POSITIVE_INFINITY, untilMs: undefined };
    this.#waits.set(handle, wait);
    wait.request = deps.askLeader((reply) => {
      wait.index = reply.kind === "applied" ? reply.index : 0;
    });
  }

  /** Releases the calls for which the replica has caught up, and those whose time has passed. */
  run(nowMs: number): void {
    if (this.#waits.size === 0) return;
    for (const [handle, wait] of this.#waits) {
      wait.untilMs ??= nowMs + wait.call.waitMsMax;
      const isReached = wait.index <= this.appliedIndex;
      if (isReached || wait.untilMs <= nowMs)
        this.#remove(handle)?.proceed(isReached && wait.index > 0);
    }
  }

  /** Ends the wait of a call whose caller has gone. It ignores any other handle. */
  cancel(handle: RequestHandle): void {
    this.#remove(handle)?.cancelled?.();
  }

  /** Releases all calls, for a shutdown. */
  releaseAll(): void {
    for (const handle of [...this.#waits.keys()]) this.#remove(handle)?.proceed(false);
  }

  #remove(handle: RequestHandle): BarrierCall | undefined {
    const wait = this.#waits.get(handle);
    if (wait === undefined) return undefined;
    this.#waits.delete(handle);
    this.#deps.cancel(wait.request);
    return wait.call;
  }
}

/** Whether a grant has a dead letter, whose source queue the node names from its replica of group 0. */
export function hasDeadLetters({ sourceQueues }: GrantedOutcome): boolean {
  return sourceQueues?.some((source) => source !== 0) === true;
}

/** Returns how long a grant may wait at the barrier. A grant without a lease cannot become stale. */
export function grantWaitMsMax({ leaseMs }: Pick<GrantedOutcome, "leaseMs">): number {
  return leaseMs === 0 ? CATCH_UP_MS_MAX : Math.min(CATCH_UP_MS_MAX, leaseMs * LEASE_SHARE_MAX);
}
