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
  readonly #tell: (what: string) => void;
  #late = 0;

  /** `report` is called with a description of each injected fault. */
  constructor(time: MemoryTime, faults: MemoryFaults, tell: (what: string) => void) {
    this.#time = time;
    this.#faults = faults;
    this.#tell = tell;
  }

  /** Decides whether the connection is reset before the client receives this response. */
  losesAnswer(): boolean {
    const isLost = this.#faults.losesAnswer();
    if (isLost) this.#tell("an answer is lost with its connection");
    return isLost;
  }

  /** The number of delayed frames that have not arrived yet. */
  get late(): number {
    return this.#late;
  }

  /** Creates one direction of a connection. Its callbacks run asynchronously and in order. */
  direction(): (arrive: () => void) => void {
    let busyUntilMs = 0;
    return (arrive) => {
      const { nowMs } = this.#time;
      const latenessMs = this.#faults.latenessMs();
      if (latenessMs > 0) this.#tell(`a frame is ${latenessMs} ms late`);
      const atMs = Math.max(busyUntilMs, nowMs + latenessMs);
      if (atMs <= nowMs) {
        queueMicrotask(arrive);
        return;
      }
      busyUntilMs = atMs;
      this.#late += 1;
      this.#time.after(atMs - nowMs, () => {
        this.#late -= 1;
        arrive();
      });
    };
  }
}
