/**
 * Delay-based congestion control for the large frames to one peer. A small frame cannot overtake bytes that are already
 * in a socket buffer or in a router's queue, so the window allows only as many bytes in flight as keep the link busy.
 *
 * A probe follows the bytes, and the peer echoes it with its time of arrival. The amount by which that one-way delay
 * exceeds the recent minimum is the queueing delay, whatever the offset between the two clocks. The window moves toward
 * a small queueing delay. It also includes twice the bytes that one echo confirms: a busy peer delays probes as a slow
 * link does, but then confirms much at once, and a smaller window would only leave the link idle.
 */
import type { LinkMessage } from "../wire/link-message.ts";

/** A link that delivers this much, 256 Mbit/s, is fast. It has no window, and its frames are not fragmented. */
const FAST_BYTES_PER_MS = 32_000;
/** A smaller sample proves nothing, because traffic shapers let short bursts pass at full speed. */
const FAST_SAMPLE_BYTES_MIN = 512 * 1_024;
/** The queueing delay that the window aims at. */
const QUEUED_MS = 10;
/** A longer queueing delay shows that the link has become slower, even if the window was not full. */
const LATE_MS = 200;
/** The link is drained once in each period, so that its delay is measured without a queue. */
const PERIOD_MS = 5_000;
/** The clocks of two machines drift apart by at most 0.1%. */
const DRIFT_MS_PER_PERIOD = PERIOD_MS / 1_000;
const FRAGMENTS_PER_WINDOW = 8;

interface Probe {
  readonly id: number;
  /** The total of the bytes that were sent before the probe, and the part of them that was still in flight. */
  readonly position: number;
  readonly inFlightBytes: number;
  readonly sentMs: number;
  /** How long this process stalled after `sentMs`, possibly before it wrote the probe. The next run sets it. */
  stallMs: number | undefined;
}

/** Decides how many bytes of large frames may be in flight to a peer. */
export class CongestionWindow {
  readonly #fragmentBytesMin: number;
  readonly #probes: Probe[] = [];
  #bytes: number;
  #sentBytes = 0;
  #confirmedBytes = 0;
  #isFast = false;
  #isDraining = false;
  #period = 0;
  /** The shortest one-way delays of this period and of the previous one that had any. */
  #delayMs = Number.POSITIVE_INFINITY;
  #previousDelayMs = Number.POSITIVE_INFINITY;

  constructor(fragmentBytesMin: number) {
    this.#fragmentBytesMin = fragmentBytesMin;
    this.#bytes = FRAGMENTS_PER_WINDOW * fragmentBytesMin;
  }

  /** The size of the window, which is infinite on a fast link. */
  get bytes(): number {
    return this.#isFast ? Number.POSITIVE_INFINITY : this.#bytes;
  }

  /** The most bytes of one frame that are sent in one piece. */
  get fragmentBytes(): number {
    return Math.max(this.#fragmentBytesMin, Math.floor(this.bytes / FRAGMENTS_PER_WINDOW));
  }

  get isFast(): boolean {
    return this.#isFast;
  }

  /** True if another fragment may be sent. */
  get isOpen(): boolean {
    return !this.#isDraining && this.#sentBytes - this.#confirmedBytes < this.bytes;
  }

  get sentBytes(): number {
    return this.#sentBytes;
  }

  /** The total of the bytes that have left the link. */
  get confirmedBytes(): number {
    return this.#confirmedBytes;
  }

  /** The id of the newest probe, unless it has been echoed. */
  get awaitedProbe(): number | undefined {
    return this.#probes.at(-1)?.id;
  }

  /** Records that `bytes` were sent, followed by the probe `id`. */
  sent(bytes: number, id: number, nowMs: number): void {
    this.#sentBytes += bytes;
    const inFlightBytes = this.#sentBytes - this.#confirmedBytes;
    this.#probes.push({
      id,
      position: this.#sentBytes,
      inFlightBytes,
      sentMs: nowMs,
      stallMs: undefined,
    });
  }

  /** Records a stall of this process that ended at `nowMs`, for the probes of the run before it. */
  recordStall(stallMs: number, nowMs: number): void {
    for (let at = this.#probes.length - 1; at >= 0; at--) {
      const probe = this.#probes[at];
      if (probe === undefined || probe.stallMs !== undefined) return;
      if (probe.sentMs < nowMs) probe.stallMs = stallMs;
    }
  }

  /** Handles an echo, which also confirms all earlier probes. `arrivedMs` is a reading of the peer's clock. */
  echoed(
    { id, arrivedMs, stallMs }: Omit<Extract<LinkMessage, { kind: "echo" }>, "kind">,
    nowMs: number,
    wallMs: number,
  ): void {
    const count = this.#probes.findIndex((each) => each.id === id) + 1;
    const probe = this.#probes.splice(0, count).at(-1);
    if (probe === undefined) return;
    // The periods follow the wall clock, so that all links through a shared bottleneck drain together.
    const period = Math.floor(wallMs / PERIOD_MS);
    if (period !== this.#period) {
      this.#previousDelayMs = this.#delayMs + Math.abs(period - this.#period) * DRIFT_MS_PER_PERIOD;
      this.#delayMs = Number.POSITIVE_INFINITY;
      this.#period = period;
      this.#isDraining = true;
    }
    const delayMs = arrivedMs - probe.sentMs;
    this.#delayMs = Math.min(this.#delayMs, delayMs);
    const excessMs = delayMs - Math.min(this.#delayMs, this.#previousDelayMs);
    const queuedMs = Math.max(0, excessMs - stallMs - (probe.stallMs ?? 0));
    this.#resize(probe, Math.max(1, nowMs - probe.sentMs), queuedMs);
    this.#confirmedBytes = probe.position;
    if (this.#isFast || this.#probes.length === 0) this.#isDraining = false;
  }

  #resize({ position, inFlightBytes }: Probe, roundTripMs: number, queuedMs: number): void {
    const bytesPerMs = inFlightBytes / roundTripMs;
    const burstBytes = position - this.#confirmedBytes;
    const neededBytes = bytesPerMs * (roundTripMs - queuedMs + QUEUED_MS);
    const isLate = queuedMs > LATE_MS;
    const wasUsed = inFlightBytes >= this.#bytes / 2;
    if (bytesPerMs >= FAST_BYTES_PER_MS) this.#isFast ||= inFlightBytes >= FAST_SAMPLE_BYTES_MIN;
    else if (isLate) this.#isFast = false;
    // Each echo contributes its share of the change, so the window reaches its target in about one round trip.
    const step =
      (neededBytes + 2 * burstBytes - this.#bytes) * Math.min(1, burstBytes / this.#bytes);
    if (isLate) this.#bytes = Math.min(this.#bytes, neededBytes);
    else if (wasUsed && queuedMs < QUEUED_MS / 2) this.#bytes += burstBytes;
    else if (step > 0 || (wasUsed && queuedMs > QUEUED_MS))
      this.#bytes += Math.min(step, burstBytes);
    this.#bytes = Math.max(this.#bytes, 2 * this.#fragmentBytesMin);
  }
}
