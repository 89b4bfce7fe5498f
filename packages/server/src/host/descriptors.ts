/**
 * File descriptors, which sockets and files share. When clients take them all the log could not open its next file; so
 * some are kept back for the disk, and connections are bounded by what the process may have.
 */
import fs from "node:fs";

/** For files, the other nodes, and what Node itself needs. */
const KEPT_BACK = 128;
/** Of a small allowance, so much at most is kept back. */
const KEPT_BACK_PART = 0.5;

/** How many descriptors this process may have; undefined where the host does not tell. */
export function descriptorsMax(): number | undefined {
  try {
    // Node has raised the soft limit to the hard one when it started.
    const limits = fs.readFileSync("/proc/self/limits", "utf8");
    const found = /^Max open files\s+(\d+)/m.exec(limits)?.[1];
    return found === undefined ? undefined : Number(found);
  } catch {
    return undefined;
  }
}

/** Client connections that leave enough descriptors for all else. */
export function connectionsFor(wanted: number, descriptors: number | undefined): number {
  if (descriptors === undefined) return wanted;
  const keptBack = Math.min(KEPT_BACK, Math.floor(descriptors * KEPT_BACK_PART));
  return Math.max(1, Math.min(wanted, descriptors - keptBack));
}

/** Given up one by one; a checkpoint or a new segment of the log opens two files at most at a time. */
const SPARE = 8;
const RETRY_MS = 50;

type Answer<T> = (error: NodeJS.ErrnoException | null, value: T) => void;

/**
 * Descriptors that are open on nothing and given up when an opening finds none. If that does not help, it is tried
 * again until it does: a disk that can't be asked now is not a broken one.
 */
export class SpareDescriptors {
  readonly #count: number;
  readonly #onShort: (code: string) => void;
  readonly #spare: number[] = [];

  /** `onShort` is told each time that there was none to open a file with. */
  constructor(onShort: (code: string) => void, count: number = SPARE) {
    this.#onShort = onShort;
    this.#count = count;
    this.#refill();
  }

  /** Carries `attempt` out, and again as long as it lacks a descriptor; `done` hears of its last end. */
  open<T>(attempt: (answer: Answer<T>) => void, done: Answer<T>): void {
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

  /** Gives all back. */
  close(): void {
    for (const fd of this.#spare.splice(0)) fs.closeSync(fd);
  }

  #refill(): void {
    try {
      while (this.#spare.length < this.#count) this.#spare.push(fs.openSync("/dev/null", "r"));
    } catch {
      // There will be more when somebody has closed one.
    }
  }
}
