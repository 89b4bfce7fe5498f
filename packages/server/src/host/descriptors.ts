/**
 * Budgets file descriptors, which sockets and files share. If clients used them all, the write-ahead log could not open
 * its next segment. Some are therefore reserved for the disk, and the connection limit is bounded by the process limit.
 */
import fs from "node:fs";

/** Descriptors reserved for files, peer connections and Node itself. */
export const RESERVED_DESCRIPTORS = 128;
/** The maximum number of connections that are open beyond the connection limit. */
export const EXCESS_CONNECTIONS_MAX = 1_024;
/** The maximum share of a small descriptor limit that is reserved. */
const RESERVED_SHARE_MAX = 0.5;

/** Returns the process's file descriptor limit, or undefined if the platform does not expose it. */
export function descriptorsMax(): number | undefined {
  try {
    // Node raises the soft limit to the hard limit at startup.
    const limits = fs.readFileSync("/proc/self/limits", "utf8");
    const found = /^Max open files\s+(\d+)/m.exec(limits)?.[1];
    return found === undefined ? undefined : Number(found);
  } catch {
    return undefined;
  }
}

/** Returns the client connection limit that leaves enough descriptors for everything else. */
export function connectionsFor(wanted: number, descriptors: number | undefined): number {
  if (descriptors === undefined) return wanted;
  const reserved = Math.min(RESERVED_DESCRIPTORS, Math.floor(descriptors * RESERVED_SHARE_MAX));
  return Math.max(1, Math.min(wanted, descriptors - reserved));
}

/** Returns how many connections may exceed the limit. If need be, they take an eighth of the reserved descriptors. */
export function excessConnectionsFor(
  connectionsMax: number,
  descriptors: number = Infinity,
): number {
  const free = descriptors - connectionsMax;
  return Math.min(
    EXCESS_CONNECTIONS_MAX,
    Math.max(free - RESERVED_DESCRIPTORS, Math.floor(free / 8)),
  );
}

/** The number of spare descriptors. A checkpoint or a new WAL segment opens at most two files at a time. */
const SPARE = 8;
const RETRY_MS = 50;

type Callback<T> = (error: NodeJS.ErrnoException | null, value: T) => void;

/**
 * Holds descriptors open on /dev/null and releases one whenever opening a file fails with EMFILE or ENFILE. If none are
 * left, the open is retried until it succeeds, because a descriptor shortage must not be treated as a disk failure.
 */
export class SpareDescriptors {
  readonly #count: number;
  readonly #onShort: (code: string) => void;
  readonly #spare: number[] = [];

  /** `onShort` is called each time that opening a file fails for lack of descriptors. */
  constructor(onShort: (code: string) => void, count: number = SPARE) {
    this.#onShort = onShort;
    this.#count = count;
    this.#refill();
  }

  /** Runs `attempt`, and retries it while it fails for lack of descriptors. `done` receives the final result. */
  open<T>(attempt: (callback: Callback<T>) => void, done: Callback<T>): void {
    attempt((error, value) => {
      if (error?.code !== "EMFILE" && error?.code !== "ENFILE") {
        this.#refill();
        done(error, value);
        return;
      }
      this.#onShort(error.code);
      const spare = this.#spare.pop();
      if (spare !== undefined) fs.close(spare, () => this.open(attempt, done));
      else setTimeout(() => this.open(attempt, done), RETRY_MS);
    });
  }

  /** Closes all spare descriptors. */
  close(): void {
    for (const fd of this.#spare.splice(0)) fs.closeSync(fd);
  }

  #refill(): void {
    try {
      while (this.#spare.length < this.#count) this.#spare.push(fs.openSync("/dev/null", "r"));
    } catch {
      // No descriptor is free now. A later call refills the pool.
    }
  }
}
