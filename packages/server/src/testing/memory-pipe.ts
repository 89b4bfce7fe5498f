/** The pipe between a node and an in-memory edge. Node's own streams would schedule work outside the host port. */
import { EventEmitter } from "node:events";
import type { Pipe } from "../edge/channel.ts";
import type { Host } from "../host/host-port.ts";

/** One end of the pipe. It gets the other end's data in order, and then the news that the other end has closed. */
export class MemoryPipe extends EventEmitter implements Pipe {
  readonly writableLength = 0;
  destroyed = false;
  readonly #host: Host;
  readonly #delayMs: () => number;
  readonly #other: () => MemoryPipe;
  /** The chunks on their way to this end. Undefined marks the end of the data. */
  readonly #incoming: (Uint8Array | undefined)[] = [];
  #unread = 0;
  #isPaused = false;

  /** `host` belongs to the process that reads this end, so a paused process reads nothing. */
  constructor(host: Host, delayMs: () => number, other: () => MemoryPipe) {
    super();
    this.#host = host;
    this.#delayMs = delayMs;
    this.#other = other;
  }

  /** The number of chunks that have arrived while this end was paused. */
  get unread(): number {
    return this.#unread;
  }

  write(bytes: Uint8Array): void {
    this.#other().#carry(new Uint8Array(bytes));
  }

  destroy(): void {
    if (this.destroyed) return;
    this.destroyed = true;
    this.#other().#carry(undefined);
    this.emit("close");
  }

  /** Stops reading until `resume` is called. */
  pause(): void {
    this.#isPaused = true;
  }

  resume(): void {
    this.#isPaused = false;
    for (; this.#unread > 0; this.#unread--) this.#host.yield(this.#readNext);
  }

  #carry(chunk: Uint8Array | undefined): void {
    this.#incoming.push(chunk);
    const delayMs = this.#delayMs();
    if (delayMs === 0) this.#host.yield(this.#readNext);
    else this.#host.after(delayMs, this.#readNext);
  }

  /** Each timer reads the oldest chunk, so different delays cannot reorder the data. */
  readonly #readNext = (): void => {
    if (this.#isPaused) {
      this.#unread += 1;
    } else if (!this.destroyed) {
      const chunk = this.#incoming.shift();
      this.emit(chunk === undefined ? "end" : "data", chunk);
    }
  };
}
