/** Detects when a checkpoint is needed for erasure, or because a restart would otherwise read corrupt data. */
import type { Wal } from "../wal/types.ts";
import type { Generation } from "./generation.ts";

/** Whether a checkpoint at `applied` is due for a rewrite, or would cover a corrupt entry or a retired WAL segment. */
export function needsRepairCheckpoint(
  generation: Generation,
  wal: Pick<Wal, "segments">,
  applied: number,
): boolean {
  const covered = generation.meta?.index ?? 0;
  const becomesCovered = (index = 0): boolean => index > covered && index <= applied;
  if (generation.isRewriteDue || becomesCovered(generation.lastCorruptEntry)) return true;
  return wal
    .segments()
    .some(
      ({ isRetired, state, lastIndexes }) =>
        isRetired && state === "sealed" && becomesCovered(lastIndexes.get(generation.group)),
    );
}
