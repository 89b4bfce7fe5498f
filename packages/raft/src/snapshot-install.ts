/** Snapshot installation on a follower that is too far behind to catch up from the log (paper §7). */
import { assert } from "@kqueuey/base";
import { becomeFollower, resetMatch } from "./role.ts";
import type { RaftCore } from "./state.ts";
import type { SnapshotMeta } from "./types.ts";

/**
 * Returns true if the snapshot is needed. Appending, applying and campaigning then pause until the installation ends.
 */
export function beginInstall(core: RaftCore, meta: SnapshotMeta): boolean {
  if (core.installing !== undefined || meta.index <= core.commit) return false;
  if (core.role.kind === "leader") return false;
  if (core.log.matches(meta.index, meta.term)) {
    // The log already contains the snapshot's entries. They are committed, so they only need to be applied.
    core.commit = meta.index;
    return false;
  }
  if (core.role.kind !== "follower") becomeFollower(core, core.term, 0);
  core.installing = meta;
  return true;
}

/** Replaces the log with the snapshot. No acknowledgement is sent: the leader probes from the snapshot's index. */
export function finishInstall(core: RaftCore): void {
  const meta = core.installing;
  assert(meta !== undefined, "no snapshot is being installed");
  core.installing = undefined;
  if (meta.term > core.term) becomeFollower(core, meta.term, 0);
  core.log.reset(meta.index, meta.term);
  core.unstable.resetTo(meta.index);
  core.memberships.reset(meta.membership);
  core.records.merge(meta.recorded);
  core.commit = meta.index;
  core.applied = meta.index;
  core.applying = meta.index;
  resetMatch(core);
}
