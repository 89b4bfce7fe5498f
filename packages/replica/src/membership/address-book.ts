/**
 * Tracks the cluster's members and their addresses. The Raft log defines the membership, but a lagging node has an
 * outdated log. This node therefore adds a member as soon as it learns of it, and removes a member only once its own
 * log is up to date. Each node is the authority on its own address. What other nodes report about that address is used
 * only while the node is unreachable.
 */
import type { Incarnation, NodeId } from "@kqueuey/base";
import { nodeId } from "@kqueuey/base";
import type { MembershipAt } from "@kqueuey/raft";
import type { KnownMembers, MemberAddress } from "@kqueuey/storage";

/** Whether a connecting node is accepted, or the reason why not. */
export type Admission = "welcome" | "unknown-node" | "removed-node";

/** The prefix of the cluster setting that marks a node id as removed. Such an id is never reused. */
export const REMOVED = "removed/";

/** The collaborators of {@link AddressBook}. */
export interface AddressBookDeps {
  /** Returns group 0's latest membership in this node's log, or undefined while the replica is opening. */
  membership(): MembershipAt | undefined;
  /** Returns true if the named cluster setting exists. */
  isSet(name: string): boolean;
  isReachable(peer: NodeId): boolean;
  /** Persists the members for the next start. */
  persist(members: readonly MemberAddress[], index: number): void;
  /** Reports a change of the members or their addresses. */
  changed(): void;
}

/** The members that this node knows of, and their addresses. */
export class AddressBook {
  readonly #self: NodeId;
  readonly #deps: AddressBookDeps;
  #members: ReadonlyMap<NodeId, string>;
  #others: readonly NodeId[] = [];
  /** The reported addresses of nodes that are not known to be members yet. */
  readonly #hints = new Map<NodeId, string>();
  #seen: MembershipAt | undefined;

  constructor(self: NodeId, members: readonly MemberAddress[], deps: AddressBookDeps) {
    this.#self = self;
    this.#deps = deps;
    this.#members = mapOf(members);
    this.#setOthers();
  }

  /** All members except this node, ordered by id. */
  get others(): readonly NodeId[] {
    return this.#others;
  }

  /** All members including this node, ordered by id. An unknown address is "". */
  get members(): readonly MemberAddress[] {
    return [...this.#members].map(([id, address]) => ({ id, address }));
  }

  /** Adopts the members stored in the data directory, which take precedence over the configuration. */
  restore(known: Pick<KnownMembers, "members"> | undefined): void {
    if (known !== undefined) this.#update(mapOf(known.members));
  }

  /** Adds the members of the log's latest membership. */
  addLogMembers(): void {
    const at = this.#deps.membership();
    if (at === undefined || at === this.#seen) return;
    this.#seen = at;
    const next = new Map(this.#members);
    for (const id of idsOf(at)) if (!next.has(id)) next.set(id, this.#hints.get(id) ?? "");
    this.#update(next);
  }

  /**
   * Drops the nodes that are not in the latest membership. Call it only when this node is up to date and that
   * membership is committed.
   */
  pruneRemoved(): void {
    this.addLogMembers();
    const at = this.#deps.membership();
    if (at === undefined || at.index === 0) return;
    const ids = idsOf(at);
    const next = new Map([...this.#members].filter(([id]) => ids.has(id)));
    this.#update(next);
  }

  /** Records the addresses that `from` reported. */
  recordAddresses(from: NodeId, reported: readonly MemberAddress[]): void {
    // Every peer reports twice a second, and almost always the known addresses, so the map is copied only on a change.
    let next: Map<NodeId, string> | undefined;
    for (const { id, address } of reported) {
      if (id === this.#self || address === "") continue;
      this.#hints.set(id, address);
      const known = (next ?? this.#members).get(id);
      if (known === address) continue;
      const isTaken = id === from || (known !== undefined && !this.#deps.isReachable(id));
      if (!isTaken) continue;
      next ??= new Map(this.#members);
      next.set(id, address);
    }
    if (next !== undefined) this.#update(next);
  }

  /** Records the address of a node that is about to be added. */
  introduce({ id, address }: MemberAddress): void {
    this.#hints.set(id, address);
  }

  /** Decides whether to accept a connection from a node with this incarnation. */
  checkPeer(from: NodeId, peerIncarnation: Incarnation): Admission {
    const isMember = this.#deps.membership()?.membership.members.some(({ id }) => id === from);
    if (isMember !== true && this.#deps.isSet(`${REMOVED}${from}`)) return "removed-node";
    if (this.#members.has(from)) return "welcome";
    // Initial members have incarnation 1. A higher one was assigned by an entry that this log does not have yet.
    return peerIncarnation > 1 ? "welcome" : "unknown-node";
  }

  #update(next: ReadonlyMap<NodeId, string>): void {
    // Keep a removed node's address, because the entry that removed it may still be truncated.
    for (const [id, address] of this.#members) if (!next.has(id)) this.#hints.set(id, address);
    const sorted = new Map([...next].sort(([one], [other]) => one - other));
    if (isSame(sorted, this.#members)) return;
    this.#members = sorted;
    this.#setOthers();
    this.#deps.persist(this.members, this.#seen?.index ?? 0);
    this.#deps.changed();
  }

  #setOthers(): void {
    this.#others = [...this.#members.keys()].filter((id) => id !== this.#self);
  }
}

/** Converts node ids to members with unknown addresses. */
export function withoutAddresses(ids: readonly NodeId[]): readonly MemberAddress[] {
  return ids.map((id) => ({ id: nodeId(id), address: "" }));
}

function mapOf(members: readonly MemberAddress[]): ReadonlyMap<NodeId, string> {
  return new Map(
    members.map(({ id, address }) => [id, address] as const).sort(([one], [other]) => one - other),
  );
}

function idsOf({ membership }: MembershipAt): ReadonlySet<NodeId> {
  return new Set([...membership.members, ...membership.outgoing].map(({ id }) => id));
}

function isSame(one: ReadonlyMap<NodeId, string>, other: ReadonlyMap<NodeId, string>): boolean {
  return one.size === other.size && [...one].every(([id, address]) => other.get(id) === address);
}
