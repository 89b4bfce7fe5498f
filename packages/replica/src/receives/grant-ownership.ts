/**
 * Decides whether the leader may undo a grant (the leases that one receive created) that a node could not deliver.
 *
 * A node whose caller has disconnected asks the leader to undo the grant. That node may have been paused, however, and
 * the caller may meanwhile have received the same messages through a retry. Every retry passes through the leader, so
 * the leader allows the undo only if it made the grant itself and returned it to no other attempt. All other leases
 * last until their deadlines.
 */
import type { FencingToken, GrantOfRequest, QueueId, QueueMachine, Sequence } from "@kqueuey/queue";

/**
 * How many retried grants are tracked. When the limit is reached, the records are dropped and no grant made before then
 * can be undone.
 */
const SHARED_MAX = 10_000;

/** A lease, identified by its message's sequence number and its fencing token. */
interface Lease {
  readonly sequence: Sequence;
  readonly token: FencingToken;
}

/** Tracks, on the leader, the grants that were returned to more than one attempt of a receive. */
export class GrantOwnership {
  /** Grants that were returned to more than one attempt, by queue, sorted by fencing token. */
  readonly #shared = new Map<QueueId, GrantOfRequest[]>();
  #count = 0;
  /** Grants made at or before this cluster time cannot be undone, because their records were dropped. */
  #untrackedUntil = Number.NEGATIVE_INFINITY;

  /** Records that a retry received the grant, which may now have more than one holder. */
  share(queue: QueueId, grant: GrantOfRequest, machine: QueueMachine): void {
    if (this.#count >= SHARED_MAX) {
      this.#shared.clear();
      this.#count = 0;
      this.#untrackedUntil = machine.now;
    }
    const grants = this.#shared.get(queue) ?? [];
    const index = indexAfter(grants, grant.first);
    if (grants[index - 1]?.first === grant.first) return;
    if (grants.length === 0) this.#shared.set(queue, grants);
    grants.splice(index, 0, grant);
    this.#count += 1;
  }

  /** Whether an undelivered lease may be undone. `leaderSince` is the cluster time when this node became leader. */
  mayUndo(
    queue: QueueId,
    lease: Lease,
    at: { machine: QueueMachine; leaderSince: number },
  ): boolean {
    const grantedAt = at.machine.grantedAt(queue, lease.sequence, lease.token);
    if (grantedAt === undefined) return false;
    if (grantedAt < at.leaderSince || grantedAt <= this.#untrackedUntil) return false;
    const grants = this.#shared.get(queue) ?? [];
    const last = grants[indexAfter(grants, lease.token) - 1];
    return last === undefined || lease.token >= last.first + last.count;
  }
}

/** Returns the index of the first grant whose tokens all follow `token`. */
function indexAfter(grants: readonly GrantOfRequest[], token: FencingToken): number {
  let [from, upTo] = [0, grants.length];
  while (from < upTo) {
    const middle = (from + upTo) >> 1;
    if ((grants[middle]?.first ?? 0) <= token) from = middle + 1;
    else upTo = middle;
  }
  return from;
}
