/** Reads the state of the members from Raft, from their reports and from the replicated settings. */
import type { MonotonicMs, NodeId } from "@kqueuey/base";
import { KQueueyError } from "@kqueuey/contract";
import type { RaftStatus } from "@kqueuey/raft";
import { DRAINED, LEAVING, type NodeEngine, REMOVED } from "@kqueuey/replica";
import type { ClusterSettings } from "../broker/settings/cluster-settings.ts";
import { zoneOf } from "../broker/settings/zone-settings.ts";
import { entriesToCopy } from "./group-members.ts";
import type { MemberChanges } from "./member-changes.ts";

/** A member as the leader sees it. */
export interface MemberView {
  readonly id: number;
  readonly role: "leader" | "voter" | "learner" | "joining" | "leaving";
  readonly peerAddress: string;
  readonly clientUrl: string;
  readonly healthy: boolean;
  readonly drained: boolean;
  /** Empty if the node has no zone. */
  readonly zone: string;
  /** The number of Raft log entries by which this node lags the leaders of its groups. */
  readonly behind: number;
}

/** Dependencies of `Roster`. */
export interface RosterDeps {
  readonly engine: NodeEngine;
  readonly settings: ClusterSettings;
  monotonicMs(): MonotonicMs;
}

/** The members as the leader of group 0 sees them. */
export class Roster {
  readonly #deps: RosterDeps;
  readonly #changes: MemberChanges;

  constructor(deps: RosterDeps, changes: MemberChanges) {
    this.#deps = deps;
    this.#changes = changes;
  }

  /** Lists the members with their roles in group 0. */
  list(): readonly MemberView[] {
    const { engine, monotonicMs, settings } = this.#deps;
    const status = this.#changes.status();
    const reports = engine.reports(monotonicMs());
    return engine.members.map(({ id, address }) => {
      const report = reports.find((each) => each.id === id);
      const peer = status.peers.find((each) => each.id === id);
      const match = id === status.id ? status.lastIndex : (peer?.match ?? 0);
      return {
        id,
        role: this.isLeaving(id) && id !== status.leader ? "leaving" : roleOf(id, status),
        peerAddress: address,
        clientUrl: report?.clientUrl ?? "",
        healthy: report?.healthy ?? false,
        drained: settings.get(DRAINED + id) !== undefined,
        zone: zoneOf(settings, id),
        behind: Math.max(0, status.lastIndex - match) + entriesToCopy(id, engine),
      };
    });
  }

  /** The nodes to which clients are routed. */
  serving(): readonly MemberView[] {
    return this.list().filter(
      ({ healthy, drained, role }) => healthy && !drained && role !== "leaving",
    );
  }

  voters(): readonly number[] {
    const { members } = this.#changes.status().membership;
    return members.filter(({ role }) => role === "voter").map(({ id }) => id);
  }

  isMember(id: number): boolean {
    return this.#changes.status().membership.members.some((member) => member.id === id);
  }

  isHealthy(id: number): boolean {
    return this.list().some((each) => each.id === id && each.healthy);
  }

  isLeaving(id: number): boolean {
    return this.#deps.settings.get(LEAVING + id) !== undefined;
  }

  isRemoved(id: number): boolean {
    return !this.isMember(id) && this.#deps.settings.get(REMOVED + id) !== undefined;
  }

  requireMember(id: number): void {
    const ids = this.#changes.status().membership.members.map((member) => member.id);
    if (ids.some((known) => known === id)) return;
    const text = `node ${id} is not a member of this cluster; the members are ${ids.join(", ")}`;
    throw new KQueueyError("INVALID_ARGUMENT", text);
  }
}

function roleOf(id: NodeId, { leader, membership }: RaftStatus): MemberView["role"] {
  if (id === leader) return "leader";
  return membership.members.find((member) => member.id === id)?.role ?? "leaving";
}
