/**
 * The operator's membership operations on a running cluster: list, invite, replace, remove and drain nodes, transfer
 * leadership, and raise the feature level.
 */
import { ByteWriter, type MonotonicMs, type NodeId, nodeId } from "@kqueuey/base";
import { errorWithReason, KQueueyError } from "@kqueuey/contract";
import { encodeRaiseLevel, GROUPS_LEVEL, NO_REQUEST_ID } from "@kqueuey/queue";
import type { MembershipChange, RaftStatus } from "@kqueuey/raft";
import {
  DRAINED,
  highestLevel,
  type Layout,
  LEAVING,
  METADATA_GROUP,
  type NodeEngine,
  REMOVED,
} from "@kqueuey/replica";
import { callEngine } from "../broker/engine-call.ts";
import type { ClusterSettings } from "../broker/settings/cluster-settings.ts";
import { requireSettingsLevel } from "../broker/settings/feature-level.ts";
import { deleteZone, zoneOf } from "../broker/settings/zone-settings.ts";
import { isServing } from "./drain-controller.ts";
import {
  groupsOn,
  groupZoneRisk,
  METADATA_VOTERS,
  requireMetadataVoter,
  requireQuorumsWithout,
  spreadOverZones,
  withJoiningRoles,
} from "./group-members.ts";
import { type Invitation, Invitations } from "./invitations.ts";
import { MemberChanges } from "./member-changes.ts";
import type { NodeSecurity } from "./node-security.ts";
import { SerialQueue } from "./serial-queue.ts";
import { zoneRisk } from "./zones.ts";

/** How long one request waits for a node's replicas to move. The caller repeats the request until they have. */
const MOVE_WAIT_MS = 700;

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
  /** The number of Raft log entries by which this node lags the leader. */
  readonly behind: number;
}

/** The cluster's feature level and whether it can be raised. See docs/internals/levels.md. */
export interface LevelView {
  /** The level whose formats nodes may currently write. */
  readonly level: number;
  /** The next level, if every member supports it. */
  readonly next: number | undefined;
  /** The members that block the upgrade because they run an older version or are unreachable. */
  readonly missing: readonly number[];
}

/** The effect of a membership change, as shown to the operator. */
export interface RemovalPlan {
  readonly does: string;
  readonly votersAfter: number;
  /** How many nodes may fail afterwards without an interruption. */
  readonly mayFailAfter: number;
  /** A warning if the remaining voters would not survive the loss of one zone. */
  readonly risk: string | undefined;
}

/** An invitation that can still be used. It does not include the token. */
export type InvitationView = Pick<Invitation, "node" | "replaces" | "endsMs" | "createdBy">;

/** The request of a joining node. */
interface JoinRequest {
  readonly token: string;
  readonly directory: string;
  readonly peerAddress: string;
  /** Undefined if the node runs an older version. */
  readonly security?: NodeSecurity | undefined;
  /** The highest feature level that the node supports. Undefined if the node runs an older version. */
  readonly level?: number | undefined;
}

/** The response to a joining node. */
export interface JoinResponse {
  readonly clusterId: string;
  readonly nodeId: number;
  readonly members: readonly {
    readonly id: number;
    readonly peerAddress: string;
  }[];
}

/** Dependencies of `Members`. */
export interface MembersDeps {
  readonly clusterId: string;
  readonly engine: NodeEngine;
  readonly settings: ClusterSettings;
  readonly security: {
    /** Returns true if the caller with this access key id may administer the cluster now. */
    isAdministrator(principal: string): boolean;
    /** Lists what the joining node `id` must change in its security settings. */
    joinProblems(id: number, security: NodeSecurity): readonly string[];
    /** Returns the arguments of `kqueuey serve` that give the new node `id` the cluster's security settings. */
    joinFlags(id: number): readonly string[];
  };
  monotonicMs(): MonotonicMs;
  wallMs(): number;
}

