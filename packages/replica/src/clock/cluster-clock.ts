/**
 * Cluster time, the clock for leases, delays and retention. It is the number of milliseconds counted by the monotonic
 * clocks of successive leaders. A new leader continues counting from the time at which it took over. Every other node
 * keeps the best lower bound of the leader's current time.
 *
 * The bound holds because a follower pairs each received time with its own clock read *after* the arrival. The
 * difference `received - local` is then at most the true offset, and the largest sample is from the fastest message. A
 * frame that sat in a buffer while the process was paused gives a small offset, so an earlier sample wins. Old samples
 * expire, so a fast local clock can push the estimate ahead by at most its drift over the sample window.
 *
 * No clock counts while all nodes are down. A restarted node therefore makes a *catch-up estimate* from its wall clock
 * and its stored anchor (see clock-anchor.ts). Before a new leader grants any lease, it *synchronizes*: it collects
 * these estimates and advances to the latest time that a majority of the voters has reached. Learners are excluded
 * because their number is arbitrary. A single wrong clock therefore has no effect, nor does a constant offset, and time
 * never goes backwards. The only voter of a group has no other clock to compare with, and trusts its own within limits.
 */
import type { ClusterTimeMs, MonotonicMs, NodeId, Term, WallTimeMs } from "@kqueuey/base";
import { clusterTime, must } from "@kqueuey/base";
import { CLUSTER_TIME_END } from "@kqueuey/queue";
import { majoritySize } from "@kqueuey/raft";
import type { ClockAnchor } from "./clock-anchor.ts";

/** How long a sample of the leader's time stays valid. */
const SAMPLE_WINDOW_MS = 10_000;
/** No limit shortens an outage to less than this. All leases and all SQS delays and windows expire within this time. */
export const UNCONDITIONAL_CATCH_UP_MS = 86_400_000;
/** The longest outage that is counted: five years, within which every delay and every time to live ends. */
const OUTAGE_MS_MAX = 5 * 365 * 86_400_000;
/** Wrong clocks must not use up the range of cluster time, so long outages do not advance into its last ten years. */
const CATCH_UP_END = CLUSTER_TIME_END - 2 * OUTAGE_MS_MAX;
/** How far cluster time and the wall clock may drift apart before a new anchor is written. */
const ANCHOR_DRIFT_MS = 50;
/** A sudden change of at least this size means that the wall clock was stepped. */
const STEP_MS_MIN = 1_000;
/**
 * A catch-up estimate is sent only if it is at least this far ahead of the leader's time. Message latency and anchor
 * drift explain smaller differences.
 */
const ESTIMATE_LEAD_MS_MIN = 100;
/** Estimates from correct clocks differ by less than this. */
const AGREEMENT_MS = 1_000;
/** How long a new leader waits for further estimates when those received so far disagree. */
const SYNC_WAIT_MS_MAX = 1_000;
/** If the voters that have not responded could advance the time by this much, a new leader waits longer for them. */
const DISPUTED_MS_MIN = 60_000;
const DISPUTE_WAIT_MS_MAX = 10_000;

/** The pair of cluster time and monotonic time from which a leader counts. */
interface LeaderOrigin {
  readonly cluster: number;
  readonly monotonicMs: number;
  /** When this node became leader. */
  readonly sinceMs: number;
}

/** One node's view of a group's cluster time. */
export class ClusterClock {
  /** The highest cluster time in the applied log. The clock never reports less. */
  #floor = 0;
  /**
   * The best `cluster - monotonic` offset in the current and the previous half window, or -Infinity if there is none.
   */
  #offset = Number.NEGATIVE_INFINITY;
  #olderOffset = Number.NEGATIVE_INFINITY;
  #halfBeganMs = Number.NEGATIVE_INFINITY;
  /** The term of the samples. Samples from a newer leader replace the older ones. */
  #sampledTerm = 0;
  #leadingFrom: LeaderOrigin | undefined;
  /** This node's catch-up estimate as a `cluster - monotonic` offset. It is dropped once a leader has synchronized. */
  #catchUpOffset = Number.NEGATIVE_INFINITY;
  /** On a new leader, the catch-up estimates of the peers, also as offsets. */
  readonly #peerOffsets = new Map<NodeId, number>();
  /** On a new leader, the peers that have responded, with or without an estimate. */
  readonly #responded = new Set<NodeId>();
  /** The latest term whose leader is known to have synchronized. */
  #synchronizedTerm = 0;
  /** The cluster time at which this node synchronized as leader. */
  #leaderSince: number = Number.POSITIVE_INFINITY;
  #anchor: ClockAnchor | undefined;

  /** Records the time of a log entry, below which the clock must never fall. */
  raiseFloor(at: ClusterTimeMs): void {
    if (at < CLUSTER_TIME_END) this.#floor = Math.max(this.#floor, at);
  }

