/**
 * Keeps a leader in place while heartbeats or their responses wait behind a large frame on a slow link. The driver
 * reports that such a frame is arriving, but cannot know which group it belongs to.
 */
import type { NodeId } from "@kqueuey/base";
import { repeatAcknowledgement } from "./follower.ts";
import { type RaftCore, recordLeaderContact } from "./state.ts";

/** A former leader may keep sending other frames, so they count as contact for only this many election timeouts. */
const TIMEOUTS_MAX = 25;

/** Counts a part of a frame as contact. `leaderMessageMs` is when the last heartbeat or append arrived. */
export function handlePartialFrame(core: RaftCore, from: NodeId, leaderMessageMs: number): void {
  const { role, nowMs, config } = core;
  if (role.kind === "leader") {
    const progress = role.lead.tracker.get(from);
    if (progress?.state.kind === "replicate" && progress.suspicion === undefined)
      progress.heardMs = nowMs;
    return;
  }
  if (role.kind !== "follower" || core.leader !== from) return;
  if (nowMs - leaderMessageMs > TIMEOUTS_MAX * config.electionTimeoutMaxMs) return;
  recordLeaderContact(core);
  // Without any response, check-quorum would make the leader step down.
  repeatAcknowledgement(core);
}
