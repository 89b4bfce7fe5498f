/**
 * Bounds the memory of a client's unconfirmed sends under sustained overload. A new send is refused only if the sends
 * ahead of it need longer than its timeout, even at the highest rate that the cluster has reached in the last minute.
 * The client therefore refuses nothing in an outage or a slowdown at an unchanged load, or in a load that ends in time.
 * After the first refusal, the limit is lower until the backlog has drained, which saves memory and waiting time.
 */
import type { KQueueyError } from "@kqueuey/contract";
import type { Timers } from "../api/transport.ts";
import type { SendWindow } from "../connections/send-window.ts";
import { isRefusal } from "./running-call.ts";

/** A message weighs this much more than its size, because even the smallest one costs time and memory. */
export const MESSAGE_OVERHEAD_BYTES = 256;

/** During an overload, the backlog may need this share of a timeout. */
const OVERLOAD_SHARE = 1 / 3;
/** An overload ends when the backlog needs less than this time. */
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
  /** Whether a send has been refused since the backlog was last drained. */
  isOverloaded = false;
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

  /** Replaces one sender's part of the backlog. */
  update(oldBytes: number, newBytes: number): void {
    this.#bytes += newBytes - oldBytes;
    this.#senders += Math.sign(newBytes) - Math.sign(oldBytes);
    this.isOverloaded &&= this.#bytes >= this.#peakBytesPerMs * DRAINED_MS;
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
  #state: "available" | "stalled" | "failed" = "available";
  #bytes = 0;
  #countedBytes = 0;
  /** The window of the connection that the sender has used last. */
  window: SendWindow | undefined;

  constructor(backlog: SendBacklog) {
    this.#backlog = backlog;
  }

  /** Whether an attempt has failed because of an outage, and no request has been confirmed since. */
  get hasFailed(): boolean {
    return this.#state === "failed";
  }

  /** Whether a new send with this timeout must be refused. */
  isBeyond(timeoutMs: number): boolean {
    const backlog = this.#backlog;
    const limitMs = backlog.isOverloaded ? timeoutMs * OVERLOAD_SHARE : timeoutMs;
    if (!backlog.takesLongerThan(limitMs, this.#countedBytes)) return false;
    const isRefused = this.window?.detectOverload() === true;
    backlog.isOverloaded ||= isRefused;
    return isRefused;
  }

  /** Adds the weight of single sends, or removes it if `bytes` is negative. */
  add(bytes: number): void {
    this.#bytes += bytes;
    const countedBytes = this.#state === "available" ? this.#bytes : 0;
    this.#backlog.update(this.#countedBytes, countedBytes);
    this.#countedBytes = countedBytes;
  }

  recordConfirmed(bytes: number): void {
    this.#backlog.recordConfirmed(bytes);
    this.#state = "available";
    this.add(0);
  }

  recordStall(): void {
    if (this.#state === "available") this.#state = "stalled";
    this.add(0);
  }

  recordFailure(error: KQueueyError): void {
    this.#state = isRefusal(error) ? "available" : "failed";
    this.add(0);
  }
}
