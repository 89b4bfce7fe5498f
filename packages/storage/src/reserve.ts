/**
 * A file of zeroes that is given up when the disk is full, so that the checkpoint and the compaction that
 * free space can be written. It is made again once there is room.
 */
import type { Disk } from "./disk.ts";
import { failureOf, runSteps, type SpaceReserve } from "./files.ts";

const PATH = "reserve";
/** How long after it was given up, or could not be made, the next try. */
const RETRY_MS = 10_000;

export class ReserveFile implements SpaceReserve {
  readonly #disk: Disk;
  readonly #bytes: number;
  /** `unknown`: of this file's last process, which may have left it. */
  #state: "unknown" | "absent" | "making" | "here" | "leaving";
  #waiting: ((freed: boolean) => void)[] = [];
  #nowMs = 0;
  #nextTryMs = 0;

  /** `bytes` 0: no reserve. */
  constructor(disk: Disk, bytes: number) {
    this.#disk = disk;
    this.#bytes = bytes;
    this.#state = bytes === 0 ? "absent" : "unknown";
  }

  /** Its room while it is given up, or could not be made. */
  get owedBytes(): number {
    return this.#state === "absent" ? this.#bytes : 0;
  }

  giveUp(done: (freed: boolean) => void): void {
    this.#nextTryMs = this.#nowMs + RETRY_MS;
    if (this.#state === "absent") {
      done(false);
      return;
    }
    this.#waiting.push(done);
    if (this.#state === "unknown" || this.#state === "here") this.#remove();
  }

  tick(nowMs: number): void {
    this.#nowMs = nowMs;
    if (this.#bytes === 0 || nowMs < this.#nextTryMs) return;
    if (this.#state !== "unknown" && this.#state !== "absent") return;
    this.#nextTryMs = nowMs + RETRY_MS;
    const wasLeft = this.#state === "unknown";
    this.#state = "making";
    const finish = (isHere: boolean): void => {
      this.#state = "here";
      // One that found no room had taken what there was, and whoever needed some meanwhile found none.
      if (!isHere) this.#gone(true);
      else if (this.#waiting.length > 0) this.#remove();
    };
    if (wasLeft) this.#find((isWhole) => (isWhole ? finish(true) : this.#make(finish)));
    else this.#make(finish);
  }

  #remove(): void {
    this.#state = "leaving";
    this.#disk.remove(PATH, (removed) => this.#gone(removed.ok));
  }

  /** Its room is there for everybody who waited. */
  #gone(freed: boolean): void {
    this.#state = "absent";
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const done of waiting) done(freed);
  }

  /** Whether the last process left a whole one: on a full disk it could not be made anew. */
  #find(done: (isWhole: boolean) => void): void {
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

  #make(done: (made: boolean) => void): void {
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
