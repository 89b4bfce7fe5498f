/**
 * A non-blocking sink for log lines. A node must never wait for the reader of its log output: a full pipe, a terminal
 * stopped with Ctrl-S or a full disk must not stall it. Lines that cannot be written are dropped and counted, and the
 * count is reported once writes succeed again.
 */
import type { WriteSome } from "../host/standard-output.ts";

/** The maximum size of the buffered lines. Further lines are dropped. */
const WAITING_BYTES_MAX = 1_048_576;
/** The delay before a failed write is retried. */
const RETRY_MS = 100;
/** The output counts as blocked after accepting nothing for this long. */
const BLOCKED_MS = 1_000;
/** The polling interval of `flush`. */
const FLUSH_POLL_MS = 5;

/** Buffers log lines and writes them in order. */
export class LogOutput {
  readonly #writeSome: WriteSome;
  readonly #onLinesLost: (lostLines: number) => void;
  #waiting: string[] = [];
  #waitingBytes = 0;
  #writing = false;
  /** The number of lines in the write that is in flight. */
  #linesInFlight = 0;
  /** True if a failed write may have left a partial line, so the next write must start with a newline. */
  #isTorn = false;
  #lostLines = 0;
  /** When the output stopped accepting data. */
  #blockedSinceMs: number | undefined;

  /** `onLinesLost` receives the number of dropped lines once writes succeed again. */
  constructor(writeSome: WriteSome, onLinesLost: (lostLines: number) => void) {
    this.#writeSome = writeSome;
    this.#onLinesLost = onLinesLost;
  }

  /** True if the output has accepted nothing for longer than a busy reader would pause. */
  get isBlocked(): boolean {
    const sinceMs = this.#blockedSinceMs;
    return sinceMs !== undefined && performance.now() - sinceMs >= BLOCKED_MS;
  }

  write(line: string): void {
    if (this.#waitingBytes + line.length > WAITING_BYTES_MAX) {
      this.#lostLines += 1;
      return;
    }
    this.#waiting.push(line);
    this.#waitingBytes += line.length;
    this.#begin();
  }

  /** Resolves when all lines have been written or dropped, or after `limitMs`. */
  async flush(limitMs: number): Promise<void> {
    const untilMs = performance.now() + limitMs;
    while ((this.#linesInFlight > 0 || this.#waiting.length > 0) && performance.now() < untilMs) {
      await new Promise((resolve) => setTimeout(resolve, FLUSH_POLL_MS));
    }
  }

  #begin(): void {
    if (this.#writing || this.#waiting.length === 0) return;
    const lines = this.#waiting;
    this.#waiting = [];
    this.#waitingBytes = 0;
    const text = lines.join("");
    this.#writeAll(Buffer.from(this.#isTorn ? `\n${text}` : text), lines.length);
  }

  #writeAll(bytes: Uint8Array, lines: number): void {
    this.#writing = true;
    this.#linesInFlight = lines;
    this.#write(bytes, lines);
  }

  #write(bytes: Uint8Array, lines: number): void {
    this.#writeSome(bytes, (error, written) => {
      if (error !== null) this.#onWriteError(error, bytes, lines);
      else if (written === bytes.length) this.#onWritten();
      else {
        // A slow reader that makes progress is not blocked.
        if (written > 0) this.#blockedSinceMs = undefined;
        this.#write(bytes.subarray(written), lines);
      }
    });
  }

  #onWriteError(error: NodeJS.ErrnoException, bytes: Uint8Array, lines: number): void {
    this.#blockedSinceMs ??= performance.now();
    if (error.code === "EAGAIN") {
      setTimeout(() => this.#write(bytes, lines), RETRY_MS).unref();
    } else this.#dropLines(lines);
  }

  #onWritten(): void {
    this.#writing = false;
    this.#linesInFlight = 0;
    this.#isTorn = false;
    this.#blockedSinceMs = undefined;
    const lost = this.#lostLines;
    this.#lostLines = 0;
    if (lost > 0) this.#onLinesLost(lost);
    this.#begin();
  }

  /** Drops the lines after a hard failure, such as a full disk or a closed pipe. */
  #dropLines(lines: number): void {
    this.#lostLines += lines;
    this.#linesInFlight = 0;
    this.#isTorn = true;
    setTimeout(() => {
      this.#writing = false;
      this.#begin();
      // An idle node may not log again for hours, so probe the output by writing the newline that ends the torn line.
      if (!this.#writing) this.#writeAll(Buffer.from("\n"), 0);
    }, RETRY_MS).unref();
  }
}
