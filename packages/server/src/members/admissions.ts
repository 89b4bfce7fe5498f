/** The leader's side of joining a cluster: it invites nodes, and admits those that present a valid token. */
import { type NodeId, nodeId } from "@kqueuey/base";
import { KQueueyError } from "@kqueuey/contract";
import { LEAVING, REMOVED } from "@kqueuey/replica";
import { servedLevel } from "../broker/calls/call-engine.ts";
import type { Invitation, Invitations } from "./invitations.ts";
import type { MemberChanges } from "./member-changes.ts";
import type { NodeSecurity } from "./node-security.ts";
import type { Removals, RemovalsDeps } from "./removals.ts";
import type { Roster } from "./roster.ts";
import { SerialQueue } from "./serial-queue.ts";

/** An invitation that can still be used. It does not include the token. */
export type InvitationView = Pick<Invitation, "node" | "replaces" | "endsMs" | "createdBy">;

/** The request of a joining node. */
interface JoinRequest {
  readonly token: string;
  readonly directory: string;
  readonly peerAddress: string;
  /** Undefined if the node runs a release that is too old to be admitted. */
  readonly security?: NodeSecurity | undefined;
  /** The highest feature level that the node supports. Undefined if its release is too old to be admitted. */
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

/** Dependencies of `Admissions`. */
export interface AdmissionsDeps extends RemovalsDeps {
  readonly clusterId: string;
  readonly security: {
    /** Returns true if the caller with this access key id may administer the cluster now. */
    isAdministrator(principal: string): boolean;
    /** Throws if this node's settings let no other node join it. */
    requireGrowable(): void;
    /** Lists what the joining node `id` must change in its security settings. */
    joinProblems(id: number, security: NodeSecurity): readonly string[];
    /** Returns the arguments of `kqueuey serve` that give the new node `id` the cluster's security settings. */
    joinFlags(id: number): readonly string[];
  };
  wallMs(): number;
}

/** Adds nodes to the cluster, either in addition to its members or in place of one. */
export class Admissions {
  readonly #deps: AdmissionsDeps;
  readonly #changes: MemberChanges;
  readonly #roster: Roster;
  readonly #invitations: Invitations;
  readonly #removals: Removals;
  /**
   * The last node id that this object reserved. It is remembered here because the invitation that records the id takes
   * a moment to replicate.
   */
  #reservedId = 0;
  /** Serialises joins. Two concurrent joins with the same peer address would each find that address unused. */
  readonly #joins = new SerialQueue();
  /**
   * The addresses of nodes that joined through this leader. They are kept here because the engine lists a new member
   * only a short while after the membership change.
   */
  readonly #introduced = new Map<NodeId, string>();

  constructor(deps: AdmissionsDeps, removals: Removals) {
    this.#deps = deps;
    this.#changes = deps.changes;
    this.#roster = deps.roster;
    this.#invitations = deps.invitations;
    this.#removals = removals;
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
    this.#deps.security.requireGrowable();
    if (replaces !== undefined) this.#roster.requireMember(replaces);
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
      if (this.#roster.isMember(id) || this.#invitations.redeemed.some(({ node }) => node === id)) {
        const text = `node ${id} has already joined: remove it with kqueuey cluster remove ${id}`;
        throw new KQueueyError("INVALID_ARGUMENT", text);
      }
      await this.#invitations.revoke(id);
    });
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
    if (this.#roster.isRemoved(id) || !this.#isAuthorized(invitation)) {
      const why = this.#roster.isRemoved(id)
        ? `the invitation was for node ${id}, which has since been removed`
        : "the creator of the invitation no longer has the right admin";
      throw new KQueueyError(
        "ACCESS_DENIED",
        `${why}: create a new one with kqueuey cluster invite`,
      );
    }
    // The invitation may be older than the requirement for access keys.
    this.#deps.security.requireGrowable();
    const problems =
      security === undefined ? [] : [...this.#deps.security.joinProblems(id, security)];
    const required = servedLevel(this.#deps.engine);
    if (level < required)
      problems.push(
        `its version does not support the cluster's feature level ${required}: upgrade it to the release that the other nodes run`,
      );
    const isReplacingDead =
      replaces !== undefined &&
      this.#roster.isMember(replaces) &&
      !this.#roster.isHealthy(replaces);
    if (isReplacingDead) this.#removals.requireQuorumsWithout(replaces);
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
    if (this.#roster.isHealthy(taken))
      throw new KQueueyError("UNAVAILABLE", `${why}: stop it, or ${next}`);
  }

  /** An unused invitation is valid only while its creator could create it again. */
  #isAuthorized({ createdBy, takenBy }: Invitation): boolean {
    if (createdBy === undefined || takenBy !== undefined) return true;
    return this.#deps.security.isAdministrator(createdBy);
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

  /**
   * Adds the node. A node that it replaces is removed in the same change only if it is down. A healthy one keeps its
   * vote until `Replacements` removes it. The planner decides whether the new node votes.
   */
  async #admit(id: NodeId, { replaces }: Invitation): Promise<void> {
    const add = { kind: "add-learner", id } as const;
    if (
      replaces !== undefined &&
      this.#roster.isMember(replaces) &&
      !this.#roster.isHealthy(replaces)
    ) {
      const remove = { kind: "remove", id: nodeId(replaces) } as const;
      await this.#removals.apply(replaces, this.#roster.isMember(id) ? [remove] : [remove, add]);
    } else await this.#changes.apply([add]);
    if (replaces === undefined) return;
    if (!this.#roster.isMember(replaces)) await this.#removals.clearSettings(replaces);
    // The mark follows the admission, or the planner would shrink the groups for lack of nodes.
    else await this.#deps.settings.put(LEAVING + replaces, "yes");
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