/** Implements the membership operations. Changes must be made on the leader. */
export class Members {
  readonly #deps: MembersDeps;
  readonly #changes: MemberChanges;
  readonly #invitations: Invitations;
  /**
   * The last node id that this object reserved. It is remembered here because the invitation that records the id takes
   * a moment to replicate.
   */
  #reservedId = 0;
  /** Serialises drains. Two concurrent drains would each count on the other node to keep serving clients. */
  readonly #drains = new SerialQueue();
  /** Serialises the checks of removals. Two concurrent removals would each count on the other node to stay. */
  readonly #removals = new SerialQueue();
  /** Serialises joins. Two concurrent joins with the same peer address would each find that address unused. */
  readonly #joins = new SerialQueue();
  /**
   * The addresses of nodes that joined through this leader. They are kept here because the engine lists a new member
   * only a short while after the membership change.
   */
  readonly #introduced = new Map<NodeId, string>();

  constructor(deps: MembersDeps) {
    this.#deps = deps;
    this.#changes = new MemberChanges(deps.engine);
    this.#invitations = new Invitations(deps);
  }

  get isLeader(): boolean {
    return this.#changes.status().role === "leader";
  }

  list(): readonly MemberView[] {
    return withJoiningRoles(this.#list(), this.#invitations.redeemed, this.#deps.engine);
  }

  /** Lists the members with their roles in group 0. */
  #list(): readonly MemberView[] {
    const { engine, monotonicMs, settings } = this.#deps;
    const status = this.#changes.status();
    const reports = engine.reports(monotonicMs());
    return engine.members.map(({ id, address }) => {
      const report = reports.find((each) => each.id === id);
      const peer = status.peers.find((each) => each.id === id);
      const match = id === status.id ? status.lastIndex : (peer?.match ?? 0);
      return {
        id,
        role: this.#isLeaving(id) && id !== status.leader ? "leaving" : roleOf(id, status),
        peerAddress: address,
        clientUrl: report?.clientUrl ?? "",
        healthy: report?.healthy ?? false,
        drained: settings.get(DRAINED + id) !== undefined,
        zone: zoneOf(settings, id),
        behind: Math.max(0, status.lastIndex - match),
      };
    });
  }

  /** Returns a warning if the cluster, or one of its data groups, would not survive the loss of one zone. */
  risk(without?: number): string | undefined {
    const { engine, settings } = this.#deps;
    const voters = this.#voters().filter((id) => id !== without);
    const risk = zoneRisk(voters.map((id) => ({ id, zone: zoneOf(settings, id) })));
    return risk ?? (engine.layout && groupZoneRisk(engine.layout, (id) => zoneOf(settings, id)));
  }

  level(): LevelView {
    const { engine } = this.#deps;
    const level = this.#level;
    const { id: self, membership } = this.#changes.status();
    const levelOf = (id: NodeId): number => highestLevel((name) => engine.understands(id, name));
    const next = levelOf(self);
    if (level >= next) return { level, next: undefined, missing: [] };
    const others = membership.members.filter(({ id }) => id !== self);
    const missing = others.filter(({ id }) => levelOf(id) < next).map(({ id }) => id);
    return { level, next: missing.length === 0 ? next : undefined, missing };
  }

  /**
   * Raises the feature level to the highest that this version supports. After that, a rollback to older versions is
   * impossible.
   */
  async upgrade(): Promise<LevelView> {
    const { next, missing } = this.level();
    if (missing.length > 0) {
      const why = `node ${missing.join(", ")} runs an older version or is unreachable`;
      throw new KQueueyError("UNSAFE", `${why}: upgrade it, start it, or remove it first`);
    }
    if (next !== undefined) {
      const writer = new ByteWriter(32);
      encodeRaiseLevel(writer, { requestId: NO_REQUEST_ID, level: next });
      const request = { kind: "command", command: writer.take(), caller: undefined } as const;
      await callEngine(this.#deps.engine, METADATA_GROUP, request);
    }
    return this.level();
  }

  /** Creates an invitation for an additional node or for a replacement. */
  async invite(options: {
    readonly lastsMs: number;
    readonly replaces?: number | undefined;
    readonly createdBy?: string | undefined;
  }): Promise<{
    readonly token: string;
    readonly nodeId: number;
    readonly endsMs: number;
    readonly flags: readonly string[];
  }> {
    const { createdBy, replaces } = options;
    if (replaces !== undefined) this.#requireMember(replaces);
    const node = this.#nextId();
    const endsMs = this.#deps.wallMs() + options.lastsMs;
    const token = await this.#invitations.create({ node, replaces, endsMs, createdBy });
    return { token, nodeId: node, endsMs, flags: this.#deps.security.joinFlags(node) };
  }

  /** Lists the invitations that can still be used, by node id. */
  invitations(): readonly InvitationView[] {
    return this.#invitations.open
      .filter((invitation) => this.#isAuthorized(invitation))
      .map(({ node, replaces, endsMs, createdBy }) => ({ node, replaces, endsMs, createdBy }))
      .sort((one, other) => one.node - other.node);
  }

  /** Makes the token for node `id` invalid. It succeeds if there is none, so that the caller may retry. */
  revoke(id: number): Promise<void> {
    return this.#joins.run(async () => {
      if (this.#isMember(id) || this.#invitations.redeemed.some(({ node }) => node === id)) {
        const text = `node ${id} has already joined: remove it with kqueuey cluster remove ${id}`;
        throw new KQueueyError("INVALID_ARGUMENT", text);
      }
      await this.#invitations.revoke(id);
    });
  }

  /** An unused invitation is valid only while its creator could create it again. */
  #isAuthorized({ createdBy, takenBy }: Invitation): boolean {
    if (createdBy === undefined || takenBy !== undefined) return true;
    return this.#deps.security.isAdministrator(createdBy);
  }

