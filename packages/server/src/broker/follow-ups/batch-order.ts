/**
 * Keeps the entries of one `completeBatch` in order if their follow-up messages share a slot or a FIFO group. Each entry
 * is admitted and retried separately, so it could take effect while an earlier one is refused for the time being.
 *
 * An entry's command therefore names the request ids of its *predecessors*, the latest earlier entries for each of its
 * slots and groups, and the state machine rejects it unless those have been applied. The entries thus still share one
 * commit. An entry that is rejected, or cannot name its predecessors, waits for their results instead.
 */
import type { GroupId } from "@kqueuey/base";
import { type ErrorCode, isFifoQueueName, KQueueyError } from "@kqueuey/contract";
import type { CompletionResult, FollowUpMessage } from "../job-api.ts";

/** The errors after which a caller repeats an entry. */
const TRANSIENT_CODES: ReadonlySet<ErrorCode> = new Set([
  "THROTTLED",
  "UNAVAILABLE",
  "OUTCOME_UNKNOWN",
  "DEADLINE_EXCEEDED",
  "STORAGE_FULL",
  "LIMIT_REACHED",
] as const);

/** An entry that has a follow-up message for a slot or FIFO group. */
export class OrderedEntry {
  readonly predecessors: OrderedEntry[] = [];
  /** Set once the entry's command has been submitted. */
  proposal: { readonly group: GroupId; readonly hash: Uint8Array } | undefined;
  /** It must be set before the next entry is submitted. */
  result: Promise<CompletionResult> | undefined;
  #blocksSuccessors: Promise<boolean> | undefined;

  /** Returns the request ids of the predecessors, or undefined unless all have been submitted to this Raft group. */
  predecessorIds(group: GroupId): Uint8Array[] | undefined {
    const hashes: Uint8Array[] = [];
    for (const { proposal } of this.predecessors) {
      if (proposal?.group !== group) return undefined;
      hashes.push(proposal.hash);
    }
    return hashes;
  }

  /** Resolves when no earlier entry can take effect any more, and throws if the caller is going to repeat one. */
  async awaitPredecessors(): Promise<void> {
    if (!(await this.#isBlocked())) return;
    const text =
      "the delivery was not acknowledged, because an earlier entry for the same slot or FIFO group has failed: retry both in order";
    throw new KQueueyError("THROTTLED", text);
  }

  async #isBlocked(): Promise<boolean> {
    for (const each of this.predecessors) {
      each.#blocksSuccessors ??= each.result?.then(
        (result) =>
          result.outcome === "error" && (TRANSIENT_CODES.has(result.code) || each.#isBlocked()),
      );
      if (await each.#blocksSuccessors) return true;
    }
    return false;
  }
}

/** Finds the predecessors of the entries of one call. */
export class BatchOrder {
  readonly #latest = new Map<string, OrderedEntry>();

  /** Adds the next entry. Returns undefined if its order does not matter. */
  add(followUps: readonly FollowUpMessage[]): OrderedEntry | undefined {
    let entry: OrderedEntry | undefined;
    for (const { queue, isTopic = false, message } of followUps) {
      const name = isFifoQueueName(queue)
        ? message.groupId
        : message.job?.uniqueSlot || message.job?.slot;
      if (name === undefined || name === "") continue;
      entry ??= new OrderedEntry();
      const key = `${isTopic} ${queue} ${name}`;
      const latest = this.#latest.get(key);
      if (latest !== undefined && latest !== entry) entry.predecessors.push(latest);
      this.#latest.set(key, entry);
    }
    return entry;
  }
}
