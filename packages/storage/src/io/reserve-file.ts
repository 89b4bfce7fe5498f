/**
 * The reserve file: preallocated space that is deleted when the disk is full, so that the checkpoint and compaction
 * that free space can still be written. It is recreated once there is enough free space.
 */

import type { Disk } from "./disk.ts";
import { failureOf, runSteps, type SpaceReserve } from "./files.ts";

const PATH = "reserve";
/** Delay before the file is recreated after it was released or could not be created. */
const RETRY_MS = 10_000;

/** Creates, releases and recreates the reserve file. */
export class ReserveFile implements SpaceReserve {
  readonly #disk: Disk;
  readonly #bytes: number;
  /** The state is `unknown` until the disk has been checked, because a previous process may have left the file. */
  #state: "unknown" | "absent" | "creating" | "present" | "removing";
  #waiting: ((freed: boolean) => void)[] = [];
  #nowMs = 0;
  #nextAttemptMs = 0;

  /** A size of 0 disables the reserve. */
  constructor(disk: Disk, bytes: number) {
    this.#disk = disk;
    this.#bytes = bytes;
    this.#state = bytes === 0 ? "absent" : "unknown";
  }

  /** The bytes needed to recreate the file while it is absent, and otherwise 0. */
  get reserveDeficitBytes(): number {
    return this.#state === "absent" ? this.#bytes : 0;
  }

  release(done: (freed: boolean) => void): void {
    this.#nextAttemptMs = this.#nowMs + RETRY_MS;
    if (this.#state === "absent") {
      done(false);
      return;
    }
    this.#waiting.push(done);
    if (this.#state === "unknown" || this.#state === "present") this.#remove();
  }

  tick(nowMs: number): void {
    this.#nowMs = nowMs;
    if (this.#bytes === 0 || nowMs < this.#nextAttemptMs) return;
    if (this.#state !== "unknown" && this.#state !== "absent") return;
    this.#nextAttemptMs = nowMs + RETRY_MS;
    const mayExist = this.#state === "unknown";
    this.#state = "creating";
    const finish = (isPresent: boolean): void => {
      this.#state = "present";
      // A failed attempt to create the file occupied the remaining space and has now freed it. Callers that waited
      // meanwhile should therefore retry their writes.
      if (!isPresent) this.#markAbsent(true);
      else if (this.#waiting.length > 0) this.#remove();
    };
    if (mayExist) this.#find((isComplete) => (isComplete ? finish(true) : this.#create(finish)));
    else this.#create(finish);
  }

  #remove(): void {
    this.#state = "removing";
    this.#disk.remove(PATH, (removed) => this.#markAbsent(removed.ok));
  }

  /** Marks the file as absent and notifies every caller that is waiting for its space. */
  #markAbsent(freed: boolean): void {
    this.#state = "absent";
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const done of waiting) done(freed);
  }

  /**
   * Checks whether a previous process left a complete reserve file. Such a file is kept, because it could not be
   * recreated on a full disk.
   */
  #find(done: (isComplete: boolean) => void): void {
    const disk = this.#disk;
    disk.open(PATH, { mode: "read" }, (opened) => {
      if (!opened.ok) {
        done(false);
        return;
      }
      disk.size(opened.value, (size) =>
        disk.close(opened.value, () => done(size.ok && size.value === this.#bytes)),
      );
    });
  }

  #create(done: (made: boolean) => void): void {
    const disk = this.#disk;
    disk.remove(PATH, () =>
      disk.open(PATH, { mode: "create" }, (opened) => {
        if (!opened.ok) {
          done(false);
          return;
        }
        const file = opened.value;
        const whole = { from: 0, to: this.#bytes };
        runSteps(
          [(next) => disk.allocate(file, whole, (result) => next(failureOf(result, PATH)))],
          (failure) =>
            disk.close(file, () => {
              if (failure === undefined) done(true);
              else disk.remove(PATH, () => done(false));
            }),
        );
      }),
    );
  }
}
