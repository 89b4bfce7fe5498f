/** What the client needs to refuse the options of feature level 6 on an earlier cluster. */
import { KQueueyError, UNIFORM_LEVEL } from "@kqueuey/contract";

/** A node with an earlier protocol version would ignore those options. */
export const UNIFORM_PROTOCOL_VERSION = 17;

/** Marks a call about topics, so that it is never sent to a node that does not know them. */
export const TOPICS_FEATURE: { readonly jobFeature: string; readonly protocolMin: number } = {
  jobFeature: "topics",
  protocolMin: UNIFORM_PROTOCOL_VERSION,
};

/** Creates the error for an action that the cluster offers only from feature level 6. */
export function uniformLevelError(action: string): KQueueyError {
  const text = `${action} requires feature level ${UNIFORM_LEVEL}: upgrade all nodes, then run kqueuey cluster upgrade`;
  return new KQueueyError("UNSUPPORTED", text);
}
