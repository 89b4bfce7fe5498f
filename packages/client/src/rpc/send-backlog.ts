/**
 * Estimates how long a client's unconfirmed single sends will take. This file only measures, and the overload state of
 * a connection sets the limit. There is one estimate for all connections, because the sends of a partitioned queue wait
 * for several nodes at once.
 *
 * The estimate uses the highest rate that the cluster has reached in the last minute. A slowdown at an unchanged load
 * therefore does not look like an overload.
 */
import type { KQueueyError } from "@kqueuey/contract";
import type { Timers } from "../api/transport.ts";
import { backlogMsMax } from "../connections/overload-state.ts";
import type { SendWindow } from "../connections/send-window.ts";
import { isRefusal } from "./running-call.ts";

/** A message weighs this much more than its size, because even the smallest one costs time and memory. */
export const MESSAGE_OVERHEAD_BYTES = 256;

/** The backlog has drained when it needs less than this time. */
const DRAINED_MS = 1_000;
const SAMPLE_INTERVAL_MS = 1_000;
const SAMPLES_MAX = 60;
/** Responses arrive in clumps, so each rate is the average over at least this long. */
const RATE_PERIOD_MS = 4_000;

interface Sample {
  readonly atMs: number;
  readonly confirmedBytes: number;
  readonly bytesPerMs: number;
}

/** The unconfirmed single sends of one client, without those for unavailable Raft groups. */
export class SendBacklog {
  readonly #timers: Timers;
  /** The newest sample is first. */
  readonly #samples: Sample[] = [];
  #confirmedBytes = 0;
  #peakBytesPerMs = 0;
  #bytes = 0;
  #senders = 0;

  constructor(timers: Timers) {
    this.#timers = timers;
  }

  get isDrained(): boolean {
    return this.#bytes < this.#peakBytesPerMs * DRAINED_MS;
  }

  /** Replaces one sender's part of the backlog. */
  update(oldBytes: number, newBytes: number): void {
    this.#bytes += newBytes - oldBytes;
    this.#senders += Math.sign(newBytes) - Math.sign(oldBytes);
  }

  recordConfirmed(bytes: number): void {
    this.#confirmedBytes += bytes;
    const atMs = this.#timers.nowMs();
    const samples = this.#samples;
    if (samples[0] !== undefined && atMs - samples[0].atMs < SAMPLE_INTERVAL_MS) return;
    const confirmedBytes = this.#confirmedBytes;
    const base = samples.find((sample) => atMs - sample.atMs >= RATE_PERIOD_MS);
    const bytesPerMs = base ? (confirmedBytes - base.confirmedBytes) / (atMs - base.atMs) : 0;
    if (samples.unshift({ atMs, confirmedBytes, bytesPerMs }) > SAMPLES_MAX) samples.pop();
    this.#peakBytesPerMs = Math.max(...samples.map((sample) => sample.bytesPerMs));
  }

  /** Whether a sender's bytes take longer than `timeoutMs`. Busy senders get about equal shares of the rate. */
  takesLongerThan(timeoutMs: number, senderBytes: number): boolean {
    const aheadBytes = Math.min(this.#bytes, senderBytes * this.#senders);
    return this.#peakBytesPerMs > 0 && aheadBytes > this.#peakBytesPerMs * timeoutMs;
  }
}

/** One sender's part of the backlog, and what its latest requests have shown about its Raft group. */
export class SenderLoad {
  readonly #backlog: SendBacklog;
  #availability: "available" | "stalled" | "failed" = "available";
  #bytes = 0;
  #countedBytes = 0;
  /** The window of the connection that the sender has used last. */
  window: SendWindow | undefined;

  constructor(backlog: SendBacklog) {
    this.#backlog = backlog;
  }

  /** Whether an attempt has failed because of an outage, and no request has been confirmed since. */
  get hasFailed(): boolean {
    return this.#availability === "failed";
  }

  /** Whether a new send with this timeout must be refused. */
  mustRefuse(timeoutMs: number): boolean {
    if (this.window === undefined) return false;
    const limitMs = backlogMsMax(this.window.state, timeoutMs);
    return this.#backlog.takesLongerThan(limitMs, this.#countedBytes);
  }

  /** Adds the weight of single sends, or removes it if `bytes` is negative. */
  add(bytes: number): void {
    this.#bytes += bytes;
    const countedBytes = this.#availability === "available" ? this.#bytes : 0;
    this.#backlog.update(this.#countedBytes, countedBytes);
    this.#countedBytes = countedBytes;
    if (bytes <= 0 && this.#backlog.isDrained) this.window?.record("drained");
  }

  recordRefusal(): void {
    this.window?.record("refusal");
  }

  recordConfirmed(bytes: number): void {
    this.#backlog.recordConfirmed(bytes);
    this.#availability = "available";
    this.add(0);
  }

  recordStall(): void {
    if (this.#availability === "available") this.#availability = "stalled";
    this.add(0);
  }

  recordFailure(error: KQueueyError): void {
    this.#availability = isRefusal(error) ? "available" : "failed";
    this.add(0);
  }
}
