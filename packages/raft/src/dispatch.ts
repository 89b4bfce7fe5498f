/**
 * Compares the term of a peer's message with this node's term, and passes the message to the handler of the current
 * role, which is in the file named after that role.
 */

import { unreachable } from "@kqueuey/base";
import { handlePreVoteResponse, handleTimeoutNow, handleVoteResponse } from "./candidate.ts";
import { handlePreVoteRequest, handleVoteRequest } from "./election.ts";
import { handleAppendRequest, handleHeartbeat, handleReadmit } from "./follower.ts";
import { handleAppendAccepted, handleAppendRejected, handleHeartbeatResponse } from "./leader.ts";
import type { RaftMessage } from "./message.ts";
import { becomeFollower, followLeader, sendWhenDurable } from "./role.ts";
import { hasRecentLeader, type RaftCore } from "./state.ts";

/**
 * A term above this limit in a peer's message must be corrupt: reaching it takes 8,900 years at one election per
 * millisecond.
 */
const TERM_MAX = 2 ** 48;

/** Processes a message from a peer. */
export function handleMessage(core: RaftCore, message: RaftMessage): void {
  if (message.to !== core.config.id || message.from === core.config.id) return;
  if (message.term > TERM_MAX) return;
  if (message.term > core.term && !enterTerm(core, message)) return;
  if (message.term < core.term && message.kind !== "pre-vote-response") {
    handleStaleTerm(core, message);
    return;
  }
  dispatch(core, message);
}

/** Handles the higher term of a message. Returns false if the message and its term must be ignored. */
function enterTerm(core: RaftCore, message: RaftMessage): boolean {
  switch (message.kind) {
    case "pre-vote-request":
      return true;
    case "pre-vote-response":
      // A granted pre-vote carries the requested term, whereas a rejection carries the sender's real term.
      if (message.granted) return true;
      break;
    case "vote-request":
      // A node that cannot hear the leader must not be able to depose it (dissertation §4.2.3).
      if (hasRecentLeader(core) && !message.transfer) return false;
      break;
    case "append-request":
    case "heartbeat":
    case "timeout-now":
    case "readmit":
      becomeFollower(core, message.term, message.from);
      return true;
    case "vote-response":
    case "append-accepted":
    case "append-rejected":
    case "heartbeat-response":
      break;
  }
  becomeFollower(core, message.term, 0);
  return true;
}

/** Responds to a stale leader or candidate with the current term, and drops other messages from earlier terms. */
function handleStaleTerm(core: RaftCore, message: RaftMessage): void {
  switch (message.kind) {
    case "pre-vote-request":
      handlePreVoteRequest(core, message);
      return;
    case "vote-request":
      handleVoteRequest(core, message);
      return;
    case "append-request":
    case "heartbeat":
      sendWhenDurable(core, {
        kind: "heartbeat-response",
        from: core.config.id,
        to: message.from,
        term: core.term,
        round: 0,
        identity: core.identity,
      });
      return;
    case "pre-vote-response":
    case "vote-response":
    case "append-accepted":
    case "append-rejected":
    case "heartbeat-response":
    case "timeout-now":
    case "readmit":
      return;
  }
  unreachable(message);
}

function dispatch(core: RaftCore, message: RaftMessage): void {
  const { role } = core;
  switch (message.kind) {
    case "pre-vote-request":
      handlePreVoteRequest(core, message);
      return;
    case "pre-vote-response":
      handlePreVoteResponse(core, message);
      return;
    case "vote-request":
      handleVoteRequest(core, message);
      return;
    case "vote-response":
      handleVoteResponse(core, message);
      return;
    case "append-request":
    case "heartbeat":
    case "readmit":
      // A term has only one leader, so a leader ignores any other node that claims its term.
      if (role.kind === "leader") return;
      followLeader(core, message.from);
      if (message.kind === "append-request") handleAppendRequest(core, message);
      else if (message.kind === "heartbeat") handleHeartbeat(core, message);
      else handleReadmit(core, message);
      return;
    case "timeout-now":
      if (role.kind !== "leader" && core.installing === undefined) handleTimeoutNow(core);
      return;
    case "append-accepted":
      if (role.kind === "leader") handleAppendAccepted(core, role.lead, message);
      return;
    case "append-rejected":
      if (role.kind === "leader") handleAppendRejected(core, role.lead, message);
      return;
    case "heartbeat-response":
      if (role.kind === "leader") handleHeartbeatResponse(core, role.lead, message);
      return;
  }
  unreachable(message);
}
