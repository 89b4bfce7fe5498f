/**
 * Checks that readiness covers every group. A rolling restart stops the next node as soon as all nodes report ready, so
 * at such a moment each group must keep a quorum without any one of its voters.
 */
import type { GroupId, NodeId } from "@kqueuey/base";
import type { Member, Membership } from "@kqueuey/raft";
import type { NodeView } from "../cluster/observer.ts";
import type { Checker, Violation } from "./checker.ts";
import type { ObservedGroups } from "./observed-groups.ts";
import { ViolationList } from "./violation-list.ts";

const SAMPLE_EVERY_MS = 20;
/** A group with fewer replicas cannot lose one, however ready its nodes are. */
const REPLICAS_MIN = 3;

/** Samples the readiness of all nodes, and counts the voters of each group that have their data. */
export class SafeRestart implements Checker {
  readonly name = "safe-restart";
  readonly promise = "when all nodes are ready, every group survives the restart of any one node";
  readonly #violations = new ViolationList(this.name, this.promise);
  readonly #groups: ObservedGroups;
  #nextMs = 0;

  constructor(groups: ObservedGroups) {
    this.#groups = groups;
  }

  get violations(): readonly Violation[] {
    return this.#violations.list;
  }

  stepped(_node: NodeView, nowMs: number): void {
    if (nowMs < this.#nextMs) return;
    this.#nextMs = nowMs + SAMPLE_EVERY_MS;
    const { cluster } = this.#groups;
    const { ids } = cluster;
    if (ids.some((id) => !cluster.isUp(id) || cluster.isPaused(id))) return;
    for (const { id: group, state, nodes } of cluster.layout?.groups ?? []) {
      if (state !== "active" || nodes.length < REPLICAS_MIN) continue;
      const what = this.#findWeakness(group, ids);
      if (what === undefined) continue;
      if (ids.some((id) => cluster.process(id)?.engine.unreadyReason() !== undefined)) return;
      this.#violations.report(`at ${nowMs} all nodes are ready, but group ${group} ${what}`);
    }
  }

  #findWeakness(group: GroupId, ids: readonly NodeId[]): string | undefined {
    const applied = this.#groups.audits.get(group)?.log.membership;
    if (applied === undefined) return undefined;
    // A promotion takes effect as soon as it is in the log, and the promoted node is not ready before it has the entry.
    const latest =
      this.#groups.cluster.leadingReplica(group)?.raft.membership.membership ?? applied;
    const membership = votersOf(latest).length > votersOf(applied).length ? latest : applied;
    for (const voters of [votersOf(membership), membership.outgoing]) {
      // No node can report on a voter that has failed permanently. The operator's tools warn about it instead.
      if (voters.length === 0 || voters.some(({ id }) => !ids.includes(id))) continue;
      const able = voters.filter((voter) => this.#canVote(group, voter)).map(({ id }) => id);
      if (able.length - 1 > voters.length / 2) continue;
      return `has the voters ${voters.map(({ id }) => id).join(" ")}, of which ${able.join(" ")} can vote`;
    }
    return undefined;
  }

  #canVote(group: GroupId, voter: Member): boolean {
    const status = this.#groups.cluster.replica(voter.id, group)?.raft.status();
    return status?.probation === false && status.incarnation === voter.incarnation;
  }
}

function votersOf({ members }: Membership): readonly Member[] {
  return members.filter(({ role }) => role === "voter");
}
