/**
 * Records when the cluster was calm: no fault was in progress, and none was still delaying calls. The promises about
 * how soon a receive finds a message hold only in such periods. A change of leader interrupts them just briefly.
 */
import type { GroupId } from "@kqueuey/base";
import type { NodeView } from "../cluster/observer.ts";
import type { Checker, Violation } from "./checker.ts";
import type { ObservedGroups } from "./observed-groups.ts";

/** A period of true time. */
export interface Period {
  readonly fromMs: number;
  readonly untilMs: number;
}

const SAMPLE_EVERY_MS = 20;
/** Without a fault, a frame arrives and an entry commits within this time. */
const PROMPT_MS = 100;
/** A node pauses for 250 ms before it turns to a partition that has failed, so calm begins this much later. */
const RECOVERY_MS = 300;

/** Samples the cluster after the steps of its nodes. */
export class CalmPeriods implements Checker {
  readonly name: string = "calm-periods";
  readonly promise: string = "the periods without faults are recorded";
  readonly violations: readonly Violation[] = [];
  readonly #groups: Pick<ObservedGroups, "cluster">;
  readonly #isFaultFree: () => boolean;
  readonly #periods: { readonly fromMs: number; untilMs: number }[] = [];
  /** For each group, its leader's applied index, and when that last advanced or had reached the end of the log. */
  readonly #progress = new Map<GroupId, { readonly index: number; readonly atMs: number }>();
  #sampledMs = 0;
  #wasCalm = false;

  constructor(groups: Pick<ObservedGroups, "cluster">, isFaultFree: () => boolean) {
    this.#groups = groups;
    this.#isFaultFree = isFaultFree;
  }

  stepped(_node: NodeView, nowMs: number): void {
    if (nowMs < this.#sampledMs + SAMPLE_EVERY_MS) return;
    const isCalm = this.#isCalm(nowMs);
    const last = this.#periods.at(-1);
    const continues = this.#wasCalm && nowMs - this.#sampledMs <= PROMPT_MS;
    if (isCalm && continues && last !== undefined) last.untilMs = nowMs;
    else if (isCalm) this.#periods.push({ fromMs: nowMs + RECOVERY_MS, untilMs: nowMs });
    this.#sampledMs = nowMs;
    this.#wasCalm = isCalm;
  }

  /** Returns the parts of a period in which the cluster was calm. */
  within(period: Period): Period[] {
    return this.#periods
      .map(({ fromMs, untilMs }) => ({
        fromMs: Math.max(fromMs, period.fromMs),
        untilMs: Math.min(untilMs, period.untilMs),
      }))
      .filter(({ fromMs, untilMs }) => fromMs <= untilMs);
  }

  /** Whether `within` returns the whole period. */
  covers(period: Period): boolean {
    const [first] = this.within(period);
    return first?.fromMs === period.fromMs && first.untilMs === period.untilMs;
  }

  #isCalm(nowMs: number): boolean {
    const { cluster } = this.#groups;
    if (!this.#isFaultFree() || cluster.network.lastArrivalMs > nowMs + PROMPT_MS) return false;
    const running = cluster.ids.flatMap((id) => cluster.process(id) ?? []);
    if (running.some(({ isPaused, engine }) => isPaused || engine.unreadyReason() !== undefined))
      return false;
    return cluster.activeGroups.every((group) => {
      const leader = cluster.leader(group);
      const isKnown = running.every(({ engine }) => engine.leaderOf(group) === leader);
      return isKnown && this.#isCommitting(group, nowMs);
    });
  }

  #isCommitting(group: GroupId, nowMs: number): boolean {
    const replica = this.#groups.cluster.leadingReplica(group);
    if (replica === undefined) return false;
    const { lastIndex, transferTo, peers } = replica.raft.status();
    // A leader accepts no commands during a transfer, and it cannot know that the target has just lost power. It must
    // not choose a target to which it is not replicating, so a transfer to such a node still counts as calm.
    const target = peers.find(({ id, state }) => id === transferTo && state === "replicate");
    if (target !== undefined && this.#groups.cluster.process(target.id) === undefined) return false;
    const index = replica.machine.appliedIndex;
    const before = this.#progress.get(group);
    const isWaiting = before?.index === index && lastIndex > index;
    if (isWaiting) return nowMs - before.atMs <= PROMPT_MS;
    this.#progress.set(group, { index, atMs: nowMs });
    return true;
  }
}
