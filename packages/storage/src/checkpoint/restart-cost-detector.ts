/**
 * Detects when a checkpoint is needed to keep a restart short. A restart reads every WAL segment that some group's
 * checkpoint does not cover, and replays the entries after each checkpoint.
 *
 * The volume of a group's entries, which normally triggers its checkpoints, does not bound those segments, because they
 * also hold the padding of small writes and the entries of other groups. A group that has become quiet is checkpointed
 * sooner than a busy one, since the checkpoint then delays no client.
 */
import type { GroupId } from "@kqueuey/base";
import type { Wal } from "../wal/types.ts";

const MIB = 1024 * 1024;
/** A group is quiet when it has written less than `QUIET_BYTES` in `QUIET_MS`. */
const QUIET_MS = 1_000;
const QUIET_BYTES = 64 * 1024;
/** The size of the uncovered sealed segments at which a busy group and a quiet group need a checkpoint. */
const BUSY_SEGMENT_BYTES = 192 * MIB;
const QUIET_SEGMENT_BYTES = 64 * MIB;
/** The size of the uncovered entries at which a quiet group needs a checkpoint. */
const QUIET_REPLAY_BYTES = 16 * MIB;

interface GroupProgress {
  /** The index of the latest checkpoint. */
  readonly covered: number;
  readonly applied: number;
  /** The size of the entries after `covered`. */
  readonly replayBytes: number;
  readonly nowMs: number;
}

/** Watches how much of the WAL a restart would read because of one group. */
export class RestartCostDetector {
  readonly #wal: Pick<Wal, "segments">;
  readonly #group: GroupId;
  /** The group's progress when it was last seen to write or to finish a checkpoint. */
  #lastBusy: GroupProgress | undefined;

  constructor(wal: Pick<Wal, "segments">, group: GroupId) {
    this.#wal = wal;
    this.#group = group;
  }

  /** Whether a checkpoint at the applied index would shorten a restart considerably. */
  isCheckpointWorthwhile(progress: GroupProgress): boolean {
    const { covered, applied, replayBytes, nowMs } = progress;
    let busy = this.#lastBusy;
    if (busy?.covered !== covered || replayBytes - busy.replayBytes >= QUIET_BYTES) busy = progress;
    this.#lastBusy = busy;
    if (applied <= covered) return false;
    let segmentBytes = 0;
    for (const { state, bytes, lastIndexes } of this.#wal.segments()) {
      const last = lastIndexes.get(this.#group) ?? 0;
      if (state === "sealed" && last > covered && last <= applied) segmentBytes += bytes;
    }
    if (nowMs - busy.nowMs < QUIET_MS) return segmentBytes >= BUSY_SEGMENT_BYTES;
    return segmentBytes >= QUIET_SEGMENT_BYTES || replayBytes >= QUIET_REPLAY_BYTES;
  }
}
