/**
 * The outbox messages of the commands that a leader has proposed but not applied. A `ship` that follows them in the log
 * can already take them, which saves a commit. The counts are only estimates, because a command may still be rejected.
 */
import type { Lane } from "@kqueuey/queue";
import type { PendingCommand } from "../proposals/proposals.ts";

/** What a command that is about to be proposed adds to the outbox of a queue or topic. */
export interface ProposedMessages {
  readonly source: number;
  /** The number of messages for each lane. */
  readonly counts: ReadonlyMap<number, number>;
  /** The size of the command. */
  readonly bytes: number;
}

/** The totals of the commands in flight. */
export class ExpectedMessages {
  /** The size of all commands. */
  bytes = 0;
  /** The number of additions and removals so far. */
  changes = 0;
  readonly #sources = new Map<number, Map<number, number>>();

  /** The number of messages for each lane, by source. */
  get sources(): ReadonlyMap<number, ReadonlyMap<number, number>> {
    return this.#sources;
  }

  countIn({ source, target }: Lane): number {
    return this.#sources.get(source)?.get(target) ?? 0;
  }

  /** Counts the messages until their command is applied or lost. Returns the callbacks to use instead of `pending`. */
  track(messages: ProposedMessages, pending: PendingCommand): PendingCommand {
    this.#change(messages, 1);
    return {
      settled: (outcome) => {
        this.#change(messages, -1);
        pending.settled(outcome);
      },
      lost: () => {
        this.#change(messages, -1);
        pending.lost();
      },
    };
  }

  #change({ source, counts, bytes }: ProposedMessages, sign: 1 | -1): void {
    const lanes = this.#sources.get(source) ?? new Map<number, number>();
    for (const [lane, count] of counts) {
      const total = (lanes.get(lane) ?? 0) + sign * count;
      if (total === 0) lanes.delete(lane);
      else lanes.set(lane, total);
    }
    if (lanes.size === 0) this.#sources.delete(source);
    else this.#sources.set(source, lanes);
    this.bytes += sign * bytes;
    this.changes += 1;
  }
}
