/** Removes nodes. A healthy node is first marked as leaving, and stays a member until its replicas have moved. */
import { nodeId } from "@kqueuey/base";
import { errorWithReason, KQueueyError } from "@kqueuey/contract";
import type { MembershipChange } from "@kqueuey/raft";
import { DRAINED, type Layout, LEAVING, METADATA_GROUP, REMOVED } from "@kqueuey/replica";
import { deleteZone } from "../broker/settings/zone-settings.ts";
import {
  groupsOn,
  METADATA_VOTERS,
  requireQuorumsWithout,
  spreadOverZones,
} from "./group-members.ts";
import type { Invitations } from "./invitations.ts";
import type { MemberChanges } from "./member-changes.ts";
import type { MemberView, Roster, RosterDeps } from "./roster.ts";
import { SerialQueue } from "./serial-queue.ts";
import { zoneRisk } from "./zones.ts";

/** How long one request waits for a node's replicas to move. The caller repeats the request until they have. */
const MOVE_WAIT_MS = 700;

/** The effect of a membership change, as shown to the operator. */
export interface RemovalPlan {
  readonly does: string;
  readonly votersAfter: number;
  /** How many nodes may fail afterwards without an interruption. */
  readonly mayFailAfter: number;
  /** A warning if the remaining voters would not survive the loss of one zone. */
  readonly risk: string | undefined;
}

/** Dependencies of `Removals`. */
export interface RemovalsDeps extends RosterDeps {
  readonly changes: MemberChanges;
  readonly roster: Roster;
  readonly invitations: Invitations;
}

/** Checks and carries out removals on the leader. */
export class Removals {
  readonly #deps: RemovalsDeps;
  readonly #changes: MemberChanges;
  readonly #roster: Roster;
  readonly #invitations: Invitations;
  /** Serialises the checks of removals. Two concurrent removals would each count on the other node to stay. */
  readonly #removals = new SerialQueue();

  constructor(deps: RemovalsDeps) {
    this.#deps = deps;
    this.#changes = deps.changes;
    this.#roster = deps.roster;
    this.#invitations = deps.invitations;
  }

