/**
 * Checks that a node never drops a replica that its group still needs. A replica is needed while the group is in the
 * layout and its latest committed membership lists the replica's incarnation. Dropping such a replica would lose state
 * without any fault, so the fault budget would not cover the next failure.
 */
import type { GroupId, NodeId } from "@kqueuey/base";
import type { NodeView } from "../cluster/observer.ts";
import type { Checker, Violation } from "./checker.ts";
import type { ObservedGroups } from "./observed-groups.ts";
import { ViolationList } from "./violation-list.ts";

/** Notices replicas that disappear from a node whose disk is intact, also across a restart. */
export class NeededReplicas implements Checker {
  readonly name = "needed-replicas";
  readonly promise = "a node never drops a replica that its group still needs";
  readonly #violations = new ViolationList(this.name, this.promise);
  readonly #groups: ObservedGroups;
  /** The latest replica of each group on each node. */
  readonly #held = new Map<NodeId, Map<GroupId, NodeView["replica"]>>();

  constructor(groups: ObservedGroups) {
    this.#groups = groups;
  }

  get violations(): readonly Violation[] {
    return this.#violations.list;
  }

  stepped({ id }: NodeView): void {
    const engine = this.#groups.cluster.process(id)?.engine;
    if (engine?.phase !== "running") return;
    if (this.#groups.hasLostData(id)) {
      this.#held.delete(id);
      return;
    }
    const held = this.#held.get(id) ?? new Map<GroupId, NodeView["replica"]>();
    this.#held.set(id, held);
    for (const [group, replica] of held) {
      if (engine.replica(group) !== undefined) continue;
      held.delete(group);
      const { incarnation, voteIsDurable } = replica.raft.status();
      this.#checkDrop(id, group, { incarnation, isDurable: voteIsDurable });
    }
    for (const replica of engine.replicas()) held.set(replica.group, replica);
  }

  #checkDrop(
    id: NodeId,
    group: GroupId,
    own: { readonly incarnation: number; readonly isDurable: boolean },
  ): void {
    const { incarnation, isDurable } = own;
    const { cluster, audits } = this.#groups;
    const membership = audits.get(group)?.log.membership;
    if (membership === undefined || !cluster.activeGroups.includes(group)) return;
    // A joining replica acknowledges nothing until it has saved its incarnation, which a crash may have prevented.
    const isMember = [...membership.members, ...membership.outgoing].some(
      (member) =>
        member.id === id &&
        member.incarnation === incarnation &&
        (isDurable || member.role === "voter"),
    );
    if (!isMember) return;
    this.#violations.report(
      `node ${id} dropped its replica of group ${group}, which lists it with incarnation ${incarnation}`,
    );
  }
}