  /** Derives the catch-up estimate from the anchor that was stored before the restart. */
  restoreAnchor(
    anchor: ClockAnchor,
    now: { readonly ms: MonotonicMs; readonly wallMs: WallTimeMs },
  ): void {
    const passedMs = Math.max(0, now.wallMs - anchor.wallMs);
    this.#catchUpOffset = anchor.clusterMs + passedMs - ANCHOR_DRIFT_MS - now.ms;
  }

  /** Samples the time that the leader of `term` sent. `nowMs` must have been read after the message arrived. */
  observeLeaderTime(received: ClusterTimeMs, term: Term, nowMs: MonotonicMs): void {
    // An out-of-range time comes from a corrupt frame. This node could become leader and count on from it.
    if (received >= CLUSTER_TIME_END) return;
    if (this.#leadingFrom !== undefined || term < this.#sampledTerm) return;
    if (term > this.#sampledTerm) this.#resetSamples(term);
    if (nowMs - this.#halfBeganMs > SAMPLE_WINDOW_MS / 2) {
      this.#olderOffset = this.#offset;
      this.#offset = Number.NEGATIVE_INFINITY;
      this.#halfBeganMs = nowMs;
    }
    this.#offset = Math.max(this.#offset, received - nowMs);
  }

  /**
   * Returns the catch-up estimate to send to the leader. It is undefined unless it is ahead of the leader's time and
   * the leader has not yet synchronized.
   */
  catchUpEstimate(nowMs: MonotonicMs): ClusterTimeMs | undefined {
    const estimatedTime = Math.floor(this.#catchUpOffset + nowMs);
    const isLater =
      estimatedTime >= this.now(nowMs) + ESTIMATE_LEAD_MS_MIN && estimatedTime < CLUSTER_TIME_END;
    return isLater ? clusterTime(estimatedTime) : undefined;
  }

  /** Records a follower's response and its catch-up estimate, if any. It matters only until the leader synchronizes. */
  recordEstimate(from: NodeId, estimatedTime: ClusterTimeMs | undefined, nowMs: MonotonicMs): void {
    this.#responded.add(from);
    if (estimatedTime !== undefined) this.#peerOffsets.set(from, estimatedTime - nowMs);
  }

  /**
   * Returns true if a new leader has enough catch-up estimates from the other voters to synchronize. The first estimate
   * may come from the only wrong clock. So if some node reports that time has elapsed and no majority agrees on how
   * much, the leader waits up to `SYNC_WAIT_MS_MAX` for the remaining responses. It waits longer if they decide
   * whether a long outage took place, because the clock cannot advance any more once leases have been granted.
   */
  canSynchronize(others: readonly NodeId[], nowMs: MonotonicMs): boolean {
    const leading = this.#leadingFrom;
    if (leading === undefined) return false;
    if (others.every((id) => this.#responded.has(id))) return true;
    const counted = this.#count(leading, nowMs);
    const { latest, agreed, attainable } = this.#catchUpOffsets(others);
    if (latest + nowMs < counted + AGREEMENT_MS) return true;
    if (latest - agreed < AGREEMENT_MS) return true;
    const isDisputed = attainable - Math.max(agreed, counted - nowMs) >= DISPUTED_MS_MIN;
    return nowMs - leading.sinceMs >= (isDisputed ? DISPUTE_WAIT_MS_MAX : SYNC_WAIT_MS_MAX);
  }

  /**
   * Returns the highest offset among this node and `others`, the highest one that a majority supports, and the highest
   * one that would have a majority with the support of the voters that have not responded.
   */
  #catchUpOffsets(others: readonly NodeId[]): Record<"latest" | "agreed" | "attainable", number> {
    const offsets = others.map((id) => this.#peerOffsets.get(id) ?? Number.NEGATIVE_INFINITY);
    const all = Float64Array.of(this.#catchUpOffset, ...offsets)
      .sort()
      .reverse();
    const [latest, agreed] = [all[0], all[majoritySize(all.length) - 1]];
    const silent = others.filter((id) => !this.#responded.has(id)).length;
    const attainable = all[Math.max(0, majoritySize(all.length) - 1 - silent)];
    return {
      attainable: must(attainable, "the attainable offset"),
      latest: must(latest, "the highest offset"),
      agreed: must(agreed, "the majority's offset"),
    };
  }

  /** Starts counting as the leader of `term`, from the later of the log's time and the current estimate. */
  startLeading(term: Term, nowMs: MonotonicMs): void {
    this.#leadingFrom = { cluster: this.now(nowMs), monotonicMs: nowMs, sinceMs: nowMs };
    this.#sampledTerm = term;
    this.#peerOffsets.clear();
    this.#responded.clear();
  }

  /**
   * Advances a new leader's clock to the time that a majority of this node and the `others` voters supports. The caller
   * has heard from a majority and applied all entries of earlier terms. All later grants count from this time.
   * An outage of more than a day advances the clock no further than the cluster time `limitMs`.
   */
  synchronize(others: readonly NodeId[], nowMs: MonotonicMs, limitMs: number = CATCH_UP_END): void {
    const leading = this.#leadingFrom;
    if (leading === undefined) return;
    const counted = this.#count(leading, nowMs);
    const { agreed } = this.#catchUpOffsets(others);
    const estimated = Math.floor(agreed + nowMs);
    const isCredible = others.length > 0 || estimated - counted <= OUTAGE_MS_MAX;
    const latest = Math.max(
      counted + UNCONDITIONAL_CATCH_UP_MS,
      Math.min(counted + OUTAGE_MS_MAX, limitMs, CATCH_UP_END),
    );
    const cluster = isCredible
      ? Math.max(counted, Math.min(estimated, latest, CLUSTER_TIME_END - 1))
      : counted;
    this.#leadingFrom = { ...leading, cluster, monotonicMs: nowMs };
    this.#leaderSince = cluster;
    this.#markSynchronized(this.#sampledTerm);
  }

  /** Records that commands of `term` were applied, which proves that its leader had synchronized. */
  observeSynchronized(term: Term): void {
    if (term === this.#sampledTerm) this.#markSynchronized(term);
  }

  /** Whether the latest known leader has synchronized. */
  get isSynchronized(): boolean {
    return this.#synchronizedTerm !== 0 && this.#synchronizedTerm === this.#sampledTerm;
  }

  #markSynchronized(term: number): void {
    this.#synchronizedTerm = term;
    this.#catchUpOffset = Number.NEGATIVE_INFINITY;
  }

  /**
   * The cluster time since which only this node has granted leases. Infinity unless this node is a synchronized leader.
   */
  get leaderSince(): number {
    return this.#leaderSince;
  }

  /** Returns the next anchor to write, or undefined if no change of the kind selected by `trigger` has occurred. */
  nextAnchor(
    nowMs: MonotonicMs,
    wallMs: WallTimeMs,
    trigger: "any" | "wall-clock-set" = "any",
  ): ClockAnchor | undefined {
    if (!this.isSynchronized) return undefined;
    const clusterMs = this.now(nowMs);
    const before = this.#anchor;
    const offset = clusterMs - wallMs;
    const movedMs = before && Math.abs(offset - (before.clusterMs - before.wallMs));
    const wasStepped = movedMs !== undefined && movedMs >= STEP_MS_MIN;
    const isCurrent = before?.term === this.#synchronizedTerm && (movedMs ?? 0) < ANCHOR_DRIFT_MS;
    if (trigger === "any" ? isCurrent : !wasStepped) return undefined;
    this.#anchor = { term: this.#sampledTerm as Term, clusterMs, wallMs };
    return this.#anchor;
  }

  /** Reports that the last anchor could not be written, so that it is returned again. */
  anchorFailed(): void {
    this.#anchor = undefined;
  }

  /** Stops counting as leader. The count remains as an ordinary estimate until a newer leader is heard. */
  stopLeading(nowMs: MonotonicMs): void {
    this.#offset = this.now(nowMs) - nowMs;
    this.#leadingFrom = undefined;
    this.#leaderSince = Number.POSITIVE_INFINITY;
  }

  /**
   * Starts sampling a new leader. The old leader's time serves as the catch-up estimate until the new one synchronizes.
   */
  #resetSamples(term: number): void {
    this.#catchUpOffset = Math.max(this.#catchUpOffset, this.#offset, this.#olderOffset);
    this.#sampledTerm = term;
    this.#offset = Number.NEGATIVE_INFINITY;
    this.#olderOffset = Number.NEGATIVE_INFINITY;
  }

  /** Returns the leader's time or its best lower bound, in whole milliseconds and never below the log's time. */
  now(nowMs: MonotonicMs): ClusterTimeMs {
    const leading = this.#leadingFrom;
    if (leading !== undefined) return this.#count(leading, nowMs);
    const offset = Math.max(this.#offset, this.#olderOffset);
    return clusterTime(Math.max(this.#floor, Math.floor(nowMs + offset)));
  }

  /**
   * Returns the leader's current cluster time. The last entries of earlier terms are applied after the election and may
   * contain a later time, in which case the clock jumps forward to that time. Pausing the clock at that time until the
   * count caught up would be worse: followers would sample the paused clock, and the next leader would run ahead by the
   * length of the pause.
   */
  #count(leading: LeaderOrigin, nowMs: MonotonicMs): ClusterTimeMs {
    const counted = Math.floor(leading.cluster + (nowMs - leading.monotonicMs));
    if (counted >= this.#floor) return clusterTime(counted);
    this.#leadingFrom = { ...leading, cluster: this.#floor, monotonicMs: nowMs };
    return clusterTime(this.#floor);
  }
}
