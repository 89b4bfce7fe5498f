/**
 * Guards the settings that release 0.1.0 ignores. A node can be rolled back to that release while the cluster is at
 * feature level 1, and would then serve clients as if the setting did not exist.
 */
import { KQueueyError } from "@kqueuey/contract";
import type { NodeEngine } from "@kqueuey/replica";
import { CATALOGUE } from "../queue-directory.ts";

/** The lowest level at which every version that can start obeys the replicated settings. */
const SETTINGS_LEVEL = 2;

/** Throws UNSAFE unless the feature level rules out a rollback to a version that would ignore `action`. */
export function requireSettingsLevel(engine: Pick<NodeEngine, "replica">, action: string): void {
  const machine = engine.replica(CATALOGUE)?.machine;
  // Without the cluster's secret, the replica has not applied the first entries and does not know the level yet.
  if (machine?.secret === undefined) {
    throw new KQueueyError("UNAVAILABLE", "this node is starting: try again");
  }
  if (machine.level >= SETTINGS_LEVEL) return;
  throw new KQueueyError(
    "UNSAFE",
    `${action} requires feature level ${SETTINGS_LEVEL}, because a node that runs or is rolled back to release 0.1.0 would ignore it: upgrade all nodes, then run kqueuey cluster upgrade`,
  );
}
