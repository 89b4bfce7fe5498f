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

interface Way {
  sent: number;
  answered: number;
  /** The sequence number and the send time of the heartbeat that is being timed. */
  timed: { readonly number: number; readonly sinceMs: MonotonicMs } | undefined;
  /** The minimum in the window that started at `windowMs`, and in the previous window. */
  quickestMs: number | undefined;
  beforeMs: number | undefined;
  windowMs: MonotonicMs;
}

/** The round-trip time measurements of all peers. */
export class RoundTrips {
  readonly #ways = new Map<NodeId, Way>();

  sent(to: NodeId, nowMs: MonotonicMs): void {
    let way = this.#ways.get(to);
    if (way === undefined || (way.timed !== undefined && nowMs - way.timed.sinceMs > LOST_MS)) {
      const quickest = { quickestMs: way?.quickestMs, beforeMs: way?.beforeMs };
      way = { sent: 0, answered: 0, timed: undefined, windowMs: nowMs, ...quickest };
      this.#ways.set(to, way);
    }
    way.sent += 1;
    way.timed ??= { number: way.sent, sinceMs: nowMs };
  }

  answered(from: NodeId, nowMs: MonotonicMs): void {
    const way = this.#ways.get(from);
    if (way === undefined) return;
    way.answered += 1;
    const { timed } = way;
    if (timed === undefined || way.answered < timed.number) return;
    way.timed = undefined;
    if (nowMs - way.windowMs > WINDOW_MS) {
      way.beforeMs = way.quickestMs;
      way.quickestMs = undefined;
      way.windowMs = nowMs;
    }
    way.quickestMs = Math.min(way.quickestMs ?? Number.POSITIVE_INFINITY, nowMs - timed.sinceMs);
  }

  /** Drops a disconnected peer's measurements. Its heartbeats in flight are lost, and it may return on another host. */
  forget(peer: NodeId): void {
    this.#ways.delete(peer);
  }

  /** Returns the minimum recent round-trip time, or undefined until a heartbeat has had a response. */
  quickestMs(peer: NodeId): number | undefined {
    const way = this.#ways.get(peer);
    const known = [way?.quickestMs, way?.beforeMs].flatMap((ms) => ms ?? []);
    return known.length === 0 ? undefined : Math.min(...known);
  }
}
