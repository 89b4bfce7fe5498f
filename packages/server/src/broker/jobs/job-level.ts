/** Guards the calls that use job control, which earlier releases cannot read. */
import { JOBS_LEVEL, KQueueyError } from "@kqueuey/contract";
import { METADATA_GROUP } from "@kqueuey/replica";
import { type LevelEngine, requireLevel } from "../settings/feature-level.ts";

/** Returns whether this node knows that the cluster offers job control. */
export function hasJobsLevel(engine: LevelEngine): boolean {
  return (engine.replica(METADATA_GROUP)?.machine.level ?? 1) >= JOBS_LEVEL;
}

/**
 * Returns the level at which to look a feature up in `QUEUE_FEATURES`. It is at least that of job control, because
 * `requireJobsLevel` reports a lower level itself, and can succeed before this node has applied the new level.
 */
export function featureLevelOf(engine: LevelEngine): number {
  return Math.max(JOBS_LEVEL, engine.replica(METADATA_GROUP)?.machine.level ?? 1);
}

/** Rejects with UNSUPPORTED unless the cluster offers job control. `action` is the subject of the error message. */
export function requireJobsLevel(engine: LevelEngine, action: string): Promise<void> {
  const because = "earlier releases do not support job control";
  return requireLevel(engine, JOBS_LEVEL, { action, because, code: "UNSUPPORTED" });
}

/** Like `requireJobsLevel`, but resolves with the UNSUPPORTED error, so that a batch can fail only some entries. */
export function findLevelError(
  engine: LevelEngine,
  action: string,
): Promise<KQueueyError | undefined> {
  return requireJobsLevel(engine, action).then(
    () => undefined,
    (error: unknown) => {
      if (KQueueyError.is(error) && error.code === "UNSUPPORTED") return error;
      throw error;
    },
  );
}
