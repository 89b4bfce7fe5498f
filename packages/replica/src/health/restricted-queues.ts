/**
 * What a node knows about the queues that refuse sends for lack of one resource, according to the leaders on all nodes.
 * See charge-ledger.ts for the rule that restricts a queue.
 */
import type { NodeId } from "@kqueuey/base";
import type { Restrictions } from "../wire/space-report.ts";

/** The maximum number of queues in each table of a report. */
const REPORTED_QUEUES_MAX = 4_096;
/** How long the restrictions of a former leader stay in force, so that its successor can be elected and adopt them. */
export const HANDOVER_MS = 3_000;

/** The restrictions of a leader that has stepped down, or of a peer that has disconnected. */
interface Handover extends Restrictions {
  /** A node reports only its own handovers, so that nodes cannot keep passing one back and forth. */
  readonly isOwn: boolean;
  /** The next tick sets this deadline. */
  untilMs?: number;
}

/** The restricted queues of the cluster, for either memory or disk space. */
export class RestrictedQueues {
  /** True if the leaders on this node have restricted or released a queue since the last report. */
  hasChanged = false;
  readonly #leaders = new Set<Restrictions>();
  readonly #peers = new Map<NodeId, Restrictions>();
  readonly #handovers = new Set<Handover>();

  get isEmpty(): boolean {
    return this.#leaders.size + this.#peers.size + this.#handovers.size === 0;
  }

  /** Whether a peer may have restricted more queues than its report can hold. */
  get isIncomplete(): boolean {
    return [...this.#peers.values()].some(
      ({ oversized, overcharged }) =>
        Math.max(oversized.size, overcharged.size) >= REPORTED_QUEUES_MAX,
    );
  }

  get overchargedCount(): number {
    const current = [...this.#leaders, ...this.#peers.values()];
    return current.reduce((sum, { overcharged }) => sum + overcharged.size, 0);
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

  /** Keeps a copy of the restrictions of a leader on this node for its successor. */
  onStepDown({ oversized, overcharged }: Restrictions): void {
    const copy = { oversized: new Map(oversized), overcharged: new Map(overcharged), isOwn: true };
    if (hasQueues(copy)) this.#handovers.add(copy);
  }

  /** Keeps the last report of a disconnected peer for the successors of its leaders. */
  onDown(peer: NodeId): void {
    const report = this.#peers.get(peer);
    if (report !== undefined) this.#handovers.add({ isOwn: false, ...report });
    this.#peers.delete(peer);
  }

  /** Ends the handovers that have expired. */
  tick(nowMs: number): void {
    for (const handover of this.#handovers) {
      handover.untilMs ??= nowMs + HANDOVER_MS;
      if (nowMs < handover.untilMs) continue;
      this.#handovers.delete(handover);
      this.hasChanged ||= handover.isOwn;
    }
  }

  /** Returns the queues that any current or former leader has in this table. */
  queuesIn(table: keyof Restrictions): ReadonlySet<number> {
    return new Set(this.#all().flatMap((each) => [...each[table].keys()]));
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

  /** Returns the restrictions of the current and former leaders on this node, if they have any. */
  takeReport(): Restrictions | undefined {
    this.hasChanged = false;
    const own = [...[...this.#handovers].filter(({ isOwn }) => isOwn), ...this.#leaders];
    if (own.length === 0) return undefined;
    const merge = (table: keyof Restrictions): ReadonlyMap<number, number> =>
      new Map(own.flatMap((each) => [...each[table]]).slice(0, REPORTED_QUEUES_MAX));
    return { oversized: merge("oversized"), overcharged: merge("overcharged") };
  }

  #all(): readonly Restrictions[] {
    return [...this.#leaders, ...this.#peers.values(), ...this.#handovers];
  }
}

function hasQueues({ oversized, overcharged }: Restrictions): boolean {
  return oversized.size + overcharged.size > 0;
}
