/** Lists the actions for a member and explains those that are unsafe now. The leader makes the final check. */
import type { Member, MemberOrder } from "../../api/members.ts";
import { majorityOf } from "../../words/findings.ts";

/** An action that the console offers for a member. */
export interface Offer {
  readonly label: string;
  readonly order: MemberOrder;
  /** The confirmation to show after success. */
  readonly done: string;
  /** Why the action is disabled, if it is. */
  readonly unsafe: string | undefined;
}

/** Returns the actions for `member`. */
export function offersFor(member: Member, members: readonly Member[]): readonly Offer[] {
  const { id: node, role, drained } = member;
  const name = `Node ${node}`;
  const lead: Offer = {
    label: "Make leader",
    order: { action: "transfer", node },
    done: `${name} is now the leader`,
    unsafe: whyNotLead(member),
  };
  const drain: Offer = drained
    ? {
        label: "Undo drain",
        order: { action: "drain", node, undo: true },
        done: `${name} is back in service`,
        unsafe: undefined,
      }
    : {
        label: "Drain",
        order: { action: "drain", node, undo: false },
        done: `${name} is drained: clients are routed to other nodes`,
        unsafe: whyNotDrain(member, members),
      };
  const remove: Offer = {
    label: "Remove …",
    order: { action: "remove", node },
    done: `${name} was removed`,
    unsafe: whyNotRemove(member, members),
  };
  return role === "leader" ? [drain, remove] : [lead, drain, remove];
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
  if (reachable < majorityOf(left.length)) {
    return "It cannot be removed: the remaining reachable nodes would not form a quorum.";
  }
  const isLast = member.healthy && !member.drained && whyNotDrain(member, members) !== undefined;
  return isLast ? "It cannot be removed: the other nodes are drained." : undefined;
}
