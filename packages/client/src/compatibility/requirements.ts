/**
 * The protocol version that each kind of call requires. A node of an earlier release would ignore the fields that it
 * does not know, so the client must refuse such a call. A node that knows them checks the feature level itself.
 */
import { KQueueyError } from "@kqueuey/contract";
import { UPGRADE_ADVICE } from "./feature-levels.ts";

/** What a call requires of the node that receives it. */
export interface Requirement {
  /** Names the feature in the error. */
  readonly feature: string;
  readonly protocolMin: number;
}

const FIRST_PROTOCOL_VERSIONS = {
  jobControl: 16,
  attempts: 17,
  batchKeys: 17,
  history: 17,
  keyTargets: 17,
  postpone: 17,
  redriveBySource: 17,
  topics: 17,
  activity: 18,
  findMessages: 18,
  exports: 18,
  completeBatch: 19,
  imports: 19,
  resultBatches: 19,
  slotResults: 19,
  uniqueSlots: 19,
  listClusterWorkers: 20,
  retentionOff: 24,
} as const;

/** The first protocol version whose nodes show that they are alive while a large request arrives. */
export const UPLOAD_HEARTBEAT_VERSION = 17;

/** Returns the requirement of a call that uses a feature. `description` replaces the feature's name in the error. */
export function requires(
  feature: keyof typeof FIRST_PROTOCOL_VERSIONS,
  description: string = feature,
): Requirement {
  return { feature: description, protocolMin: FIRST_PROTOCOL_VERSIONS[feature] };
}

/** Creates the error for a call whose requirement the node at `url` does not meet. */
export function unmetRequirementError({ feature }: Requirement, url: string): KQueueyError {
  const text = `the node at ${url} does not support ${feature}: ${UPGRADE_ADVICE}`;
  return new KQueueyError("UNSUPPORTED", text, { details: { feature } });
}
