/**
 * Lists the actions for a cluster member (make leader, drain, remove), and gives the reason for each action that is
 * unsafe now. This only disables buttons: the leader checks every request again.
 */
import type { Member, MemberRequest } from "../../api/members.ts";
import { quorumOf } from "../../health/findings.ts";

/** An action that the console offers for a member. */
export interface MemberAction {
  readonly label: string;
  readonly request: MemberRequest;
  /** The confirmation to show after success. */
  readonly successText: string;
  /** Why the action is disabled, if it is. */
  readonly disabledReason: string | undefined;
}

/** Returns the actions for `member`. */
export function actionsFor(member: Member, members: readonly Member[]): readonly MemberAction[] {
  const { id: node, role, drained } = member;
  const name = `Node ${node}`;
  const lead: MemberAction = {
    label: "Transfer leadership",
    request: { action: "transfer", node },
    successText: `${name} is now the leader`,
    disabledReason: whyNotLead(member),
  };
  const drain: MemberAction = drained
    ? {
        label: "Undo drain",
        request: { action: "drain", node, undo: true },
        successText: `${name} is back in service`,
        disabledReason: undefined,
      }
    : {
        label: "Drain",
        request: { action: "drain", node, undo: false },
        successText: `${name} is drained: clients are routed to other nodes`,
        disabledReason: whyNotDrain(member, members),
      };
  const remove: MemberAction = {
    label: "Remove …",
    request: { action: "remove", node },
    successText: `${name} was removed`,
    disabledReason: whyNotRemove(member, members),
  };
  // A learner is a full member that only lacks a vote in group 0, so an explanation would suggest a fault.
  return role === "leader" || role === "learner" ? [drain, remove] : [lead, drain, remove];
}

function whyNotLead({ healthy, drained, role }: Member): string | undefined {
  if (!healthy) return "It cannot become the leader: it is unreachable.";
  if (drained) return "It cannot become the leader while it is drained.";
  return role === "voter" ? undefined : "It cannot become the leader until it has caught up.";
}

function whyNotDrain(member: Member, members: readonly Member[]): string | undefined {
  const rest = members.filter((other) => other !== member && other.healthy && !other.drained);
  return rest.length > 0 ? undefined : "It cannot be drained: no other node could serve clients.";
}

function whyNotRemove(member: Member, members: readonly Member[]): string | undefined {
  const voters = members.filter(({ role }) => role === "leader" || role === "voter");
  const left = voters.filter((voter) => voter !== member);
  if (left.length === 0) return "It cannot be removed: it is the last voter.";
  const reachable = left.filter(({ healthy }) => healthy).length;
  if (reachable < quorumOf(left.length)) {
    return "It cannot be removed: the remaining reachable nodes would not form a quorum.";
  }
  const isLast = member.healthy && !member.drained && whyNotDrain(member, members) !== undefined;
  return isLast ? "It cannot be removed: the other nodes are drained." : undefined;
}
