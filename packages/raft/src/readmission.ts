/**
 * Readmits a node that lost its state. A member is a pair (node id, incarnation), where the incarnation identifies one
 * lifetime of the node's data, and a boot is one start of its process. Votes and acknowledgements belong to an
 * incarnation. The leader ignores responses from any other incarnation, and from a node that restarted
 * with fewer entries than it had acknowledged. It then readmits the node in these steps:
 *
 * 1. After ignoring the node for a while, it commits a membership entry that demotes the node and assigns it a new
 *    incarnation. The entry commits without that node.
 * 2. It sends `readmit` to that specific boot of the node, which persists the incarnation and acknowledges again.
 * 3. When the node has caught up, another membership entry promotes it back to voter.
 *
 * The first entry acts as a barrier. A vote that the node cast and then forgot can only help a candidate whose log
 * lacks that entry, and no such candidate can win once a quorum without the node has it. A node accepts an incarnation
 * only if the message names its current boot number, because the message may predate the loss of state.
 */
import { must, type NodeId } from "@kqueuey/base";
import { readmitMember } from "./confchange/change.ts";
import { appendMembership, hasReachableQuorum } from "./leadership.ts";
import { checkIdentity } from "./match-records.ts";
import { send } from "./role.ts";
import type { LeaderState, RaftCore } from "./state.ts";
import { becomeProbe, type Progress } from "./tracker/progress.ts";
import type { Identity } from "./types.ts";

/** Returns true if a response with this identity counts. Otherwise it may mark the sender as suspect. */
export function acceptIdentity(
  core: RaftCore,
  context: { readonly lead: LeaderState; readonly progress: Progress },
  identity: Identity,
): boolean {
  const { progress } = context;
  if (isTrustedIdentity(core, progress, identity)) {
    progress.suspicion = undefined;
    progress.heardMs = core.nowMs;
    progress.isDisconnected = false;
    if (progress.boot !== identity.boot) {
      // The follower restarted, so the appends in flight are lost and its log must be probed again.
      const isFirst = progress.boot === 0;
      progress.previousBoot = progress.boot;
      progress.boot = identity.boot;
      const { state, match, next } = progress;
      // A probe continues from its position, because `match` is meaningless before the first acknowledgement.
      if (!isFirst && state.kind !== "snapshot")
        becomeProbe(progress, state.kind === "probe" ? next : match + 1);
    }
    return true;
  }
  // The same boot with another incarnation is a delayed message from before the node's admission, and is ignored. If
  // the incarnation is also the same, a match record has since shown that this boot lost entries, so the node becomes
  // suspect and must be readmitted.
  const isSameAdmission = identity.incarnation === progress.incarnation;
  if (identity.boot === progress.boot && !isSameAdmission) return false;
  // A delayed message from the previous boot. Boot numbers are random, so a restored disk cannot reuse it.
  if (identity.boot === progress.previousBoot) return false;
  if (!offerAdmission(core, context, identity)) {
    const sinceMs = progress.suspicion?.sinceMs ?? core.nowMs;
    const { boot, incarnation } = identity;
    progress.suspicion = { sinceMs, lastMs: core.nowMs, boot, incarnation };
  }
  return false;
}

/** Proposes a new incarnation for one member that has been suspect long enough. Returns false if there is none. */
export function proposeReadmission(core: RaftCore, lead: LeaderState): boolean {
  const { membership } = core.memberships.latest;
  for (const progress of lead.tracker.peers) {
    const { suspicion } = progress;
    if (suspicion === undefined || progress.leaving) continue;
    // A single delayed message proves nothing. Wait, because a response from a healthy process clears the suspicion.
    if (core.nowMs - suspicion.sinceMs < core.config.electionTimeoutMinMs) continue;
    // A healthy process may also be unreachable for that long, so require the suspect responses to be spread over time.
    // Delayed messages arrive in a burst, whereas a node that lost its state responds to every heartbeat.
    if (suspicion.lastMs - suspicion.sinceMs < core.config.heartbeatMs / 2) continue;
    const next = readmitMember(membership, progress.id, suspicion.incarnation);
    // The membership entry takes effect before it commits. Without a reachable quorum it could not commit, and it would
    // still prevent the node from voting if the suspicion turned out to be wrong.
    if (next === undefined || !hasReachableQuorum(core, lead, next)) continue;
    const { index } = appendMembership(core, lead, next);
    lead.admissions.set(progress.id, {
      incarnation: next.lastIncarnation,
      boot: suspicion.boot,
      index,
    });
    return true;
  }
  return false;
}

/**
 * Prepares the admission of a new member. Its boot number is unknown, so the incarnation goes to the first boot that
 * responds.
 */
export function expectNewMember(core: RaftCore, lead: LeaderState, id: NodeId): void {
  const { index, membership } = core.memberships.latest;
  const known = membership.members.find((candidate) => candidate.id === id);
  const member = must(known, "the member that was just added");
  lead.admissions.set(id, { incarnation: member.incarnation, boot: undefined, index });
}

function isTrustedIdentity(core: RaftCore, progress: Progress, identity: Identity): boolean {
  if (identity.incarnation !== progress.incarnation) return false;
  if (core.records.checkIdentity(progress.id, identity) !== "trusted") return false;
  return checkIdentity(identity, progress) === "trusted";
}

/** Sends `readmit` once the admission of this boot is committed. Returns true if this boot has an admission. */
function offerAdmission(
  core: RaftCore,
  context: { readonly lead: LeaderState; readonly progress: Progress },
  identity: Identity,
): boolean {
  const { lead, progress } = context;
  const admission = lead.admissions.get(progress.id);
  if (admission === undefined || admission.incarnation !== progress.incarnation) return false;
  if (identity.incarnation >= admission.incarnation) return false;
  admission.boot ??= identity.boot;
  if (admission.boot !== identity.boot) return false;
  if (admission.index > core.commit) return true;
  send(core, {
    kind: "readmit",
    from: core.config.id,
    to: progress.id,
    term: core.term,
    incarnation: admission.incarnation,
    boot: admission.boot,
  });
  return true;
}