  /** Admits a node that presents a valid token. The node may retry if the response was lost. */
  join(joinRequest: JoinRequest): Promise<JoinResponse> {
    return this.#joins.run(() => this.#join(joinRequest));
  }

  async #join(joinRequest: JoinRequest): Promise<JoinResponse> {
    const { clusterId, engine } = this.#deps;
    const { directory, peerAddress, token } = joinRequest;
    this.#checkJoin(this.#invitations.verify(token, directory), joinRequest);
    const invitation = await this.#invitations.redeem(token, directory);
    const id = nodeId(invitation.node);
    engine.addressBook.introduce({ id, address: peerAddress });
    this.#introduced.set(id, peerAddress);
    await this.#admit(id, invitation);
    const others = engine.members.filter((each) => each.id !== id);
    const all = [...others, { id, address: peerAddress }];
    const members = all.map((each) => ({ id: each.id, peerAddress: each.address }));
    return { clusterId, nodeId: id, members };
  }

  /** Throws if the invited node cannot join as it is configured. The token then remains valid. */
  #checkJoin(invitation: Invitation, { peerAddress, security, level = 0 }: JoinRequest): void {
    const { node: id, replaces } = invitation;
    if (this.#isRemoved(id) || !this.#isAuthorized(invitation)) {
      const why = this.#isRemoved(id)
        ? `the invitation was for node ${id}, which has since been removed`
        : "the creator of the invitation no longer has the right admin";
      throw new KQueueyError(
        "ACCESS_DENIED",
        `${why}: create a new one with kqueuey cluster invite`,
      );
    }
    const problems =
      security === undefined ? [] : [...this.#deps.security.joinProblems(id, security)];
    const required = this.#level;
    // Older versions do not report their level, so it is checked only from the first level that they all lack.
    if (required >= GROUPS_LEVEL && level < required)
      problems.push(
        `its version does not support the cluster's feature level ${required}: upgrade it`,
      );
    const isReplacingDead =
      replaces !== undefined && this.#isMember(replaces) && !this.#isHealthy(replaces);
    if (isReplacingDead) this.#requireQuorumsWithout(replaces);
    if (problems.length > 0) {
      const text = `node ${id} was not admitted, and the token is still valid: ${problems.join("; ")}`;
      throw new KQueueyError("INVALID_ARGUMENT", text);
    }
    const taken = this.#memberAt(peerAddress);
    if (taken === undefined || taken === id) return;
    const why = `node ${taken} already uses the peer address ${peerAddress}`;
    const next = "give the joining node its own --peer-listen";
    if (taken !== replaces) throw new KQueueyError("INVALID_ARGUMENT", `${why}: ${next}`);
    // A node that has just stopped still counts as healthy for a moment, so the joining node retries.
    if (this.#isHealthy(taken))
      throw new KQueueyError("UNAVAILABLE", `${why}: stop it, or ${next}`);
  }

  /** On the leader, returns a replacement whose successor votes and is ready while the old node is still a member. */
  dueReplacement(): { readonly replaced: number; readonly successor: number } | undefined {
    const { engine, monotonicMs } = this.#deps;
    if (engine.replica(METADATA_GROUP)?.isLeader !== true || engine.layout !== undefined)
      return undefined;
    for (const { node: successor, replaces: replaced } of this.#invitations.redeemed) {
      if (replaced === undefined || !this.#isMember(replaced)) continue;
      const report = engine.reports(monotonicMs()).find(({ id }) => id === successor);
      const isReady = report !== undefined && isServing(report);
      if (isReady && this.#voters().includes(successor)) return { replaced, successor };
    }
    return undefined;
  }

  /**
   * On the leader of a cluster with data groups, takes the next step of the removals that wait for replicas to move.
   * Returns the node that it has removed, if any.
   */
  async continueRemovals(): Promise<number | undefined> {
    const { engine, settings } = this.#deps;
    if (engine.replica(METADATA_GROUP)?.isLeader !== true || engine.layout === undefined)
      return undefined;
    // The previous leader may have failed after it admitted a successor.
    for (const { node, replaces } of this.#invitations.redeemed) {
      if (replaces === undefined || !this.#isMember(replaces) || this.#isLeaving(replaces))
        continue;
      if (this.#isMember(node) && !this.#isLeaving(node))
        await settings.put(LEAVING + replaces, "yes");
    }
    const empty = this.#list().find(({ id }) => this.#isLeaving(id) && this.#replicasOn(id) === 0);
    if (empty === undefined) return undefined;
    if (empty.role !== "leader") {
      await this.remove(empty.id);
      return empty.id;
    }
    // A leader that removed itself would stop before it had deleted its own settings.
    const successor = this.#serving().find(({ role }) => role === "voter");
    if (successor !== undefined) await this.transfer(successor.id);
    return undefined;
  }

  #memberAt(peerAddress: string): NodeId | undefined {
    const listed = this.#deps.engine.members;
    const unlisted = this.#changes
      .status()
      .membership.members.filter(({ id }) => !listed.some((each) => each.id === id));
    const found =
      listed.find(({ address }) => address === peerAddress) ??
      unlisted.find(({ id }) => this.#introduced.get(id) === peerAddress);
    return found?.id;
  }

  /** Describes the effect of removing a node. Throws if the removal is unsafe. */
  planRemoval(id: number): RemovalPlan {
    if (!this.#isRemoved(id)) this.#requireMember(id);
    const voters = this.#voters().filter((voter) => voter !== id).length;
    const { layout } = this.#deps.engine;
    if (layout === undefined ? voters === 0 : this.#stayingWithout(id).length === 0) {
      throw new KQueueyError(
        "UNSAFE",
        `node ${id} is the last voter and holds the only replica of the data`,
      );
    }
    const others = this.#list().filter((each) => each.id !== id);
    const serving = this.#serving();
    if (serving.length === 1 && serving[0]?.id === id && others.some(({ healthy }) => healthy)) {
      const why = `the other nodes are drained, so no node would serve clients without node ${id}`;
      throw new KQueueyError("UNSAFE", `${why}: first undo the drain of another node`);
    }
    const does = `removes node ${id} permanently: its id is never reused`;
    if (layout !== undefined) return { does, ...this.#planWithGroups(id, layout) };
    const mayFailAfter = Math.floor((voters - 1) / 2);
    return { does, votersAfter: voters, mayFailAfter, risk: this.risk(id) };
  }

  /** Describes the cluster after the planner has replaced the node's replicas and its vote in group 0. */
  #planWithGroups(id: number, { replicas }: Layout): Omit<RemovalPlan, "does"> {
    // Once the moves have begun, the groups' leaders keep each step safe.
    if (!this.#isLeaving(id) || !this.#isHealthy(id)) this.#requireQuorumsWithout(id);
    const staying = this.#stayingWithout(id);
    const metadata = spreadOverZones(staying, Math.max(METADATA_VOTERS, replicas));
    const data = spreadOverZones(staying, replicas);
    const risk = zoneRisk(metadata) ?? zoneRisk(data, "a data group");
    return { votersAfter: metadata.length, mayFailAfter: Math.floor((data.length - 1) / 2), risk };
  }

  #requireQuorumsWithout(id: number): void {
    const { layout, groups } = this.#deps.engine;
    if (layout === undefined) return;
    // A node that has crashed is listed as healthy for two more seconds, but its report is dropped with its connection.
    const isHealthy = (node: number): boolean =>
      this.#isHealthy(node) && groups.reportOf(nodeId(node)) !== undefined;
    const staying = this.#stayingWithout(id);
    requireQuorumsWithout({ id, healthy: isHealthy(id) }, { layout, groups, staying, isHealthy });
  }

  /**
   * Removes a node. A healthy node's replicas of data groups are moved first. Until they are, this rejects with
   * UNAVAILABLE, and the removal continues without the caller.
   */
  async remove(id: number): Promise<RemovalPlan> {
    const plan = await this.#removals.run(() => this.#beginRemoval(id));
    if (this.#isLeaving(id) && this.#isMember(id)) await this.#awaitMoves(id);
    // A leader that removes itself cannot respond, so a retry must succeed for a node that is already removed.
    if (!this.#isRemoved(id)) {
      await this.#applyRemoval(id, [{ kind: "remove", id: nodeId(id) }]);
    }
    await this.#clearSettings(id);
    return plan;
  }

  /** Checks the removal, and tells the planner to move a healthy node's replicas. */
  async #beginRemoval(id: number): Promise<RemovalPlan> {
    const { engine, settings } = this.#deps;
    const plan = this.planRemoval(id);
    if (engine.layout === undefined || !this.#isMember(id) || this.#isLeaving(id)) return plan;
    if (this.#isHealthy(id)) await settings.put(LEAVING + id, "yes");
    return plan;
  }

  /** Rejects unless the leaving node can be removed from group 0 now. A node that is down need not wait. */
  async #awaitMoves(id: number): Promise<void> {
    const isDone = (): boolean => this.#replicasOn(id) === 0 || !this.#isHealthy(id);
    const hasMoved = await this.#changes.until(isDone, MOVE_WAIT_MS);
    if (hasMoved && id !== this.#changes.status().id) return;
    const why = hasMoved
      ? "it is handing over its leadership"
      : `it still has replicas of ${this.#replicasOn(id)} groups, which kqueuey cluster plan shows`;
    const next = `the removal continues in the background, so keep the node running until it stops by itself, or cancel with kqueuey cluster drain ${id} --undo`;
    throw errorWithReason("removal-pending", `node ${id} is being removed, but ${why}: ${next}`);
  }

  /** Transfers leadership to the given node. */
  async transfer(id: number): Promise<void> {
    this.#requireMember(id);
    if (this.#deps.settings.get(DRAINED + id) !== undefined) {
      const why = `node ${id} is drained and would give up leadership again`;
      throw new KQueueyError(
        "UNSAFE",
        `${why}: undo the drain with kqueuey cluster drain ${id} --undo`,
      );
    }
    if (this.#deps.engine.layout !== undefined) requireMetadataVoter(id, this.#voters());
    await this.#changes.transfer(nodeId(id));
  }

  /** Drains a node, which keeps clients and leadership away from it, or undoes the drain and any pending removal. */
  drain(id: number, isDrained: boolean): Promise<void> {
    return this.#drains.run(() => this.#drain(id, isDrained));
  }

  async #drain(id: number, isDrained: boolean): Promise<void> {
    this.#requireMember(id);
    const { settings } = this.#deps;
    if (!isDrained) {
      await settings.delete(DRAINED + id);
      if (this.#isLeaving(id)) await settings.delete(LEAVING + id);
      return;
    }
    await requireSettingsLevel(this.#deps.engine, "draining a node");
    if (this.#serving().every((each) => each.id === id)) {
      const why = `no other node could serve clients while node ${id} is drained`;
      throw new KQueueyError("UNSAFE", `${why}: first bring another node back or undo its drain`);
    }
    await settings.put(DRAINED + id, "yes");
  }

  /** The nodes to which clients are routed. */
  #serving(): readonly MemberView[] {
    return this.#list().filter(
      ({ healthy, drained, role }) => healthy && !drained && role !== "leaving",
    );
  }

  /** Deletes the settings of a removed node. If the leader fails before that, the caller's retry deletes them. */
  async #clearSettings(id: number): Promise<void> {
    const { settings } = this.#deps;
    await settings.delete(DRAINED + id);
    await deleteZone(settings, id);
    if (this.#isLeaving(id)) await settings.delete(LEAVING + id);
    // A node whose successor was removed stays in the cluster.
    const replaced = this.#invitations.redeemed.find(({ node }) => node === id)?.replaces;
    if (replaced !== undefined && this.#isLeaving(replaced))
      await settings.delete(LEAVING + replaced);
  }

  /**
   * Adds the node. A node that it replaces is removed in the same change only if it is down. A healthy one keeps its
   * vote until `Replacements` removes it. With data groups, the planner decides whether the new node votes.
   */
  async #admit(id: NodeId, { replaces }: Invitation): Promise<void> {
    const hasGroups = this.#level >= GROUPS_LEVEL;
    const add = { kind: hasGroups ? "add-learner" : "add", id } as const;
    if (replaces !== undefined && this.#isMember(replaces) && !this.#isHealthy(replaces)) {
      const remove = { kind: "remove", id: nodeId(replaces) } as const;
      await this.#applyRemoval(replaces, this.#isMember(id) ? [remove] : [remove, add]);
    } else await this.#changes.apply([add]);
    if (replaces === undefined) return;
    if (!this.#isMember(replaces)) await this.#clearSettings(replaces);
    // The mark follows the admission, or the planner would shrink the groups for lack of nodes.
    else if (hasGroups) await this.#deps.settings.put(LEAVING + replaces, "yes");
  }

  /**
   * Applies a membership change that removes node `id`. The setting that marks the node as removed is written first, so
   * a member that has applied the change never mistakes the removed node for an unknown one.
   */
  async #applyRemoval(id: number, change: MembershipChange): Promise<void> {
    const { settings } = this.#deps;
    await settings.put(REMOVED + id, "yes");
    try {
      await this.#changes.apply(change);
    } catch (error) {
      const isUndecided = KQueueyError.is(error) && error.code === "OUTCOME_UNKNOWN";
      // A concurrent change may have removed the node, in which case the marker stays.
      if (!isUndecided && !this.#isRemoved(id)) await settings.delete(REMOVED + id);
      throw error;
    }
  }

  get #level(): number {
    return this.#deps.engine.replica(METADATA_GROUP)?.machine.level ?? 1;
  }

  #isLeaving(id: number): boolean {
    return this.#deps.settings.get(LEAVING + id) !== undefined;
  }

  #replicasOn(id: number): number {
    const { layout } = this.#deps.engine;
    return layout === undefined ? 0 : groupsOn(layout, id).length;
  }

  #stayingWithout(id: number): readonly MemberView[] {
    const stays = (node: number): boolean => this.#isMember(node) && !this.#isLeaving(node);
    return this.#list().filter((each) => each.id !== id && stays(each.id));
  }

  #voters(): readonly number[] {
    const { members } = this.#changes.status().membership;
    return members.filter(({ role }) => role === "voter").map(({ id }) => id);
  }

  #isMember(id: number): boolean {
    return this.#changes.status().membership.members.some((member) => member.id === id);
  }

  #isHealthy(id: number): boolean {
    return this.#list().some((each) => each.id === id && each.healthy);
  }

  #isRemoved(id: number): boolean {
    return !this.#isMember(id) && this.#deps.settings.get(REMOVED + id) !== undefined;
  }

  #requireMember(id: number): void {
    const ids = this.#changes.status().membership.members.map((member) => member.id);
    if (ids.some((known) => known === id)) return;
    const text = `node ${id} is not a member of this cluster; the members are ${ids.join(", ")}`;
    throw new KQueueyError("INVALID_ARGUMENT", text);
  }

  /** Reserves a node id higher than any that was ever used or reserved. */
  #nextId(): number {
    const { engine, settings } = this.#deps;
    const removed = settings.list(REMOVED).map(({ name }) => Number(name.slice(REMOVED.length)));
    const known = engine.members.map(({ id }) => id);
    const reserved = [this.#reservedId, ...this.#invitations.reservedIds];
    this.#reservedId = Math.max(...known, ...removed, ...reserved) + 1;
    return this.#reservedId;
  }
}

function roleOf(id: NodeId, { leader, membership }: RaftStatus): MemberView["role"] {
  if (id === leader) return "leader";
  return membership.members.find((member) => member.id === id)?.role ?? "leaving";
}
