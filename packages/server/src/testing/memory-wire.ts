/**
 * The simulated network between clients and the nodes of an in-memory cluster. Frames arrive in order, but may be
 * delayed.
 */
import type { MemoryFaults } from "./memory-faults.ts";
import type { MemoryTime } from "./memory-time.ts";

/** Applies the injected delays and losses to client traffic. */
export class MemoryWire {
  readonly #faults: MemoryFaults;
  readonly #time: MemoryTime;
  readonly #report: (description: string) => void;
  #delayedFrames = 0;

  /** `report` is called with a description of each injected fault. */
  constructor(time: MemoryTime, faults: MemoryFaults, report: (description: string) => void) {
    this.#time = time;
    this.#faults = faults;
    this.#report = report;
  }

  /** Decides whether the connection is reset before the client receives this response. */
  losesResponse(): boolean {
    const isLost = this.#faults.losesResponse();
    if (isLost) this.#report("a response is lost because its connection is reset");
    return isLost;
  }

  /** The number of delayed frames that have not arrived yet. */
  get delayedFrames(): number {
    return this.#delayedFrames;
  }

  /** Creates one direction of a connection. Its callbacks run asynchronously and in order. */
  direction(): (arrive: () => void) => void {
    let busyUntilMs = 0;
    return (arrive) => {
      const { nowMs } = this.#time;
      const delayMs = this.#faults.delayMs();
      if (delayMs > 0) this.#report(`a frame is delayed by ${delayMs} ms`);
      const atMs = Math.max(busyUntilMs, nowMs + delayMs);
      if (atMs <= nowMs) {
        queueMicrotask(arrive);
        return;
      }
      busyUntilMs = atMs;
      this.#delayedFrames += 1;
      this.#time.after(atMs - nowMs, () => {
        this.#delayedFrames -= 1;
        arrive();
      });
    };
  }
}
