/** Lists the files that a replica keeps outside its store, so that the scrub verifies them too. */
import type { Crc32 } from "@kqueuey/base";
import type { GroupStore } from "@kqueuey/storage";
import { scrubbedAnchor } from "../clock/clock-anchor.ts";
import type { ClusterClock } from "../clock/cluster-clock.ts";
import { scrubbedDiscards } from "../repair/discarded-messages.ts";
import type { RecoveredReplica } from "../startup/open-replica.ts";

/** Registers the clock anchor, the list of discarded messages and the deduplication files with the scrub. */
export function scrubReplicaFiles(
  store: GroupStore,
  { discarded, dedupStore }: RecoveredReplica,
  clock: ClusterClock,
  crc32: Crc32,
): void {
  store.addScrubbedFiles(() => [
    scrubbedAnchor(store.group, crc32, () => clock.anchorFailed()),
    scrubbedDiscards(discarded, store.group, crc32),
    ...dedupStore.scrubbedFiles(),
  ]);
}
