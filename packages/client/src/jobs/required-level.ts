/** Refuses the options that a node of an earlier release would ignore. */
import { KQueueyError, UNIFORM_LEVEL } from "@kqueuey/contract";

/** Creates the error for an action that the cluster offers only from feature level 6. */
export function uniformLevelError(action: string): KQueueyError {
  const text = `${action} requires feature level ${UNIFORM_LEVEL}: upgrade all nodes, then run kqueuey cluster upgrade`;
  return new KQueueyError("UNSUPPORTED", text);
}

/** Throws UNSUPPORTED below feature level 6. The client knows the level only once it has connected. */
export function requireUniformLevel(action: string, featureLevel: number): void {
  if (featureLevel < UNIFORM_LEVEL) throw uniformLevelError(action);
}
