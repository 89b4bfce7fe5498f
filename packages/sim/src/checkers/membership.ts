/**
 * Checks commits and membership changes. A committed entry is durable on a majority of voters, and on both majorities
 * during joint consensus. Learners do not count, and neither does a node whose incarnation (a number that changes when
 * it loses its state) differs from the membership's. A membership change starts only after the previous change is
 * committed, and consecutive quorums overlap.
 */
import type { NodeId } from "@kqueuey/base";
import type { Entry, Membership as Group, Member, RaftStatus } from "@kqueuey/raft";
import { decodeMembership } from "@kqueuey/raft";
import type { Violation } from "./checker.ts";
import type { StatusCheck, StatusSample } from "./status-sampler.ts";
import { ViolationList } from "./violation-list.ts";

interface LeaderState {
  readonly term: number;
  readonly commit: number;
  readonly membership: Group;
  readonly isCommitted: boolean;
}

/** Checks each leader's commit index and each applied membership. */
export class Membership implements StatusCheck {
  readonly name = "membership";
  readonly promise =
    "committed entries are durable on a quorum of voters, including during membership changes";
  readonly #violations = new ViolationList(this.name, this.promise);
  readonly #leaders = new Map<NodeId, LeaderState>();
  /** Every applied membership, in ascending index order. */
  readonly #applied: { readonly index: number; readonly group: Group }[] = [];

  get violations(): readonly Violation[] {
    return this.#violations.list;
  }

  /** Records a membership entry the first time that any node applies it. */
  applied(_node: { readonly id: NodeId }, entry: Entry): void {
    const last = this.#applied.at(-1);
    if (entry.kind !== "membership" || entry.index <= (last?.index ?? 0)) return;
    const group = decodeMembership(entry.data);
    if (group === undefined) {
      this.#violations.report(`the entry at index ${entry.index} is not a valid membership`);
      return;
    }
    if (last !== undefined) this.#checkStep(last.group, group, entry.index);
    this.#applied.push({ index: entry.index, group });
  }

  #checkStep(before: Group, after: Group, index: number): void {
    if (after.lastIncarnation < before.lastIncarnation) {
      this.#violations.report(`the membership at index ${index} reuses incarnation numbers`);
    }
    for (const member of after.members) {
      const known = before.members.find((each) => each.id === member.id);
      if (known === undefined || known.incarnation === member.incarnation) continue;
      if (member.role !== "voter" && member.incarnation > known.incarnation) continue;
      this.#violations.report(
        `the membership at index ${index} makes node ${member.id} a voter directly with new incarnation ${member.incarnation}`,
      );
    }
    const [old, next] = [votersOf(before), votersOf(after)];
    const joins = next.filter((each) => !has(old, each)).length;
    const leaves = old.filter((each) => !has(next, each)).length;
    const isJoint = after.outgoing.length > 0;
    if (isJoint || before.outgoing.length > 0 || joins + leaves <= 1) return;
    this.#violations.report(
      `the membership at index ${index} adds ${joins} voters and removes ${leaves} in one step`,
    );
  }

  checkSample(sample: StatusSample, others: () => readonly StatusSample[]): void {
    const { id, status } = sample;
    if (status.role !== "leader") {
      this.#leaders.delete(id);
      return;
    }
    const { term, commit, membership, membershipCommitted: isCommitted } = status;
    const known = this.#leaders.get(id);
    const before = known?.term === term ? known : undefined;
    this.#leaders.set(id, { term, commit, membership, isCommitted });
    if (before === undefined) return;
    if (isOther(before.membership, membership) && !before.isCommitted && commit === before.commit) {
      this.#violations.report(
        `node ${id} of term ${term} changed the membership before the previous change was committed`,
      );
    }
    if (commit === before.commit) return;
    const nodes = [sample, ...others()];
    // Between two samples the commit index may have advanced before the membership changed, possibly several times.
    const between = this.#applied.filter((each) => each.index > before.commit);
    const groups = [membership, before.membership, ...between.map((each) => each.group)];
    if (groups.some((group) => isOnMajorities(group, commit, nodes))) return;
    const durable = nodes.map((each) => describe(each.id, each.status)).join(", ");
    this.#violations.report(
      `node ${id} of term ${term} committed index ${commit}, but the durable indexes are ${durable}`,
    );
  }
}

function isOnMajorities(group: Group, index: number, nodes: readonly StatusSample[]): boolean {
  return [votersOf(group), group.outgoing].every((voters) => {
    if (voters.length === 0) return true;
    const have = voters.filter((voter) => {
      return nodes.some(({ id, status }) => {
        if (id !== voter.id || status.probation) return false;
        return status.incarnation === voter.incarnation && status.durable >= index;
      });
    });
    return have.length > voters.length / 2;
  });
}

function votersOf(group: Group): readonly Member[] {
  return group.members.filter((member) => member.role === "voter");
}

function has(members: readonly Member[], one: Member): boolean {
  return members.some((each) => each.id === one.id && each.incarnation === one.incarnation);
}

function isOther(one: Group, other: Group): boolean {
  const same =
    one.lastIncarnation === other.lastIncarnation &&
    isSame(one.members, other.members) &&
    isSame(one.outgoing, other.outgoing);
  return !same;
}

function isSame(one: readonly Member[], other: readonly Member[]): boolean {
  return (
    one.length === other.length &&
    one.every((each, i) => {
      const twin = other[i];
      return (
        twin?.id === each.id && twin.role === each.role && twin.incarnation === each.incarnation
      );
    })
  );
}

function describe(id: NodeId, status: RaftStatus): string {
  return `node ${id}/${status.incarnation}: ${status.durable}`;
}
