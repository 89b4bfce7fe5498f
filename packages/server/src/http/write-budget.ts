/**
 * The part of the response budget that covers the client sockets of one process. The leader's part, response-budget.ts,
 * covers message bodies until they are encoded or forwarded. This part counts a large response until it has been
 * written, so a client that does not read occupies memory only in the node or edge to which it is connected.
 *
 * A response is charged to several shares: those of its connection, its caller, its queue, the pair of that caller and
 * queue, and the process. It is admitted while all of them are below their limits, and waits otherwise. A stalled
 * connection is closed only if another one waits for its memory, so a worker whose handler blocks is left alone.
 *
 * Time is counted in sweeps, so that a pause of this process does not make its clients look stalled.
 */
import { LARGE_RESPONSE_BYTES } from "@kqueuey/replica";
import type { ResponseMemory, ResponseRequest } from "../broker/call-signal.ts";
import { type Host, repeat } from "../host/host-port.ts";

/** A socket or an HTTP/2 stream to which responses are written. */
export interface ResponseSink {
  destroy(): unknown;
  /** The unwritten part of the current write. A sink without it reports through `ResponseCharge.onProgress`. */
  pendingBytes?(): number;
}

const MIB = 1_048_576;
/** The limits are further apart than the 4 MiB of bodies by which the last admitted response can exceed one. */
const SHARE_BYTES_MAX = {
  connection: 8 * MIB,
  callerAndQueue: 16 * MIB,
  caller: 24 * MIB,
  queue: 24 * MIB,
  process: 32 * MIB,
} as const;
/** Below this total, a queue that has no response in flight is always admitted one. */
const OVERDRAFT_BYTES_MAX = 128 * MIB;
/** The limit on the results that waiting calls keep. The leader's budget produces no more than this at once. */
const KEPT_BYTES_MAX = 96 * MIB;
const WAITERS_MAX = 4_096;

const SWEEP_MS = 250;
/** Leased messages wait only for shares that complete responses this often, because they hold up the leader's reads. */
const TURNOVER_MS = 1_000;
/** A connection that accepts no bytes for this long is stalled. */
const STALL_MS = 5_000;
/** The same for a connection that has resumed before. Socket buffers reveal a slow reader's progress in large steps. */
const SLOW_READER_STALL_MS = 30_000;

/** The limits of the shares to which one response is charged, by the key of each share. */
type Limits = ReadonlyMap<ResponseSink | string, number>;
const PROCESS = "process";

interface Share {
  bytes: number;
  /** When the share last admitted or completed a response. */
  turnoverMs: number;
}

interface Waiter {
  readonly request: ResponseRequest;
  readonly limits: Limits;
  readonly untilMs: number;
  readonly resolve: (isAdmitted: boolean) => void;
}

/** A connection that has large responses to write. */
interface Writer {
  readonly charges: Set<ResponseCharge>;
  progressMs: number;
  stallMs: number;
  pendingBytes: number | undefined;
}

/** The memory of one call's response. The transport creates it, and must release it when the call ends. */
export class ResponseCharge implements ResponseMemory {
  readonly sink: ResponseSink;
  /** Whether the budget has closed the connection before this response was written. */
  isInterrupted = false;
  readonly #budget: WriteBudget;
  #isCounted = false;
  #isClosed = false;
  #onEncoded: (() => void) | undefined;

  constructor(budget: WriteBudget, sink: ResponseSink) {
    this.#budget = budget;
    this.sink = sink;
  }

  get isContended(): boolean {
    return this.#budget.bytes >= SHARE_BYTES_MAX.connection;
  }

