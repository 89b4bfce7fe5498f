/**
 * Keeps a stall of this process from being blamed on its peers. Their messages may still be unread, and nodes on
 * one machine stall together. A timeout that expired during a stall is therefore extended, but only once, so a node
 * that stalls continually still detects failures.
 */
import type { RaftCore } from "./state.ts";

/** Gives the peers half an election timeout to be heard after a stall that began at `sinceMs`. */
export function extendTimeoutsAfterStall(core: RaftCore, sinceMs: number): void {
  const { role, config } = core;
  const untilMs = core.nowMs + config.electionTimeoutMinMs / 2;
  if (core.nowMs - sinceMs >= config.electionTimeoutMaxMs)
    core.obeysTransfersFromMs = core.nowMs + config.heartbeatMs;
  if (role.kind === "leader") {
    const hadQuorum = role.lead.tracker.quorumHolds(
      ({ heardMs }) => sinceMs - heardMs < config.electionTimeoutMaxMs,
    );
    if (hadQuorum) role.lead.checkQuorumFromMs = untilMs;
  } else if (core.leader !== 0 && sinceMs - core.leaderHeardMs < config.electionTimeoutMinMs) {
    core.electionDueMs = Math.max(core.electionDueMs, untilMs);
  }
}
