/**
 * Measures the round-trip time to each peer from the leader's heartbeats. A peer responds to every heartbeat in order,
 * so the n-th response belongs to the n-th heartbeat. A response may be delayed by a disk or a busy process, so the
 * minimum over a time window is reported.
 */
import type { MonotonicMs, NodeId } from "@kqueuey/base";

/** The length of a measurement window. */
const WINDOW_MS = 30_000;
/** After this long, a response is considered lost and the counters restart. */
const LOST_MS = 10_000;

interface Link {
  sent: number;
  responses: number;
  /** The sequence number and the send time of the heartbeat that is being timed. */
  timed: { readonly number: number; readonly sinceMs: MonotonicMs } | undefined;
  /** The minimum in the window that started at `windowMs`, and in the previous window. */
  minMs: number | undefined;
  previousMinMs: number | undefined;
  windowMs: MonotonicMs;
}

/** The round-trip time measurements of all peers. */
export class RoundTripTimes {
  readonly #links = new Map<NodeId, Link>();

  /** Records a sent heartbeat, and times it unless another one is being timed. */
  sent(to: NodeId, nowMs: MonotonicMs): void {
    let link = this.#links.get(to);
    if (link === undefined || (link.timed !== undefined && nowMs - link.timed.sinceMs > LOST_MS)) {
      const minimums = { minMs: link?.minMs, previousMinMs: link?.previousMinMs };
      link = { sent: 0, responses: 0, timed: undefined, windowMs: nowMs, ...minimums };
      this.#links.set(to, link);
    }
    link.sent += 1;
    link.timed ??= { number: link.sent, sinceMs: nowMs };
  }

  /** Records a heartbeat response. */
  responded(from: NodeId, nowMs: MonotonicMs): void {
    const link = this.#links.get(from);
    if (link === undefined) return;
    link.responses += 1;
    const { timed } = link;
    if (timed === undefined || link.responses < timed.number) return;
    link.timed = undefined;
    if (nowMs - link.windowMs > WINDOW_MS) {
      link.previousMinMs = link.minMs;
      link.minMs = undefined;
      link.windowMs = nowMs;
    }
    link.minMs = Math.min(link.minMs ?? Number.POSITIVE_INFINITY, nowMs - timed.sinceMs);
  }

  /** Drops a disconnected peer's measurements. Its heartbeats in flight are lost, and it may return on another host. */
  forget(peer: NodeId): void {
    this.#links.delete(peer);
  }

  /** Returns the minimum recent round-trip time, or undefined until a heartbeat has had a response. */
  minMs(peer: NodeId): number | undefined {
    const link = this.#links.get(peer);
    const known = [link?.minMs, link?.previousMinMs].flatMap((ms) => ms ?? []);
    return known.length === 0 ? undefined : Math.min(...known);
  }
}
