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
    label: "Have it lead",
    order: { action: "transfer", node },
    done: `${name} leads`,
    unsafe: whyNotLead(member),
  };
  const drain: Offer = drained
    ? {
        label: "End drain",
        order: { action: "drain", node, undo: true },
        done: `${name} serves again`,
        unsafe: undefined,
      }
    : {
        label: "Drain",
        order: { action: "drain", node, undo: false },
        done: `${name} is drained: clients go elsewhere`,
        unsafe: whyNotDrain(member, members),
      };
  const remove: Offer = {
    label: "Remove …",
    order: { action: "remove", node },
    done: `${name} is removed`,
    unsafe: whyNotRemove(member, members),
  };
  return role === "leader" ? [drain, remove] : [lead, drain, remove];
}

function whyNotLead({ healthy, drained, role }: Member): string | undefined {
  if (!healthy) return "It cannot lead: it does not answer.";
  if (drained) return "It cannot lead while it is drained.";
  return role === "voter" ? undefined : "It cannot lead before it has all data.";
}

function whyNotDrain(member: Member, members: readonly Member[]): string | undefined {
  const rest = members.filter((other) => other !== member && other.healthy && !other.drained);
  return rest.length > 0 ? undefined : "It cannot be drained: no other node could serve.";
}

function whyNotRemove(member: Member, members: readonly Member[]): string | undefined {
  const voters = members.filter(({ role }) => role === "leader" || role === "voter");
  const left = voters.filter((voter) => voter !== member);
  if (left.length === 0) return "It cannot be removed: it is the last one with the data.";
  const answering = left.filter(({ healthy }) => healthy).length;
  if (answering < majorityOf(left.length)) {
    return "It cannot be removed: too few of the others answer, and the queues would stand still.";
  }
  const isLast = member.healthy && !member.drained && whyNotDrain(member, members) !== undefined;
  return isLast ? "It cannot be removed: the others are drained." : undefined;
}
