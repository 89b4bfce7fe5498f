/**
 * Checks that a healthy lane keeps delivering, whatever happens to the other lanes. A lane is healthy while its queue
 * has room, the groups of its topic, its queue and the catalogue have a leader that all nodes know, and the only faults
 * in progress are cuts of other groups. A lane is not healthy while one of those leaders waits for the clock of a voter
 * that is down (docs/specification/guarantees.md#clocks).
 */
import { type GroupId, must } from "@kqueuey/base";
import type { Copy } from "../../auditor/topics/topic-model.ts";
import { GROUP } from "../../cluster/cluster.ts";
import type { NodeView } from "../../cluster/observer.ts";
import { type Checker, tooLate, type Violation } from "../checker.ts";
import type { ObservedGroups } from "../observed-groups.ts";
import { ViolationList } from "../violation-list.ts";
import { describeCopy, targetAt } from "./topic-facts.ts";

const SAMPLE_EVERY_MS = 100;
/** This exceeds the timeout of a call whose frame was dropped, and the longest pause of a full lane. */
const WAIT_MS_MAX = 6_500;
/** A new leader waits this long for a voter that is down if the clocks of the other voters disagree. */
const CLOCK_WAIT_MS_MAX = 10_000;

/** Samples the first copy of every lane. */
export class LaneProgress implements Checker {
  readonly name = "lane-progress";
  readonly promise = "a full or unavailable subscriber does not delay the others";
  readonly #violations = new ViolationList(this.name, this.promise);
  readonly #groups: ObservedGroups;
  readonly #isSpared: (group: GroupId) => boolean;
  /** Since when each copy has been the first of a healthy lane. */
  #since = new Map<Copy, number>();
  /** The latest term in which each group had a leader, and when that leader was first seen. */
  readonly #elections = new Map<GroupId, { readonly term: number; readonly atMs: number }>();
  #sampledMs = 0;

  /** `isSpared` tells whether no fault in progress affects a group. */
  constructor(groups: ObservedGroups, isSpared: (group: GroupId) => boolean) {
    this.#groups = groups;
    this.#isSpared = isSpared;
  }

  get violations(): readonly Violation[] {
    return this.#violations.list;
  }

  stepped(_node: NodeView, nowMs: number): void {
    if (nowMs < this.#sampledMs + SAMPLE_EVERY_MS) return;
    this.#sampledMs = nowMs;
    this.#recordElections();
    const heads = this.#isAvailable(GROUP) ? this.#healthyHeads() : [];
    this.#since = new Map(heads.map((copy) => [copy, this.#since.get(copy) ?? nowMs]));
    for (const [copy, sinceMs] of this.#since) {
      if (nowMs - sinceMs <= WAIT_MS_MAX) continue;
      this.#since.delete(copy);
      this.#violations.report(tooLate(`${describeCopy(copy)} waited from ${sinceMs} to ${nowMs}`));
    }
  }

  #recordElections(): void {
    for (const group of this.#groups.audits.keys()) {
      const term = this.#groups.cluster.leadingReplica(group)?.role.term;
      if (term !== undefined && term !== this.#elections.get(group)?.term)
        this.#elections.set(group, { term, atMs: this.#sampledMs });
    }
  }

  #healthyHeads(): Copy[] {
    return [...this.#groups.audits].flatMap(([group, { auditor }]) => {
      const heads = [...auditor.topics.all.values()].flatMap(({ waiting }) => [
        ...new Map([...waiting].reverse().map((copy) => [copy.lane, copy])).values(),
      ]);
      return heads.filter((copy) => this.#isAvailable(group) && this.#hasHealthyTarget(copy));
    });
  }

  #hasHealthyTarget(copy: Copy): boolean {
    const { audits } = this.#groups;
    const metadata = must(audits.get(GROUP), "the model of group 0").auditor;
    const target = targetAt(metadata, copy, copy.lane !== copy.subscription, metadata.index);
    // A copy for a queue that is being deleted may be in a shipment to that queue's group.
    // A subscription that keeps its copies lets them wait for as long as no queue accepts them.
    if (!target.isOpen) return copy.state === "waiting" && !copy.isKept;
    return [...audits].every(([group, { auditor }]) =>
      [...auditor.rules.queues.values()]
        .filter(({ publicId }) => publicId === target.queue)
        .every((queue) => this.#isAvailable(group) && auditor.rules.roomIn(queue) > 0),
    );
  }

  #isAvailable(group: GroupId): boolean {
    const { cluster } = this.#groups;
    const leader = cluster.leader(group);
    if (leader === undefined || !this.#isSpared(group) || this.#awaitsMissingClock(group))
      return false;
    const running = cluster.ids.flatMap((id) => cluster.process(id) ?? []);
    return running.every(({ engine }) => engine.leaderOf(group) === leader);
  }

  /** Whether the group's new leader is within its wait for the clock of a voter that is down. */
  #awaitsMissingClock(group: GroupId): boolean {
    const { cluster } = this.#groups;
    const deps = cluster.leadingReplica(group)?.internals.leadership?.internals.deps;
    if (deps?.clock.leaderSince !== Number.POSITIVE_INFINITY) return false;
    const voters = deps.raft.status().peers.flatMap(({ id, role }) => (role === "voter" ? id : []));
    return (
      voters.some((id) => cluster.process(id) === undefined) &&
      !deps.clock.canSynchronize(voters, deps.nowMs()) &&
      this.#sampledMs - (this.#elections.get(group)?.atMs ?? 0) <= CLOCK_WAIT_MS_MAX
    );
  }
}
