/**
 * The standard output and standard error of a worker, which must keep renewing leases and enforcing timeouts whatever
 * happens to them. Node's own streams block the event loop on a terminal after Ctrl-S, and on a slow file system.
 *
 * A write never blocks and never fails. Data that cannot be written or buffered is dropped and counted.
 */
import { constants, fstatSync, openSync, write } from "node:fs";
import { isatty } from "node:tty";

/** Writers that can wait do so while more than this is buffered. */
const HIGH_WATER_BYTES = 262_144;
const BUFFERED_BYTES_MAX = 16 * 1_048_576;
/** Writers stop waiting for a reader that has read nothing for this long. */
const STALLED_MS = 5_000;
/** The delay before a write to a full pipe is retried grows up to this value. */
const RETRY_MS_MAX = 50;

/** The collaborators of a buffered output. */
export interface BufferedOutputDeps {
  /** Writes some of the bytes. It may fail with EAGAIN, or complete only much later. */
  write(
    bytes: Uint8Array,
    done: (error: NodeJS.ErrnoException | null, written: number) => void,
  ): void;
  /** Called when output begins to be dropped, and again when the buffer has been written. */
  report(text: string): void;
}

/** One output stream. */
export class BufferedOutput {
  readonly #name: string;
  readonly #deps: BufferedOutputDeps;
  readonly #chunks: Uint8Array[] = [];
  /** This includes the write in flight, so there is one whenever it is above zero. */
  #bufferedBytes = 0;
  #droppedBytes = 0;
  #isStalled = false;
  #stallTimer: NodeJS.Timeout | undefined;
  #flushed: Promise<void> = Promise.resolve();
  #resolveFlushed: () => void = () => undefined;

  constructor(name: string, deps: BufferedOutputDeps) {
    this.#name = name;
    this.#deps = deps;
  }

  /** Whether the reader is behind but still reading, so that writers should wait for `flushed`. */
  get isBusy(): boolean {
    return this.#bufferedBytes > HIGH_WATER_BYTES && !this.#isStalled;
  }

  /** Resolves when everything that is buffered has been written or dropped, or when the reader stalls. */
  get flushed(): Promise<void> {
    return this.#flushed;
  }

  write(bytes: Uint8Array): void {
    if (bytes.length === 0) return;
    if (this.#bufferedBytes + bytes.length > BUFFERED_BYTES_MAX) {
      this.#drop(bytes.length, "its reader is too slow");
      return;
    }
    const isIdle = this.#bufferedBytes === 0;
    this.#bufferedBytes += bytes.length;
    if (isIdle) {
      this.#beginFlush();
      this.#send(bytes);
    } else this.#chunks.push(bytes);
  }

  #beginFlush(): void {
    this.#isStalled = false;
    this.#flushed = new Promise((resolve) => {
      this.#resolveFlushed = resolve;
    });
    this.#stallTimer = setTimeout(() => {
      this.#isStalled = true;
      this.#resolveFlushed();
    }, STALLED_MS);
  }

  #send(bytes: Uint8Array, retries = 0): void {
    this.#deps.write(bytes, (error, written) => {
      if (error?.code === "EAGAIN") {
        setTimeout(() => this.#send(bytes, retries + 1), Math.min(retries, RETRY_MS_MAX));
        return;
      }
      if (this.#isStalled) this.#beginFlush();
      else this.#stallTimer?.refresh();
      if (error !== null) this.#drop(bytes.length, error.message);
      const taken = error === null ? written : bytes.length;
      this.#bufferedBytes -= taken;
      if (taken < bytes.length) this.#send(bytes.subarray(taken));
      else if (this.#chunks.length > 0) this.#send(Buffer.concat(this.#chunks.splice(0)));
      else this.#endFlush(error === null);
    });
  }

  #endFlush(isWritable: boolean): void {
    clearTimeout(this.#stallTimer);
    this.#resolveFlushed();
    const dropped = this.#droppedBytes;
    if (!isWritable || dropped === 0) return;
    this.#droppedBytes = 0;
    this.#deps.report(`${dropped} bytes of ${this.#name} were dropped`);
  }

  /** The report may be written to this same output, so the count changes first. */
  #drop(bytes: number, cause: string): void {
    const isFirst = this.#droppedBytes === 0;
    this.#droppedBytes += bytes;
    if (isFirst) this.#deps.report(`jobs continue, but ${this.#name} is being dropped: ${cause}`);
  }
}

/** The two output streams of a process. */
export interface StandardOutputs {
  readonly stdout: BufferedOutput;
  readonly stderr: BufferedOutput;
}

/** Opens both streams. With one destination they share a buffer, so that partial writes do not mix their lines. */
export function openStandardOutputs(report: (text: string) => void): StandardOutputs {
  const open = (name: string, standardFd: number): BufferedOutput => {
    const fd = reopenNonBlocking(standardFd);
    return new BufferedOutput(name, { report, write: (bytes, done) => write(fd, bytes, done) });
  };
  const [out, err] = [fstatSync(1), fstatSync(2)];
  const isShared = out.ino !== 0 && out.ino === err.ino && out.dev === err.dev;
  const stdout = open("standard output", process.stdout.fd);
  return { stdout, stderr: isShared ? stdout : open("standard error", process.stderr.fd) };
}

/**
 * Writes run in the thread pool, where a blocked one would delay the exit of the process. Other processes control the
 * blocking mode of an inherited terminal or pipe, so this opens a private descriptor where that is possible.
 */
function reopenNonBlocking(fd: number): number {
  const flags = constants.O_WRONLY | constants.O_NONBLOCK | constants.O_NOCTTY;
  const own = `/proc/self/fd/${fd}`;
  if (!isatty(fd) && !fstatSync(fd).isFIFO()) return fd;
  for (const path of isatty(fd) ? [own, "/dev/tty"] : [own]) {
    try {
      return openSync(path, flags);
    } catch {
      // The system has no such path, or the destination belongs to another user.
    }
  }
  return fd;
}
