/**
 * Leader election: requesting, granting and counting votes (paper §5.2, §5.4.1; dissertation §4.2.3, §9.6).
 *
 * Every election starts with a pre-vote, which changes no state, so a partitioned node rejoins without having increased
 * the term. A voter rejects requests while it hears from a leader. A vote is sent, and a candidate counts its own vote,
 * only after the vote is durable.
 */
import { type NodeId, type Term, term } from "@kqueuey/base";
import { becomeLeader } from "./leadership.ts";
import type { PreVoteRequest, PreVoteResponse, VoteRequest, VoteResponse } from "./message.ts";
import { jointVote, voterSets } from "./quorum/joint.ts";
import type { VoteResult } from "./quorum/majority.ts";
import { becomeFollower, sendWhenDurable } from "./role.ts";
import { deferToRival, retryIfSplit } from "./split-votes.ts";
import {
  hasRecentLeader,
  inProbation,
  isPromotable,
  type RaftCore,
  resetElectionTimer,
  type Votes,
} from "./state.ts";
import type { Identity, Member } from "./types.ts";

/** Starts a pre-vote, which checks whether this node could win an election. */
export function startPreVote(core: RaftCore): void {
  becomeFollower(core, core.term, 0);
  if (!isPromotable(core)) return;
  const votes: Votes = new Map([
    [core.config.id, { granted: true, incarnation: core.incarnation }],
  ]);
  const repeatDueMs = core.nowMs + core.config.heartbeatMs / 2;
  core.role = { kind: "pre-candidate", votes, repeatDueMs };
  for (const to of otherVoters(core)) requestPreVote(core, to);
  // A single voter wins without any response.
  resolveElection(core, votes);
}

/**
 * Asks the voters that rejected a pre-vote again. They may not have noticed the leader's failure at that time, and they
 * cannot win themselves if this node has the longest log.
 */
export function repeatRejectedPreVotes(core: RaftCore): void {
  const { role } = core;
  if (role.kind !== "pre-candidate" || core.nowMs < role.repeatDueMs) return;
  role.repeatDueMs = core.nowMs + core.config.heartbeatMs / 2;
  for (const [voter, { granted }] of role.votes) {
    if (granted) continue;
    role.votes.delete(voter);
    requestPreVote(core, voter);
  }
}

function requestPreVote(core: RaftCore, to: NodeId): void {
  sendWhenDurable(core, {
    kind: "pre-vote-request",
    from: core.config.id,
    to,
    term: term(core.term + 1),
    ...lastPosition(core),
    identity: core.identity,
  });
}

/** Increments the term and requests votes. `transfer` is true if the leader requested this election. */
export function campaign(core: RaftCore, transfer: boolean): void {
  if (!isPromotable(core)) return;
  becomeFollower(core, term(core.term + 1), 0);
  core.vote = core.config.id;
  const votes: Votes = new Map();
  core.role = { kind: "candidate", votes };
  for (const to of otherVoters(core)) {
    sendWhenDurable(core, {
      kind: "vote-request",
      from: core.config.id,
      to,
      term: core.term,
      ...lastPosition(core),
      transfer,
      identity: core.identity,
    });
  }
}

/** Counts the candidate's own vote once it is durable. */
export function countOwnVote(core: RaftCore): void {
  const { role, unstable } = core;
  if (role.kind !== "candidate" || role.votes.has(core.config.id)) return;
  const durable = unstable.durableHardState;
  if (durable.term !== core.term || durable.vote !== core.config.id) return;
  role.votes.set(core.config.id, { granted: true, incarnation: core.incarnation });
  resolveElection(core, role.votes);
}

/** Responds to a pre-vote request without changing the term or the vote. */
export function handlePreVoteRequest(core: RaftCore, message: PreVoteRequest): void {
  if (inProbation(core)) return;
  const granted =
    message.term > core.term &&
    !hasRecentLeader(core) &&
    core.log.isUpToDate(message.lastIndex, message.lastTerm) &&
    isTrusted(core, message.from, message.identity);
  if (granted) deferToRival(core, message);
  sendWhenDurable(core, {
    kind: "pre-vote-response",
    from: core.config.id,
    to: message.from,
    term: granted ? message.term : core.term,
    granted,
    identity: core.identity,
  });
}

/** Responds to a vote request. If the request had a higher term, the caller has already adopted it. */
export function handleVoteRequest(core: RaftCore, message: VoteRequest): void {
  if (inProbation(core)) return;
  const mayVote = core.vote === message.from || (core.vote === 0 && core.leader === 0);
  const granted =
    message.term === core.term &&
    mayVote &&
    core.log.isUpToDate(message.lastIndex, message.lastTerm) &&
    isTrusted(core, message.from, message.identity);
  if (granted) {
    core.vote = message.from;
    // Restart the election timer so that the candidate has time to win.
    resetElectionTimer(core);
  }
  sendWhenDurable(core, {
    kind: "vote-response",
    from: core.config.id,
    to: message.from,
    term: core.term,
    granted,
    identity: core.identity,
  });
}

/** Records a vote or pre-vote response. The caller has checked the role and the term. */
export function recordVote(
  core: RaftCore,
  votes: Votes,
  message: PreVoteResponse | VoteResponse,
): void {
  const { identity } = message;
  if (!isTrusted(core, message.from, identity)) return;
  const before = votes.get(message.from);
  // Keep a voter's first response unless the new one comes from a later incarnation.
  if (before !== undefined && before.incarnation >= identity.incarnation) return;
  votes.set(message.from, { granted: message.granted, incarnation: identity.incarnation });
  resolveElection(core, votes);
}

function resolveElection(core: RaftCore, votes: Votes): void {
  switch (countVotes(core, votes)) {
    case "won":
      if (core.role.kind === "pre-candidate") campaign(core, false);
      else becomeLeader(core);
      return;
    case "lost":
      becomeFollower(core, core.term, 0);
      return;
    case "pending":
      if (core.role.kind === "candidate") retryIfSplit(core, votes);
      return;
  }
}

/**
 * A vote counts only if the voter's incarnation is the one in the membership. This excludes votes that a node cast
 * before its disk was wiped.
 */
function countVotes(core: RaftCore, votes: Votes): VoteResult {
  const sets = voterSets(core.memberships.latest.membership);
  return jointVote(sets, (member: Member) => {
    const vote = votes.get(member.id);
    return vote?.incarnation === member.incarnation ? vote.granted : undefined;
  });
}

/** Returns false if the log shows that the sender lost state. Such a node can neither vote nor be elected. */
function isTrusted(core: RaftCore, from: NodeId, identity: Identity): boolean {
  const { members } = core.memberships.latest.membership;
  const member = members.find((candidate) => candidate.id === from);
  // A newer incarnation is acceptable: it means that this node's log is behind.
  if (member !== undefined && identity.incarnation < member.incarnation) return false;
  const verdict = core.records.checkIdentity(from, identity);
  if (verdict === "amnesiac") core.amnesiacs.add(from);
  else core.amnesiacs.delete(from);
  return verdict === "trusted";
}

function otherVoters(core: RaftCore): NodeId[] {
  const { incoming, outgoing } = voterSets(core.memberships.latest.membership);
  const ids = new Set<NodeId>();
  for (const member of [...incoming, ...outgoing]) ids.add(member.id);
  ids.delete(core.config.id);
  return [...ids].sort((a, b) => a - b);
}

function lastPosition(core: RaftCore): Pick<VoteRequest, "lastIndex" | "lastTerm"> {
  return {
    lastIndex: core.log.lastIndex as VoteRequest["lastIndex"],
    lastTerm: core.log.lastTerm as Term,
  };
}
