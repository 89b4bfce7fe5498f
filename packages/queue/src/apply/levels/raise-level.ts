/** Raises the feature level of a Raft group, and converts the state that the new rules keep in another form. */

import type { RuleName } from "../../format/level-rules.ts";
import { firstLevelWith, rulesOf } from "../../format/level-rules.ts";
import { LEVEL_MIN } from "../../format/limits.ts";
import type { Core } from "../../state/core.ts";
import { keepDeadLetters, startInheriting } from "../catalogue/managed-retention.ts";
import { convertParking } from "../limits/parking.ts";
import { passAllSlotsOn } from "../partitions/sealed.ts";

/** Raises the feature level. The level never decreases. */
export function raiseLevel(core: Core, level: number): void {
  const before = core.rules;
  if (level <= before.level) return;
  core.rules = rulesOf(level);
  if (core.rules.replicatesParking && !before.replicatesParking) convertParking(core);
  if (core.rules.tracksKeyedSends && !before.tracksKeyedSends) assumeKeyedSends(core);
  if (core.rules.retentionCanBeOff && !before.retentionCanBeOff) keepDeadLetters(core);
  if (core.rules.inheritsRetention && !before.inheritsRetention) startInheriting(core);
  if (core.rules.storesKeyDigests && !before.storesKeyDigests) core.requests.resetKeyDigests();
  if (core.rules.sealSupersedesSlotResults && !before.sealSupersedesSlotResults)
    passAllSlotsOn(core);
}

/**
 * Raises the group to the first level that has a rule. Only replay needs this: in the log of an earlier release, a data
 * group may use a feature before it has followed group 0 to that feature's level.
 */
export function raiseLevelFor(core: Core, rule: RuleName): void {
  if (core.rules.level < LEVEL_MIN) raiseLevel(core, firstLevelWith(rule));
}

/** Until now nothing has recorded whether a queue's sends had deduplication keys. */
function assumeKeyedSends(core: Core): void {
  for (const queue of core.queues.values()) {
    if (queue.fifo !== undefined || queue.nextSequence === 1) continue;
    core.touch(queue);
    queue.keyedAtMs = core.now;
  }
}
