/**
 * Moves the leadership of every group, including group 0, away from a node that is poorly connected or overloaded. Raft
 * keeps a leader that has a quorum, but a call takes only one hop, so a leader must also reach the nodes outside its
 * quorum and those without a replica.
 *
 * Leadership moves only to a strictly healthier node, so it cannot move in a circle. Connectivity takes precedence over
 * load and over a drain, because some calls cannot succeed without it. See docs/internals/leadership.md.
 */
import type { GroupId, MonotonicMs, NodeId } from "@kqueuey/base";
import type { NodeEvents } from "../api/node-config.ts";
import type { Replica } from "../group/replica.ts";
import type { ClusterHealth } from "../health/cluster-health.ts";
import type { NodeReport } from "../health/peer-status.ts";
import {
  DISK_FULL,
  MEMORY_SHORT,
  SUCCESSOR_LAG_MAX,
  TRANSFER_INTERVAL_MS,
} from "../health/transfer-rules.ts";
import { cheapest } from "../layout/cluster-view.ts";
import { type Layout, METADATA_GROUP } from "../layout/layout.ts";
import { DRAINED } from "../layout/node-settings.ts";

const RUN_EVERY_MS = 100;

/** The part of the node engine that {@link LeaderHealthPolicy} uses. */
export interface LeaderHealthPolicyDeps {
  readonly health: ClusterHealth;
  readonly layout: Layout | undefined;
  replica(group: GroupId): Replica | undefined;
  replicas(): Iterable<Replica>;
  peerReports(nowMs: MonotonicMs): readonly NodeReport[];
}

/** Transfers the groups that this node leads to healthier nodes. */
export class LeaderHealthPolicy {
  readonly #deps: LeaderHealthPolicyDeps;
  readonly #events: Pick<NodeEvents, "log">;
  readonly #nextTransferMs = new WeakMap<Replica, number>();
  #nextRunMs = 0;

  constructor(deps: LeaderHealthPolicyDeps, events: Pick<NodeEvents, "log">) {
    this.#deps = deps;
    this.#events = events;
  }

  /** Starts the transfers that are due. Call it on every tick of the engine. */
  tick(nowMs: MonotonicMs): void {
    if (nowMs < this.#nextRunMs) return;
    this.#nextRunMs = nowMs + RUN_EVERY_MS;
    const { health } = this.#deps;
    if (!health.hasBetterConnectedPeer && !health.stalls.isStalling) return;
    for (const replica of this.#deps.replicas()) {
      if (!replica.isLeader || nowMs < (this.#nextTransferMs.get(replica) ?? 0)) continue;
      const to = this.#successorOf(replica, nowMs);
      if (to === undefined || !replica.raft.transferLeadership(to).ok) continue;
      this.#nextTransferMs.set(replica, nowMs + TRANSFER_INTERVAL_MS);
      const reason = health.isBetterConnected(to) ? "unreachable-peer" : "overloaded";
      if (reason === "overloaded") health.stalls.backOff();
      this.#events.log("warn", "raft.transferring", { group: replica.group, to, reason });
    }
  }

  #successorOf({ group, raft }: Replica, nowMs: MonotonicMs): NodeId | undefined {
    const { health, layout } = this.#deps;
    const { peers, lastIndex } = raft.status();
    const voters = peers
      .filter(({ role, active, state }) => role === "voter" && active && state === "replicate")
      .filter(({ match }) => lastIndex - match <= SUCCESSOR_LAG_MAX)
      .map(({ id }) => id);
    // A node that is leaving the group or has a full disk or too little memory would pass leadership on.
    const placed = layout?.groups.find(({ id }) => id === group)?.nodes ?? voters;
    const candidates = this.#deps
      .peerReports(nowMs)
      .filter(
        ({ conditions = [] }) =>
          !conditions.includes(DISK_FULL) && !conditions.includes(MEMORY_SHORT),
      )
      .map(({ id }) => id)
      .filter((id) => voters.includes(id) && placed.includes(id) && this.#isHealthier(id));
    return cheapest(candidates, (id) => [
      -health.reachAdvantage(id),
      Number(this.#isDrained(id)),
      Number(health.loadOf(id) === "overloaded"),
      placed.indexOf(id),
    ]);
  }

  #isHealthier(peer: NodeId): boolean {
    const { health } = this.#deps;
    if (health.isBetterConnected(peer)) return true;
    if (!health.stalls.isStalling || this.#isDrained(peer)) return false;
    return health.loadOf(peer) === "steady" && health.reachAdvantage(peer) >= 0;
  }

  #isDrained(node: NodeId): boolean {
    return this.#deps.replica(METADATA_GROUP)?.machine.setting(DRAINED + node) !== undefined;
  }
}
