/**
 * What a node knows about the queues that refuse sends for lack of one resource, according to the leaders on all nodes.
 * See charge-ledger.ts for the rule that restricts a queue.
 */
import type { NodeId } from "@kqueuey/base";
import type { Restrictions } from "../wire/space-report.ts";

/** The maximum number of queues in each table of a report. */
const REPORTED_QUEUES_MAX = 4_096;

/** The restricted queues of the cluster, for either memory or disk space. */
export class RestrictedQueues {
  /** True if the leaders on this node have restricted or released a queue since the last report. */
  hasChanged = false;
  readonly #leaders = new Set<Restrictions>();
  readonly #peers = new Map<NodeId, Restrictions>();

  get isEmpty(): boolean {
    return this.#leaders.size + this.#peers.size === 0;
  }

  /** Whether a peer may have restricted more queues than its report can hold. */
  get isIncomplete(): boolean {
    return [...this.#peers.values()].some(
      ({ oversized, overcharged }) =>
        Math.max(oversized.size, overcharged.size) >= REPORTED_QUEUES_MAX,
    );
  }

  get overchargedCount(): number {
    return this.#all().reduce((sum, { overcharged }) => sum + overcharged.size, 0);
  }

  /** Records that a leader on this node has added a queue to its tables, or removed one. */
  onChange(ofLeader: Restrictions): void {
    this.hasChanged = true;
    if (hasQueues(ofLeader)) this.#leaders.add(ofLeader);
    else this.#leaders.delete(ofLeader);
  }

  onReport(from: NodeId, report: Restrictions | undefined): void {
    if (report !== undefined && hasQueues(report)) this.#peers.set(from, report);
    else this.#peers.delete(from);
  }

  /** Returns the share that a queue has exceeded, or undefined if it is not oversized. */
  exceededShareOf(queue: number): number | undefined {
    for (const { oversized } of this.#all()) if (oversized.has(queue)) return oversized.get(queue);
    return undefined;
  }

  /** Returns the oversized queue for which a source is overcharged, if there is one. */
  causeOf(source: number): number | undefined {
    for (const { overcharged } of this.#all()) {
      const cause = overcharged.get(source);
      if (cause !== undefined && this.exceededShareOf(cause) !== undefined) return cause;
    }
    return undefined;
  }

  /** Returns the restrictions of the leaders on this node, if they have any. */
  takeReport(): Restrictions | undefined {
    this.hasChanged = false;
    if (this.#leaders.size === 0) return undefined;
    const merge = (table: keyof Restrictions): ReadonlyMap<number, number> =>
      new Map([...this.#leaders].flatMap((each) => [...each[table]]).slice(0, REPORTED_QUEUES_MAX));
    return { oversized: merge("oversized"), overcharged: merge("overcharged") };
  }

  #all(): readonly Restrictions[] {
    return [...this.#leaders, ...this.#peers.values()];
  }
}

function hasQueues({ oversized, overcharged }: Restrictions): boolean {
  return oversized.size + overcharged.size > 0;
}
