/** Linearizable reads on the leader. Each waits for Raft's ReadIndex round and then for that index to be applied. */
import { type LogIndex, TransientMap } from "@kqueuey/base";

/** The callbacks of a read. Exactly one is called: `serve` once the state is current, or `lost` on a step-down. */
export interface PendingRead {
  serve(): void;
  lost(): void;
}

/** The leader's pending reads. */
export class PendingReads {
  #nextContext = 1;
  readonly #unconfirmed = new TransientMap<number, PendingRead>();
  /** The confirmed reads that wait for the state machine, ordered by index. */
  readonly #confirmed: { readonly index: LogIndex; readonly read: PendingRead }[] = [];

  /** The number of reads that Raft has not confirmed yet. */
  get unconfirmed(): number {
    return this.#unconfirmed.size;
  }

  /** The lowest index for which a confirmed read waits, or infinity if none waits. */
  get lowestAwaitedIndex(): number {
    return this.#confirmed.reduce((lowest, { index }) => Math.min(lowest, index), Infinity);
  }

  /** Registers a read and returns the context to pass to Raft. */
  add(read: PendingRead): number {
    const context = this.#nextContext++;
    this.#unconfirmed.set(context, read);
    return context;
  }

  /** Removes a read that Raft rejected. */
  remove(context: number): void {
    this.#unconfirmed.delete(context);
  }

  /** Records that Raft confirmed the read, which may be served once `index` is applied. */
  confirmed(context: number, index: LogIndex): void {
    const read = this.#unconfirmed.get(context);
    if (read === undefined) return;
    this.#unconfirmed.delete(context);
    this.#confirmed.push({ index, read });
  }

  /** Serves all confirmed reads up to the applied index. */
  serveUpTo(applied: LogIndex): void {
    for (;;) {
      const later = this.#confirmed.findIndex((each) => each.index > applied);
      const ready = this.#confirmed.splice(0, later < 0 ? this.#confirmed.length : later);
      if (ready.length === 0) return;
      for (const { read } of ready) read.serve();
    }
  }

  /** Fails all reads after a step-down. */
  loseAll(): void {
    const lost = [...this.#unconfirmed.values(), ...this.#confirmed.map((each) => each.read)];
    this.#unconfirmed.clear();
    this.#confirmed.length = 0;
    for (const read of lost) read.lost();
  }
}
