/**
 * Performs bursts of short file reads on one thread, with one wake-up for the whole burst. Message groups that take
 * turns need a read for nearly every job. Handing a read to libuv's pool and back costs several times as much CPU time
 * as reading from the page cache, and the main thread cannot read by itself because the disk may stall.
 *
 * The thread is only a shortcut for complete reads from the page cache. It ends a batch when a read is short or fails,
 * or when several are slow. The remaining reads go to the pool, which runs them concurrently and reports their errors.
 * The thread takes about 10 MiB, so it exists only while bursts are frequent.
 */
import { Worker } from "node:worker_threads";

/** The longest read that is batched. */
export const BATCHED_READ_BYTES_MAX: number = 64 * 1024;
/** The size of the buffer that the thread reads into. */
const BATCH_BYTES_MAX = 1024 * 1024;
/** Fewer simultaneous reads than this are not a burst. */
const BURST_READS_MIN = 4;
/** The thread starts after this many reads in bursts within one period, and stops after a period without a burst. */
const START_READS = 1_000;
const PERIOD_MS = 10_000;
/** A read that takes longer has waited for the disk or for a core. A batch tolerates two, and one more in 16. */
const SLOW_READ_MS = 0.1;

/** Receives a descriptor, a position and a length for each read, and answers with the number of complete reads. */
const THREAD_SOURCE = `
const { readSync } = require("node:fs");
const { parentPort, workerData: { buffer, slowReadMs } } = require("node:worker_threads");
parentPort.on("message", (reads) => {
  let count = 0;
  try {
    for (let offset = 0, slow = 0; 3 * count < reads.length && slow < 2 + count / 16; count++) {
      const length = reads[3 * count + 2];
      const beganMs = performance.now();
      if (readSync(reads[3 * count], buffer, offset, length, reads[3 * count + 1]) < length) break;
      if (performance.now() - beganMs > slowReadMs) slow++;
      offset += length;
    }
  } catch {}
  parentPort.postMessage(count);
});`;

/** A read whose file must stay open until one of its two functions has been called. */
export interface BatchedRead {
  readonly fd: number;
  readonly position: number;
  readonly length: number;
  /** Receives all the requested bytes, which the callee owns. */
  done(bytes: Uint8Array): void;
  /** Performs the read on libuv's pool instead. */
  usePool(): void;
}

interface Thread {
  readonly worker: Worker;
  readonly buffer: Uint8Array;
  isOnline: boolean;
}

/** Collects the short reads of one event, and gives them either to the thread or to the pool. */
export class ReadBatcher {
  readonly #periodMs: number;
  #waiting: BatchedRead[] = [];
  /** The reads that the thread is performing. */
  #batch: BatchedRead[] = [];
  #thread: Thread | undefined;
  /** The reads that have arrived in bursts in this period. */
  #burstReads = 0;
  #period: NodeJS.Timeout | undefined;

  constructor(periodMs: number = PERIOD_MS) {
    this.#periodMs = periodMs;
  }

  get hasThread(): boolean {
    return this.#thread !== undefined;
  }

  /** The length must not exceed `BATCHED_READ_BYTES_MAX`. */
  add(read: BatchedRead): void {
    if (this.#waiting.push(read) === 1) process.nextTick(() => this.#dispatch());
  }

  #dispatch(): void {
    if (this.#batch.length > 0) return;
    const isBurst = this.#waiting.length >= BURST_READS_MIN;
    if (isBurst) this.#countBurst();
    const thread = this.#thread;
    if (!isBurst || thread?.isOnline !== true) {
      for (const read of this.#waiting.splice(0)) read.usePool();
      return;
    }
    const fields: number[] = [];
    let bytes = 0;
    for (const { fd, position, length } of this.#waiting) {
      bytes += length;
      if (bytes > BATCH_BYTES_MAX) break;
      fields.push(fd, position, length);
    }
    this.#batch = this.#waiting.splice(0, fields.length / 3);
    thread.worker.ref();
    thread.worker.postMessage(Float64Array.from(fields));
  }

  #countBurst(): void {
    const before = this.#burstReads;
    this.#burstReads += this.#waiting.length;
    this.#period ??= setInterval(() => this.#endPeriod(), this.#periodMs).unref();
    // A thread that fails is therefore started at most once per period.
    if (before < START_READS && this.#burstReads >= START_READS) this.#thread ??= this.#start();
  }

  #endPeriod(): void {
    const isIdle = this.#burstReads === 0 && this.#batch.length === 0;
    this.#burstReads = 0;
    if (!isIdle) return;
    clearInterval(this.#period);
    this.#period = undefined;
    void this.#thread?.worker.terminate();
    this.#thread = undefined;
  }

  /** Returns undefined if the process cannot have another thread. The pool then performs all reads. */
  #start(): Thread | undefined {
    const buffer = new Uint8Array(new SharedArrayBuffer(BATCH_BYTES_MAX));
    const workerData = { buffer, slowReadMs: SLOW_READ_MS };
    let worker: Worker;
    try {
      worker = new Worker(THREAD_SOURCE, { eval: true, execArgv: [], env: {}, workerData });
    } catch {
      return undefined;
    }
    const thread: Thread = { worker, buffer, isOnline: false };
    worker.on("online", () => {
      thread.isOnline = true;
    });
    worker.on("message", (count: number) => this.#finish(thread, count));
    // The event `exit` follows every error.
    worker.on("error", () => undefined);
    worker.on("exit", () => {
      if (this.#thread !== thread) return;
      this.#thread = undefined;
      this.#finish(thread, 0);
    });
    worker.unref();
    return thread;
  }

  /** Completes the first `count` reads of the batch. */
  #finish({ worker, buffer }: Thread, count: number): void {
    const batch = this.#batch;
    worker.unref();
    const rest = batch.splice(count);
    // Behind a slow disk, the waiting reads must not take their turns on the thread one by one.
    if (rest.length > 0) for (const read of [...rest, ...this.#waiting.splice(0)]) read.usePool();
    let offset = 0;
    for (const read of batch) {
      read.done(buffer.slice(offset, offset + read.length));
      offset += read.length;
    }
    this.#batch = [];
    this.#dispatch();
  }
}
