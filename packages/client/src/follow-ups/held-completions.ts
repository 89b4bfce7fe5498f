/**
 * Keeps completions out of their batches until it is their turn. Two calls can overtake each other, above all when one
 * is retried, so a completion waits for the outcomes of the earlier ones that share a target slot or FIFO group.
 * It may share their call instead, within which the cluster keeps the order.
 */
import type { Turn } from "../async/turns.ts";
import type { RpcClient } from "../rpc/rpc-client.ts";
import { timeoutError } from "../rpc/with-deadline.ts";
import type { CompletionRequest } from "./completion.ts";

/** A completion whose caller is waiting. */
interface Holdable extends Pick<CompletionRequest, "turn" | "holder"> {
  /** Undefined until the completion is held for the first time. */
  wait: "begun" | "overdue" | undefined;
  reject(error: unknown): void;
}

/** The held completions of one queue. */
export class HeldCompletions<Entry extends Holdable> {
  readonly #rpc: RpcClient;
  readonly #resubmit: (entry: Entry) => void;
  readonly #held = new Set<Entry>();

  constructor(rpc: RpcClient, resubmit: (entry: Entry) => void) {
    this.#rpc = rpc;
    this.#resubmit = resubmit;
  }

  /** Returns the entries that may be sent now in one call. The others are resubmitted later, or time out. */
  admit(entries: readonly Entry[]): readonly Entry[] {
    const admitted = new Set<Turn>();
    return entries.filter((entry) => {
      const { turn } = entry;
      if (turn === undefined) return true;
      const mustWait = turn.mustWait(admitted);
      if (mustWait) this.#hold(entry);
      else admitted.add(turn);
      return !mustWait;
    });
  }

  #hold(entry: Entry): void {
    const { timers, timeoutMs } = this.#rpc;
    if (entry.wait === "overdue") entry.reject(timeoutError(timeoutMs));
    else this.#held.add(entry);
    if (entry.wait !== undefined) return;
    entry.wait = "begun";
    const expire = (): void => {
      entry.wait = "overdue";
      this.#release(entry);
    };
    // The completion of a worker has no timeout.
    const cancel = entry.holder === undefined ? timers.schedule(timeoutMs, expire) : undefined;
    void entry.turn?.ready.then(() => {
      cancel?.();
      this.#release(entry);
    });
  }

  /** Resubmits the other entries too, because the successors of this one may share its call. */
  #release(entry: Entry): void {
    if (!this.#held.has(entry)) return;
    const all = [...this.#held].sort((a, b) => (a.turn?.number ?? 0) - (b.turn?.number ?? 0));
    this.#held.clear();
    for (const each of all) this.#resubmit(each);
  }
}
