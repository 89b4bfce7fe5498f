/**
 * Holds the acknowledgements whose follow-up messages or result the disks have no room for yet. Their work has
 * succeeded, and room usually returns within moments, so they wait before they are refused. Their leases are extended
 * too, because a caller without a worker library does not renew a lease while it repeats the call.
 */
import { ByteWriter, type MonotonicMs, type NodeId } from "@kqueuey/base";
import { encodeExtend, NO_REQUEST_ID, type QueueId } from "@kqueuey/queue";
import type { CommandRequest } from "../api/engine-request.ts";
import type { Ticket } from "../api/ticket.ts";
import type { LeaderContext } from "../proposals/leader-context.ts";
import type { LeaderTask } from "../proposals/leader-task.ts";

/** How long an acknowledgement waits for room. */
export const COMPLETION_WAIT_MS = 2_000;
/** A lease that has less than half of this time left is extended to this time. */
export const WAITING_LEASE_MS = 30_000;
const RETRY_EVERY_MS = 20;
/** The limits on the waiting acknowledgements of one leader. */
const WAITING_MAX = 1_024;
const WAITING_BYTES_MAX = 16 * 1_048_576;

/** The collaborators of {@link WaitingCompletions}. */
export interface WaitingCompletionsDeps extends Pick<LeaderContext, "machine" | "propose"> {
  clusterNow(): number;
}

type Resubmit = (ticket: Ticket, request: CommandRequest) => void;

/** The waiting acknowledgements of one period of leadership. */
export class WaitingCompletions implements LeaderTask {
  readonly #deps: WaitingCompletionsDeps;
  readonly #resubmit: Resubmit;
  /** The cluster time at which the wait of each request ends. */
  readonly #deadlines = new WeakMap<CommandRequest, number>();
  #waiting: { readonly ticket: Ticket; readonly request: CommandRequest }[] = [];
  #bytes = 0;
  #nextRetryMs = 0;

  constructor(deps: WaitingCompletionsDeps, resubmit: Resubmit) {
    this.#deps = deps;
    this.#resubmit = resubmit;
  }

  /** The number of waiting acknowledgements. */
  get size(): number {
    return this.#waiting.length;
  }

  /** Makes a `complete` wait. Returns "expired" if it has waited long enough, and "overflow" if it cannot wait. */
  hold(ticket: Ticket, request: CommandRequest, queueId: QueueId): "held" | "expired" | "overflow" {
    const nowMs = this.#deps.clusterNow();
    const deadlineMs = this.#deadlines.get(request);
    if (deadlineMs === undefined) this.#extendLease(queueId, request.command, nowMs);
    else if (nowMs >= deadlineMs) return "expired";
    if (request.mustNotWait === true) return "overflow";
    const bytes = this.#bytes + request.command.length;
    if (this.#waiting.length >= WAITING_MAX || bytes > WAITING_BYTES_MAX) return "overflow";
    // The caller may reuse its request for a retry, which gets a wait of its own.
    const held = deadlineMs === undefined ? { ...request } : request;
    this.#deadlines.set(held, deadlineMs ?? nowMs + COMPLETION_WAIT_MS);
    this.#waiting.push({ ticket, request: held });
    this.#bytes = bytes;
    return "held";
  }

  /** Submits the waiting acknowledgements again, in order. */
  run(nowMs: MonotonicMs): void {
    if (this.#waiting.length === 0 || nowMs < this.#nextRetryMs) return;
    this.#nextRetryMs = nowMs + RETRY_EVERY_MS;
    const waiting = this.#waiting;
    this.#waiting = [];
    this.#bytes = 0;
    for (const { ticket, request } of waiting)
      if (!ticket.cancelled) this.#resubmit(ticket, request);
  }

  stop(leader: NodeId | 0): void {
    for (const { ticket } of this.#waiting.splice(0)) ticket.reply({ kind: "not-leader", leader });
  }

  #extendLease(queueId: QueueId, command: Uint8Array, nowMs: number): void {
    const { lease } = this.#deps.machine().disk.measureCompletion(queueId, command);
    if (lease === undefined || lease.endsAtMs - nowMs >= WAITING_LEASE_MS / 2) return;
    const writer = new ByteWriter();
    const leases = [{ ms: WAITING_LEASE_MS, ...lease }];
    encodeExtend(writer, { requestId: NO_REQUEST_ID, queueId, leases });
    this.#deps.propose(writer.take(), 1, undefined);
  }
}
