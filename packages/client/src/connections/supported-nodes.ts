/**
 * Decides what the client may ask of a node. The client works with the nodes of this release and of the previous one,
 * and no other file of the client compares feature levels.
 */
import { KQueueyError } from "@kqueuey/contract";

/** The lowest feature level that a node of the previous release serves. It is one below the server's `LEVEL_MIN`. */
const LEVEL_MIN = 9;
/** The feature levels that introduced the rules `countsInterruptions` and `reportsAwaitedEnds`. */
const INTERRUPTIONS_LEVEL = 10;
const AWAITED_ENDS_LEVEL = 10;

/** The protocol version that introduced each feature whose fields an older node would ignore. */
const FEATURE_VERSIONS = {
  "selections of dead letters": 25,
  costs: 25,
  "parents that join the parent of a job": 25,
  "repairs of children": 25,
  "calls on the children of a parent": 25,
  "cancellations of message groups": 25,
  "cancellations of descendants": 25,
  "changes of single message groups": 25,
} as const;

/** A feature that some supported nodes lack, as an error message names it. */
export type NewFeature = keyof typeof FEATURE_VERSIONS;

/** The next step in every message about something that the nodes lack. */
export const UPGRADE_ADVICE = "upgrade all nodes, then run kqueuey cluster upgrade";

/** Returns why the client cannot use a node that reports `level`, or undefined if it can. */
export function unservedLevelReason(level: number): string | undefined {
  if (level >= LEVEL_MIN) return undefined;
  return `the node reports feature level ${level}, but this client needs level ${LEVEL_MIN}: ${UPGRADE_ADVICE}`;
}

/**
 * Whether a cluster at `level` counts the interruptions of a job. If it does not, a stopping worker returns jobs
 * without a limit, and only a last attempt that outlasts the worker is not counted.
 */
export function countsInterruptions(level: number): boolean {
  return level >= INTERRUPTIONS_LEVEL;
}

/** Whether a cluster at `level` sets `isEndAwaited` in receive responses. If it does not, any job may hold a slot. */
export function reportsAwaitedEnds(level: number): boolean {
  return level >= AWAITED_ENDS_LEVEL;
}

/** Whether a node that speaks `protocolVersion` would ignore the fields of a feature. */
export function ignoresFeature(protocolVersion: number, feature: NewFeature): boolean {
  return protocolVersion < FEATURE_VERSIONS[feature];
}

/** Creates the error for a feature that the node at `url` would ignore. A current node checks the level itself. */
export function unsupportedFeatureError(feature: string, url: string): KQueueyError {
  const text = `the node at ${url} does not support ${feature}: ${UPGRADE_ADVICE}`;
  return new KQueueyError("UNSUPPORTED", text, { details: { feature } });
}
