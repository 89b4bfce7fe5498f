/**
 * Copies excerpts of finished messages into their history. The state machine cannot read bodies, so the leader reads
 * them and proposes the excerpts, one round at a time. The state says what is missing, so any leader can continue.
 */
import { ByteWriter, type MonotonicMs } from "@kqueuey/base";
import { encodeStoreExcerpts, type PendingBodies } from "@kqueuey/queue";
import type { LeaderContext } from "../proposals/leader-context.ts";
import type { LeaderTask } from "../proposals/leader-task.ts";
import type { PendingCommand } from "../proposals/proposals.ts";
import { type PendingReadDeps, readPending } from "./finished-reader.ts";

/** The time between two rounds while the copier keeps up. It lets many excerpts share one write. */
const ROUND_EVERY_MS = 50;

/** The collaborators of {@link ExcerptCopier}. */
export type ExcerptCopierDeps = PendingReadDeps & Pick<LeaderContext, "propose">;

/** The copier of one period of leadership. */
export class ExcerptCopier implements LeaderTask {
  readonly #deps: ExcerptCopierDeps;
  /** The reads and commands of the current round that have not ended. */
  #open = 0;
  #nextRoundMs = 0;

  constructor(deps: ExcerptCopierDeps) {
    this.#deps = deps;
  }

  /** Starts a round if one is due. */
  run(nowMs: MonotonicMs): void {
    const { history } = this.#deps.machine();
    if (!history.hasPending || this.#open > 0 || nowMs < this.#nextRoundMs) return;
    const { batches, isAll } = history.pendingBodies();
    this.#nextRoundMs = nowMs + ROUND_EVERY_MS;
    this.#open = 1;
    readPending(this.#deps, batches, (records) => {
      this.#open = 0;
      if (typeof records !== "string") this.#propose(batches, records, isAll);
    });
  }

  #propose(
    batches: readonly PendingBodies[],
    records: readonly Uint8Array[],
    isAll: boolean,
  ): void {
    const pending: PendingCommand = {
      settled: () => {
        this.#open -= 1;
        if (!isAll) this.#nextRoundMs = 0;
      },
      lost: () => {
        this.#open -= 1;
      },
    };
    const writer = new ByteWriter();
    const { keepsMetadata } = this.#deps.machine().history;
    let at = 0;
    for (const batch of batches) {
      encodeStoreExcerpts(writer, batch, records.slice(at, at + batch.refs.length), keepsMetadata);
      at += batch.refs.length;
      this.#open += 1;
      this.#deps.propose(writer.take(), batch.refs.length, pending);
    }
  }
}
