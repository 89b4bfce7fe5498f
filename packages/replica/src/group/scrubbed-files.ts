/** Lists the files that a replica keeps outside its store, so that the scrub verifies them too. */
import type { Crc32 } from "@kqueuey/base";
import type { GroupStore } from "@kqueuey/storage";
import type { AnchorWriter } from "../clock/anchor-writer.ts";
import { scrubbedAnchor } from "../clock/clock-anchor.ts";
import { scrubbedDiscards } from "../repair/discarded-messages.ts";
import type { RecoveredReplica } from "../startup/open-replica.ts";

/** Registers the clock anchor, the list of discarded messages and the deduplication files with the scrub. */
export function scrubReplicaFiles(
  store: GroupStore,
  { discarded, dedupStore }: RecoveredReplica,
  anchorWriter: AnchorWriter,
  crc32: Crc32,
): void {
  store.addScrubbedFiles(() => [
    scrubbedAnchor(store.group, crc32, anchorWriter),
    scrubbedDiscards(discarded, store.group, crc32),
    ...dedupStore.scrubbedFiles(),
  ]);
}