  reserve(request: ResponseRequest): Promise<boolean> {
    if (this.#isClosed) return Promise.resolve(false);
    this.#isCounted = true;
    return this.#budget.reserve(this, request);
  }

  whenEncoded(run: () => void): void {
    this.#onEncoded = run;
  }

  /** Replaces the reservation with the size of the encoded response. Returns whether that response is counted. */
  beginWrite(bytes: number): boolean {
    this.#onEncoded?.();
    this.#onEncoded = undefined;
    if (bytes < LARGE_RESPONSE_BYTES || this.#isClosed) {
      this.endWrite();
      return false;
    }
    this.#isCounted = true;
    this.#budget.beginWrite(this, bytes);
    return true;
  }

  /** Reports that the connection has accepted more bytes. */
  onProgress(): void {
    this.#budget.onProgress(this.sink);
  }

  /** Returns the memory to the budget. A streaming call may then reserve memory for its next message. */
  endWrite(): void {
    if (this.#isCounted) this.#budget.release(this);
    this.#isCounted = false;
  }

  /** Returns the memory to the budget, and refuses later reservations. */
  release(): void {
    this.#isClosed = true;
    this.endWrite();
  }
}

/** The large responses of one process. Transports use it through a `ResponseCharge`. */
export class WriteBudget {
  readonly #host: Host;
  /** A share exists only while it holds bytes. */
  readonly #shares = new Map<ResponseSink | string, Share>();
  readonly #admitted = new Map<ResponseCharge, { readonly limits: Limits; bytes: number }>();
  /** The oldest waiter is first. */
  readonly #waiters = new Map<ResponseCharge, Waiter>();
  readonly #writers = new Map<ResponseSink, Writer>();
  #keptBytes = 0;
  #nowMs = 0;
  /** The sweep runs only while there are large responses, so that it does not wake an idle node. */
  #cancelSweep: (() => void) | undefined;

  constructor(host: Host) {
    this.#host = host;
  }

  /** The total size of the admitted responses. */
  get bytes(): number {
    return this.#shares.get(PROCESS)?.bytes ?? 0;
  }

  /** Resolves to true once the response is admitted. One that was admitted earlier only changes its size. */
  reserve(charge: ResponseCharge, request: ResponseRequest): Promise<boolean> {
    const limits = limitsOf(charge.sink, request);
    if (this.#admitted.has(charge) || this.#hasRoom({ limits, request })) {
      this.#resize(charge, limits, request.bytes);
      return Promise.resolve(true);
    }
    return new Promise((resolve) => {
      const waiter = { request, limits, untilMs: this.#nowMs + request.waitMs, resolve };
      const keptBytes = this.#keptBytes + keptBytesOf(request);
      const isFull = keptBytes > KEPT_BYTES_MAX || this.#waiters.size >= WAITERS_MAX;
      if (isFull || this.#waiters.has(charge) || !this.#mayWait(waiter)) resolve(false);
      else {
        this.#keptBytes = keptBytes;
        this.#waiters.set(charge, waiter);
      }
    });
  }

  /** Counts an encoded response, whether or not it has a reservation, and starts to watch its connection. */
  beginWrite(charge: ResponseCharge, bytes: number): void {
    const { sink } = charge;
    this.#resize(charge, limitsOf(sink), bytes);
    const writer = this.#writers.get(sink) ?? {
      charges: new Set(),
      progressMs: this.#nowMs,
      stallMs: STALL_MS,
      pendingBytes: undefined,
    };
    writer.charges.add(charge);
    this.#writers.set(sink, writer);
  }

  onProgress(sink: ResponseSink): void {
    const writer = this.#writers.get(sink);
    if (writer === undefined) return;
    if (this.#nowMs - writer.progressMs >= TURNOVER_MS) writer.stallMs = SLOW_READER_STALL_MS;
    writer.progressMs = this.#nowMs;
  }

  /** Ends a response's wait, or passes its memory on to the waiting responses. */
  release(charge: ResponseCharge): void {
    this.#endWait(charge, false);
    if (this.#remove(charge)) this.#admit(this.#waiters);
  }

  #hasRoom({ limits, request }: Pick<Waiter, "limits" | "request">): boolean {
    const mayOverdraw = request.bytes === 0 || this.bytes < OVERDRAFT_BYTES_MAX;
    if (mayOverdraw && !this.#shares.has(queueKey(request))) return true;
    return this.#fullShares(limits).length === 0;
  }

  #fullShares(limits: Limits): Share[] {
    const full: Share[] = [];
    for (const [key, bytesMax] of limits) {
      const share = this.#shares.get(key);
      if (share !== undefined && share.bytes >= bytesMax) full.push(share);
    }
    return full;
  }

  #mayWait({ request, limits, untilMs }: Waiter): boolean {
    if (request.signal.aborted || this.#nowMs >= untilMs) return false;
    if (request.keeps !== "leases") return true;
    return this.#fullShares(limits).every((share) => this.#nowMs - share.turnoverMs <= TURNOVER_MS);
  }

  /** Sets the size of a response. `limits` applies only if the response is not counted yet. */
  #resize(charge: ResponseCharge, limits: Limits, bytes: number): void {
    const entry = this.#admitted.get(charge) ?? { limits, bytes: 0 };
    if (bytes === entry.bytes) return;
    for (const key of entry.limits.keys()) {
      const share = this.#shares.get(key) ?? { bytes: 0, turnoverMs: this.#nowMs };
      share.bytes += bytes - entry.bytes;
      share.turnoverMs = this.#nowMs;
      if (share.bytes === 0) this.#shares.delete(key);
      else this.#shares.set(key, share);
    }
    entry.bytes = bytes;
    this.#admitted.set(charge, entry);
    this.#cancelSweep ??= repeat(this.#host, SWEEP_MS, () => this.#sweep());
  }

  #remove(charge: ResponseCharge): boolean {
    const entry = this.#admitted.get(charge);
    if (entry === undefined) return false;
    this.#resize(charge, entry.limits, 0);
    const writer = this.#writers.get(charge.sink);
    writer?.charges.delete(charge);
    if (writer?.charges.size === 0) this.#writers.delete(charge.sink);
    return this.#admitted.delete(charge);
  }

  #admit(waiters: Iterable<readonly [ResponseCharge, Waiter]>): void {
    for (const [charge, waiter] of waiters) {
      if (!this.#hasRoom(waiter)) continue;
      this.#resize(charge, waiter.limits, waiter.request.bytes);
      this.#endWait(charge, true);
    }
  }

  #endWait(charge: ResponseCharge, isAdmitted: boolean): void {
    const waiter = this.#waiters.get(charge);
    if (waiter === undefined) return;
    this.#waiters.delete(charge);
    this.#keptBytes -= keptBytesOf(waiter.request);
    waiter.resolve(isAdmitted);
  }

  #sweep(): void {
    this.#nowMs += SWEEP_MS;
    for (const [sink, writer] of this.#writers) {
      const pendingBytes = sink.pendingBytes?.();
      if (pendingBytes !== writer.pendingBytes) this.onProgress(sink);
      writer.pendingBytes = pendingBytes;
    }
    // The calls that arrived together with a stalled one are likely to stall too, so the newest call takes its place.
    this.#admit(this.#closeStalled() ? [...this.#waiters].reverse() : this.#waiters);
    for (const [charge, waiter] of this.#waiters) {
      if (!this.#mayWait(waiter)) this.#endWait(charge, false);
    }
    if (this.#admitted.size > 0) return;
    this.#cancelSweep?.();
    this.#cancelSweep = undefined;
  }

  /** Closes the stalled connections whose memory is needed. Returns true if there were any. */
  #closeStalled(): boolean {
    const needed = new Set<Share>();
    for (const [{ sink }, { limits }] of this.#waiters) {
      if (this.#isStalled(sink)) continue;
      for (const share of this.#fullShares(limits)) needed.add(share);
    }
    const isNeeded = (charge: ResponseCharge): boolean => {
      const limits = this.#admitted.get(charge)?.limits;
      return limits !== undefined && this.#fullShares(limits).some((share) => needed.has(share));
    };
    const isOverdrawn = this.bytes >= OVERDRAFT_BYTES_MAX;
    const stalled = [...this.#writers].filter(
      ([sink, { charges }]) =>
        this.#isStalled(sink) && (isOverdrawn || [...charges].some(isNeeded)),
    );
    for (const [sink, { charges }] of stalled) {
      for (const charge of charges) {
        charge.isInterrupted = true;
        this.#remove(charge);
      }
      sink.destroy();
    }
    return stalled.length > 0;
  }

  #isStalled(sink: ResponseSink): boolean {
    const writer = this.#writers.get(sink);
    return writer !== undefined && this.#nowMs - writer.progressMs >= writer.stallMs;
  }
}

function limitsOf(sink: ResponseSink, request?: ResponseRequest): Limits {
  const limits = new Map<ResponseSink | string, number>()
    .set(sink, SHARE_BYTES_MAX.connection)
    .set(PROCESS, SHARE_BYTES_MAX.process);
  if (request === undefined) return limits;
  return limits
    .set(`caller ${request.caller}`, SHARE_BYTES_MAX.caller)
    .set(queueKey(request), SHARE_BYTES_MAX.queue)
    .set(`pair ${request.queue} ${request.caller}`, SHARE_BYTES_MAX.callerAndQueue);
}

function queueKey({ queue }: ResponseRequest): string {
  return `queue ${queue}`;
}

function keptBytesOf({ keeps, bytes }: ResponseRequest): number {
  return keeps === "nothing" ? 0 : bytes;
}