  /** Describes the effect of removing a node. Throws if the removal is unsafe. */
  plan(id: number): RemovalPlan {
    if (!this.#roster.isRemoved(id)) this.#roster.requireMember(id);
    const { replicas } = this.#layout();
    const staying = this.#stayingWithout(id);
    if (staying.length === 0) {
      throw new KQueueyError(
        "UNSAFE",
        `node ${id} is the last voter and holds the only replica of the data`,
      );
    }
    const others = this.#roster.list().filter((each) => each.id !== id);
    const serving = this.#roster.serving();
    if (serving.length === 1 && serving[0]?.id === id && others.some(({ healthy }) => healthy)) {
      const why = `the other nodes are drained, so no node would serve clients without node ${id}`;
      throw new KQueueyError("UNSAFE", `${why}: first undo the drain of another node`);
    }
    const does = `removes node ${id} permanently: its id is never reused`;
    // Once the moves have begun, the groups' leaders keep each step safe.
    if (!this.#roster.isLeaving(id) || !this.#roster.isHealthy(id)) this.requireQuorumsWithout(id);
    // The plan describes the cluster after the planner has replaced the node's replicas and its vote in group 0.
    const metadata = spreadOverZones(staying, Math.max(METADATA_VOTERS, replicas));
    const data = spreadOverZones(staying, replicas);
    const risk = zoneRisk(metadata) ?? zoneRisk(data, "a data group");
    return {
      does,
      votersAfter: metadata.length,
      mayFailAfter: Math.floor((data.length - 1) / 2),
      risk,
    };
  }

  /**
   * Removes a node. A healthy node's replicas of data groups are moved first. Until they are, this rejects with
   * UNAVAILABLE, and the removal continues without the caller.
   */
  async remove(id: number): Promise<RemovalPlan> {
    const plan = await this.#removals.run(() => this.#beginRemoval(id));
    if (this.#roster.isLeaving(id) && this.#roster.isMember(id)) await this.#awaitMoves(id);
    // A leader that removes itself cannot respond, so a retry must succeed for a node that is already removed.
    if (!this.#roster.isRemoved(id)) {
      await this.apply(id, [{ kind: "remove", id: nodeId(id) }]);
    }
    await this.clearSettings(id);
    return plan;
  }

  /**
   * On the leader, takes the next step of the removals that wait for replicas to move.
   * Returns the node that it has removed, if any.
   */
  async advance(): Promise<number | undefined> {
    const { engine, settings } = this.#deps;
    if (engine.replica(METADATA_GROUP)?.isLeader !== true || engine.layout === undefined)
      return undefined;
    // The previous leader may have failed after it admitted a successor.
    for (const { node, replaces } of this.#invitations.redeemed) {
      if (
        replaces === undefined ||
        !this.#roster.isMember(replaces) ||
        this.#roster.isLeaving(replaces)
      )
        continue;
      if (this.#roster.isMember(node) && !this.#roster.isLeaving(node))
        await settings.put(LEAVING + replaces, "yes");
    }
    const empty = this.#roster
      .list()
      .find(({ id }) => this.#roster.isLeaving(id) && this.#replicasOn(id) === 0);
    if (empty === undefined) return undefined;
    if (empty.role !== "leader") {
      await this.remove(empty.id);
      return empty.id;
    }
    // A leader that removed itself would stop before it had deleted its own settings.
    const successor = this.#roster.serving().find(({ role }) => role === "voter");
    if (successor !== undefined) await this.#changes.transfer(nodeId(successor.id));
    return undefined;
  }

  requireQuorumsWithout(id: number): void {
    const { groups } = this.#deps.engine;
    const layout = this.#layout();
    // A node that has crashed is listed as healthy for two more seconds, but its report is dropped with its connection.
    const isHealthy = (node: number): boolean =>
      this.#roster.isHealthy(node) && groups.reportOf(nodeId(node)) !== undefined;
    const staying = this.#stayingWithout(id);
    requireQuorumsWithout({ id, healthy: isHealthy(id) }, { layout, groups, staying, isHealthy });
  }

  /**
   * Applies a membership change that removes node `id`. The setting that marks the node as removed is written first, so
   * a member that has applied the change never mistakes the removed node for an unknown one.
   */
  async apply(id: number, change: MembershipChange): Promise<void> {
    const { settings } = this.#deps;
    await settings.put(REMOVED + id, "yes");
    try {
      await this.#changes.apply(change);
    } catch (error) {
      const isUndecided = KQueueyError.is(error) && error.code === "OUTCOME_UNKNOWN";
      // A concurrent change may have removed the node, in which case the marker stays.
      if (!isUndecided && !this.#roster.isRemoved(id)) await settings.delete(REMOVED + id);
      throw error;
    }
  }

  /** Deletes the settings of a removed node. If the leader fails before that, the caller's retry deletes them. */
  async clearSettings(id: number): Promise<void> {
    const { settings } = this.#deps;
    await settings.delete(DRAINED + id);
    await deleteZone(settings, id);
    if (this.#roster.isLeaving(id)) await settings.delete(LEAVING + id);
    // A node whose successor was removed stays in the cluster.
    const replaced = this.#invitations.redeemed.find(({ node }) => node === id)?.replaces;
    if (replaced !== undefined && this.#roster.isLeaving(replaced))
      await settings.delete(LEAVING + replaced);
  }

  /** Checks the removal, and tells the planner to move a healthy node's replicas. */
  async #beginRemoval(id: number): Promise<RemovalPlan> {
    const { settings } = this.#deps;
    const plan = this.plan(id);
    if (!this.#roster.isMember(id) || this.#roster.isLeaving(id)) return plan;
    if (this.#roster.isHealthy(id)) await settings.put(LEAVING + id, "yes");
    return plan;
  }

  /** Rejects unless the leaving node can be removed from group 0 now. A node that is down need not wait. */
  async #awaitMoves(id: number): Promise<void> {
    const isDone = (): boolean => this.#replicasOn(id) === 0 || !this.#roster.isHealthy(id);
    const hasMoved = await this.#changes.until(isDone, MOVE_WAIT_MS);
    if (hasMoved && id !== this.#changes.status().id) return;
    const why = hasMoved
      ? "it is handing over its leadership"
      : `it still has replicas of ${this.#replicasOn(id)} groups, which kqueuey cluster plan shows`;
    const next = `the removal continues in the background, so keep the node running until it stops by itself, or cancel with kqueuey cluster drain ${id} --undo`;
    throw errorWithReason("removal-pending", `node ${id} is being removed, but ${why}: ${next}`);
  }

  #replicasOn(id: number): number {
    return groupsOn(this.#layout(), id).length;
  }

  /** Throws UNAVAILABLE until the planner of a new or migrated cluster has written the first layout. */
  #layout(): Layout {
    const { layout } = this.#deps.engine;
    if (layout !== undefined) return layout;
    throw new KQueueyError(
      "UNAVAILABLE",
      "the cluster is still founding its data groups: try again shortly",
    );
  }

  #stayingWithout(id: number): readonly MemberView[] {
    const stays = (node: number): boolean =>
      this.#roster.isMember(node) && !this.#roster.isLeaving(node);
    return this.#roster.list().filter((each) => each.id !== id && stays(each.id));
  }
}
