/** Operations that all roles share: sending messages and becoming a follower. */
import type { NodeId, Term } from "@kqueuey/base";
import type { RaftMessage } from "./message.ts";
import { hardStateOf, type RaftCore, resetElectionTimer } from "./state.ts";
import { sameHardState } from "./unstable.ts";

/** Sends a message immediately. It must not depend on state that is not yet durable. */
export function send(core: RaftCore, message: RaftMessage): void {
  core.outbox.messages.push(message);
}

/**
 * Sends a vote, vote request or response once the current hard state is durable. Writes complete in order, so all
 * entries submitted before that hard state are durable by then as well.
 */
export function sendWhenDurable(core: RaftCore, message: RaftMessage): void {
  const { unstable, outbox } = core;
  const current = hardStateOf(core);
  if (!sameHardState(current, unstable.submittedHardState)) {
    outbox.sendAfter(unstable.nextWriteId, message);
  } else if (!sameHardState(current, unstable.durableHardState)) {
    outbox.sendAfter(unstable.lastWriteId, message);
  } else {
    outbox.messages.push(message);
  }
}

/** Becomes a follower of `leader` (0 if unknown) in `term`, which is the current term or a later one. */
export function becomeFollower(core: RaftCore, term: Term, leader: NodeId | 0): void {
  if (term !== core.term) {
    core.term = term;
    core.vote = 0;
    core.deferredTo.clear();
    resetMatch(core);
  }
  if (core.role.kind === "leader") core.outbox.dropFollowerRequests();
  core.role = { kind: "follower" };
  core.leader = leader;
  resetElectionTimer(core);
}

/** Resets what this node knows about how far its log matches the leader's. */
export function resetMatch(core: RaftCore): void {
  core.verified = 0;
  core.acknowledged = 0;
}

/** Follows `leader` in the current term. */
export function followLeader(core: RaftCore, leader: NodeId): void {
  // A candidate's `leader` is 0, so this also ends a campaign.
  if (core.leader !== leader) becomeFollower(core, core.term, leader);
}
