/**
 * Builds two parts of a `Ready`: the next write and the next range of committed entries. It also evicts entries that
 * are no longer needed from the log's cache.
 */
import { logIndex } from "@kqueuey/base";
import type { CommittedRange, Ready } from "./ready.ts";
import { hardStateOf, type RaftCore } from "./state.ts";
import type { Entry, HardState } from "./types.ts";
import { sameHardState } from "./unstable.ts";

const NO_ENTRIES: readonly Entry[] = [];
const NOTHING_TO_WRITE = { writeId: undefined, hardState: undefined, entries: NO_ENTRIES } as const;

/** Returns true if there are entries or a changed hard state to persist. */
export function mustWrite(core: RaftCore): boolean {
  return (
    hasEntriesToWrite(core) || !sameHardState(hardStateOf(core), core.unstable.submittedHardState)
  );
}

/** Returns the next write, if any, and marks it as in flight. */
export function takeWrite(core: RaftCore): Pick<Ready, "writeId" | "hardState" | "entries"> {
  if (!mustWrite(core)) return NOTHING_TO_WRITE;
  const { unstable, log } = core;
  const entries = hasEntriesToWrite(core)
    ? log.slice(unstable.submittedTo + 1, log.lastIndex, Number.POSITIVE_INFINITY)
    : NO_ENTRIES;
  const upTo = unstable.submittedTo + entries.length;
  const current = hardStateToSave(core, upTo);
  const before = unstable.submittedHardState;
  // A changed commit index is saved only along with other writes. If corruption left the saved index too high, the
  // first write corrects it.
  const hasChanged = !sameHardState(current, before) || current.commit !== before.commit;
  const hardState = hasChanged ? current : undefined;
  const writeId = unstable.submit(upTo, hardState ?? before, core.nowMs);
  return { writeId, hardState, entries };
}

/**
 * Returns the hard state to save with a log that is written up to `upTo`. The commit index is capped at `upTo` because
 * a restart applies whatever the log contains up to that index. While a snapshot installation holds new entries back,
 * the log on disk may still end in a stale suffix.
 */
function hardStateToSave(core: RaftCore, upTo: number): HardState {
  const { term, vote, incarnation } = core;
  return { term, vote, incarnation, commit: logIndex(Math.min(core.commit, upTo)) };
}

/** Returns true if committed entries are ready to be passed to the driver. */
export function mayApply(core: RaftCore): boolean {
  return core.installing === undefined && core.applying < core.commit;
}

/** Returns the next committed range, if any. Its entries are empty if the driver must read them from storage. */
export function takeCommitted(core: RaftCore): CommittedRange | undefined {
  if (!mayApply(core)) return undefined;
  const { log, config } = core;
  const from = logIndex(core.applying + 1);
  if (from < log.tailFirst) {
    const upTo = logIndex(Math.min(core.commit, log.tailFirst - 1));
    core.applying = upTo;
    return { from, upTo, entries: NO_ENTRIES };
  }
  const entries = log.slice(from, core.commit, config.applyBytesMax);
  const upTo = logIndex(from + entries.length - 1);
  core.applying = upTo;
  return { from, upTo, entries };
}

/** The fraction of `tailBytesMax` that a follower caches. */
const FOLLOWER_TAIL_FRACTION = 1 / 8;

/**
 * Evicts durable, applied entries from memory down to the cache limit. A follower uses a smaller limit because only a
 * leader sends cached entries to other nodes.
 */
export function trimLog(core: RaftCore): void {
  const { tailBytesMax } = core.config;
  const cacheBytesMax =
    core.role.kind === "leader" ? tailBytesMax : tailBytesMax * FOLLOWER_TAIL_FRACTION;
  core.log.trim(Math.min(core.unstable.durableTo, core.applied), cacheBytesMax);
}

/** Nothing is written to the log during a snapshot installation, which is about to replace it. */
function hasEntriesToWrite(core: RaftCore): boolean {
  return core.installing === undefined && core.unstable.submittedTo < core.log.lastIndex;
}
