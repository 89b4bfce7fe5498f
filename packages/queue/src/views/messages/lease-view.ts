/** The queries from which a leader derives who holds which message. */
import { checkLease, isRevivable } from "../../apply/leases/settle.ts";
import { isWorkerLease } from "../../apply/leases/worker-leases.ts";
import { SETTLED } from "../../format/commands/outcome.ts";
import type { Place } from "../../format/fan-in/place.ts";
import { type QueueId, queueId, sequence as toSequence } from "../../format/ids.ts";
import { messageId } from "../../format/messages/message-id.ts";
import type { Core } from "../../state/core.ts";
import { STATE } from "../../state/pages/page-layout.ts";
import type { QueuePage } from "../../state/queue.ts";
import type { LeaseObserver } from "../../state/statistics/lease-observer.ts";

/** The number of positions that `list` examines, and the number of leases after which it stops. */
const EXAMINED_POSITIONS_MAX = 200_000;
const LISTED_LEASES_MAX = 5_000;

/** The lease of a message in flight. */
export interface CurrentLease {
  readonly sequence: number;
  readonly token: number;
  /** The cluster time of the delivery. */
  readonly grantedAtMs: number;
  /** Empty unless the queue keeps history. */
  readonly worker: string;
  /** Whether the message has been cancelled or purged, and will be removed when this lease ends. */
  readonly isCancelled: boolean;
}

/** What has become of the delivery that a receipt names. It counts as running until the next delivery. */
export type JobStanding =
  | { readonly state: "running"; readonly place?: Place }
  | { readonly state: "ended" | "cancelled" | "redelivered" };

/** The leases of a Raft group. */
export class LeaseView {
  readonly #core: Core;

  constructor(core: Core) {
    this.#core = core;
  }

  /** Attaches or detaches the leader's observer. */
  observe(observer: LeaseObserver | undefined): void {
    this.#core.leaseObserver = observer;
  }

  /** Returns the name and the number of leases of a queue or partition that this group stores. */
  queue(id: QueueId): { readonly name: string; readonly inFlight: number } | undefined {
    return this.#core.queues.get(id);
  }

  /** Returns the lease of a message, if it is in flight. */
  of(id: QueueId, sequence: number): CurrentLease | undefined {
    const page = this.#core.queues.get(id)?.find(sequence);
    return page && leaseAt(page, sequence - page.firstSequence);
  }

  /** Whether a message in flight was delivered to a worker, and not to a plain receive. */
  isHeldByWorker(id: QueueId, sequence: number): boolean {
    const page = this.#core.queues.get(id)?.find(sequence);
    return page !== undefined && isWorkerLease(page, sequence - page.firstSequence);
  }

  /** Whether a late renewal with this fencing token could still put the message in flight again. */
  mayRevive(id: QueueId, sequence: number, token: number): boolean {
    const page = this.#core.queues.get(id)?.find(sequence);
    if (page === undefined) return false;
    const position = sequence - page.firstSequence;
    return checkLease(page, position, token) === SETTLED.ok && isRevivable(page, position);
  }

  /** Returns whether the delivery with this fencing token may still work on its message, and if so its place. */
  standing(id: QueueId, sequence: number, token: number): JobStanding {
    const page = this.#core.queues.get(id)?.find(sequence);
    if (page === undefined) return { state: "ended" };
    const position = sequence - page.firstSequence;
    const lease = checkLease(page, position, token);
    const { endsAs, place } = page.jobs?.options(position) ?? {};
    if (lease === SETTLED.gone || endsAs === "done") return { state: "ended" };
    if (endsAs === "cancelled") return { state: "cancelled" };
    if (lease !== SETTLED.ok) return { state: "redelivered" };
    return { state: "running", ...(place && { place }) };
  }

  /** Returns a bounded number of the leases of a queue's oldest messages, ordered by fencing token. */
  list(id: QueueId): readonly CurrentLease[] {
    const queue = this.#core.queues.get(id);
    const wanted = Math.min(queue?.inFlight ?? 0, LISTED_LEASES_MAX);
    const leases: CurrentLease[] = [];
    for (
      let at = 0, left = EXAMINED_POSITIONS_MAX;
      left > 0 && leases.length < wanted;
      at++, left--
    ) {
      const page = queue?.pages.at(at);
      if (page === undefined) break;
      for (let position = 0; page.lease !== undefined && position < page.used; position++, left--) {
        const lease = leaseAt(page, position);
        if (lease !== undefined) leases.push(lease);
      }
    }
    return leases.sort((one, other) => one.token - other.token);
  }

  /** Returns the public id of a stored message. */
  messageId(id: QueueId, sequence: number): string {
    const { secret, queues } = this.#core;
    const page = queues.get(id)?.find(sequence);
    if (page === undefined || secret === undefined) return "";
    const position = sequence - page.firstSequence;
    const origin = page.originQueue(position);
    return origin === 0
      ? messageId(secret, id, toSequence(sequence))
      : messageId(secret, queueId(origin), toSequence(page.originSequence(position)));
  }
}

function leaseAt(page: QueuePage, position: number): CurrentLease | undefined {
  if (page.state(position) !== STATE.leased) return undefined;
  return {
    sequence: page.firstSequence + position,
    token: page.token(position),
    grantedAtMs: page.visibleAt(position) - page.leaseMs(position),
    worker: page.receivers?.[page.leaseRow(position)]?.worker ?? "",
    isCancelled: page.jobs?.options(position)?.endsAs === "cancelled",
  };
}
