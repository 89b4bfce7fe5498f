/**
 * The copies of the publishes that a leader has proposed but not applied. A `ship` that follows them in the log can
 * already take them, which saves a commit. The counts are only estimates, because a publish may still be rejected.
 */
import type { Lane } from "@kqueuey/queue";

/** A publish that is about to be proposed. */
export interface ProposedPublish {
  readonly topic: number;
  /** The number of copies for each subscription. */
  readonly copies: ReadonlyMap<number, number>;
  /** The size of the command. */
  readonly bytes: number;
}

/** The totals of the publishes in flight. */
export class ExpectedCopies {
  /** The size of all commands. */
  bytes = 0;
  /** The number of additions and removals so far. */
  changes = 0;
  readonly #topics = new Map<number, Map<number, number>>();

  /** The number of copies for each lane, by topic. */
  get topics(): ReadonlyMap<number, ReadonlyMap<number, number>> {
    return this.#topics;
  }

  countIn({ source, target }: Lane): number {
    return this.#topics.get(source)?.get(target) ?? 0;
  }

  add(publish: ProposedPublish): void {
    this.#change(publish, 1);
  }

  remove(publish: ProposedPublish): void {
    this.#change(publish, -1);
  }

  #change({ topic, copies, bytes }: ProposedPublish, sign: 1 | -1): void {
    const lanes = this.#topics.get(topic) ?? new Map<number, number>();
    for (const [lane, count] of copies) {
      const total = (lanes.get(lane) ?? 0) + sign * count;
      if (total === 0) lanes.delete(lane);
      else lanes.set(lane, total);
    }
    if (lanes.size === 0) this.#topics.delete(topic);
    else this.#topics.set(topic, lanes);
    this.bytes += sign * bytes;
    this.changes += 1;
  }
}
