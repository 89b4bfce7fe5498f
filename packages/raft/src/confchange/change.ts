/**
 * Computes the membership that results from a configuration change. Adding or removing a single voter takes one step,
 * because every old majority overlaps every new one. Larger changes use joint consensus (paper §6).
 */
import { type Incarnation, incarnation, type NodeId } from "@kqueuey/base";
import type { MemberChange, MembershipChange } from "../results.ts";
import type { Member, MemberRole, Membership } from "../types.ts";

const INCARNATION_MAX = 0xffff_ffff;
/** The match vector (see match-records.ts) has one record per member and must fit into a single log entry. */
const MEMBERS_MAX = 64;

/** The new membership, or the reason why the change is invalid. */
export type ChangeOutcome =
  | { readonly ok: true; readonly membership: Membership }
  /** `detail` describes the problem for an operator. */
  | { readonly ok: false; readonly detail: string };

/** Returns the initial membership of a new group, in which all `ids` are voters with incarnation 1. */
export function bootstrapMembership(ids: readonly NodeId[]): Membership {
  const members = ids.map((id): Member => ({ id, incarnation: incarnation(1), role: "voter" }));
  return { members: sorted(members), outgoing: [], lastIncarnation: incarnation(1) };
}

/** Applies `change` to `membership`, which must not be joint. */
export function applyChange(membership: Membership, change: MembershipChange): ChangeOutcome {
  if (change.length === 0) return { ok: false, detail: "the change is empty" };
  const members = new Map(membership.members.map((member) => [member.id, member]));
  const touched = new Set<NodeId>();
  let last: number = membership.lastIncarnation;
  for (const step of change) {
    if (touched.has(step.id))
      return { ok: false, detail: `node ${step.id} appears more than once in the change` };
    touched.add(step.id);
    const known = members.get(step.id);
    const problem = validateStep(step, known);
    if (problem !== undefined) return { ok: false, detail: problem };
    if (step.kind === "remove") members.delete(step.id);
    else if (known !== undefined) members.set(step.id, { ...known, role: roleAfter(step) });
    else if (last >= INCARNATION_MAX) {
      return { ok: false, detail: `cannot add node ${step.id}: all incarnation numbers are used` };
    } else {
      last += 1;
      members.set(step.id, { id: step.id, incarnation: incarnation(last), role: roleAfter(step) });
    }
  }
  return buildMembership(membership, [...members.values()], last);
}

/**
 * Readmits a node that lost its state. A voter is demoted to `joining`, and a learner stays a learner. The node gets an
 * unused incarnation that is higher than `claimed`, the one it currently reports. Returns undefined if no voter would
 * remain or no higher incarnation is available.
 */
export function readmitMember(
  membership: Membership,
  id: NodeId,
  claimed: Incarnation,
): Membership | undefined {
  const highest = Math.max(membership.lastIncarnation, claimed);
  if (highest >= INCARNATION_MAX) return undefined;
  const last = incarnation(highest + 1);
  const members = membership.members.map(
    (member): Member =>
      member.id === id
        ? { id, incarnation: last, role: member.role === "learner" ? "learner" : "joining" }
        : member,
  );
  if (!members.some((member) => member.role === "voter")) return undefined;
  return { members, outgoing: [], lastIncarnation: last };
}

/** Leaves joint consensus, so that only the incoming voters form quorums. */
export function leaveJoint(membership: Membership): Membership {
  return { ...membership, outgoing: [] };
}

/** Returns true while the group is in joint consensus. */
export function isJoint(membership: Membership): boolean {
  return membership.outgoing.length > 0;
}

/** Returns member `id` if it is an incoming or outgoing voter. */
export function findVoter(membership: Membership, id: NodeId): Member | undefined {
  return (
    membership.members.find((member) => member.id === id && member.role === "voter") ??
    membership.outgoing.find((member) => member.id === id)
  );
}

function validateStep(step: MemberChange, known: Member | undefined): string | undefined {
  switch (step.kind) {
    case "add":
    case "add-learner":
      return known === undefined ? undefined : `node ${step.id} is already a member`;
    case "promote":
      if (known === undefined) return `node ${step.id} is not a member`;
      return known.role === "voter" ? `node ${step.id} is already a voter` : undefined;
    case "demote":
      if (known === undefined) return `node ${step.id} is not a member`;
      return known.role === "learner" ? `node ${step.id} is already a learner` : undefined;
    case "remove":
      return known === undefined ? `node ${step.id} is not a member` : undefined;
  }
}

function roleAfter(step: Exclude<MemberChange, { readonly kind: "remove" }>): MemberRole {
  switch (step.kind) {
    case "add":
      return "joining";
    case "promote":
      return "voter";
    case "add-learner":
    case "demote":
      return "learner";
  }
}

function buildMembership(
  before: Membership,
  members: readonly Member[],
  last: number,
): ChangeOutcome {
  const isVoter = (member: Member): boolean => member.role === "voter";
  const votersBefore = before.members.filter(isVoter);
  const votersAfter = members.filter(isVoter);
  if (votersAfter.length === 0) return { ok: false, detail: "no voter would be left" };
  const has = (list: readonly Member[], id: NodeId): boolean => list.some((m) => m.id === id);
  const gained = votersAfter.filter((member) => !has(votersBefore, member.id)).length;
  const lost = votersBefore.filter((member) => !has(votersAfter, member.id)).length;
  const outgoing = gained + lost > 1 ? votersBefore : [];
  const size = new Set([...members, ...outgoing].map(({ id }) => id)).size;
  if (size > MEMBERS_MAX) {
    const detail = `the group would have ${size} members, but the maximum is ${MEMBERS_MAX}`;
    return { ok: false, detail };
  }
  const lastIncarnation = incarnation(last);
  return { ok: true, membership: { members: sorted(members), outgoing, lastIncarnation } };
}

function sorted(members: readonly Member[]): Member[] {
  return [...members].sort((a, b) => a.id - b.id);
}
