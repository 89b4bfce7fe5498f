/**
 * Applies the commands that move the schedules of feature level 5 to the registry in group 0. A group neither fires nor
 * changes its own schedules once it has level 6, and group 0 accepts no change for that group's queues until it has
 * all of them. A schedule therefore has one owner at a time, and continues with exactly its next tick.
 */

import type { QueueId } from "../../format/ids.ts";
import { rulesOf } from "../../format/level-rules.ts";
import { readAdoptSchedules, readDropSchedules } from "../../format/schedules/handover-commands.ts";
import type { Core } from "../../state/core.ts";
import { ScheduleRecord } from "../../state/schedules/schedule-record.ts";
import { resetTimer } from "../../state/schedules/schedule-registry.ts";
import { type Call, finish, reject } from "../call.ts";

/** Records which groups may have schedules, if group 0 is about to leave feature level 5 for `level`. */
export function beginHandover(core: Core, level: number): void {
  if (core.group !== 0 || !core.rules.queuesStoreSchedules || !rulesOf(level).hasScheduleRegistry)
    return;
  const groups = new Set([0, ...core.catalogue.remotes.counts.keys()]);
  core.schedules.awaitedGroups = [...groups].sort((one, other) => one - other);
}

/** Whether the registry may still lack some of a queue's schedules. */
export function awaitsHandover({ catalogue, schedules }: Core, queueId: QueueId): boolean {
  if (schedules.awaitedGroups.length === 0) return false;
  const { record, partition = record } = catalogue.holder(queueId) ?? {};
  return partition !== undefined && schedules.awaitedGroups.includes(partition.group);
}

/** Applies `adoptSchedules`. The outcome `done` allows the source group to drop the schedules. */
export function applyAdoptSchedules(core: Core, call: Call): void {
  if (core.group !== 0) {
    reject(core, call, "wrong-group");
    return;
  }
  const registry = core.schedules;
  const { group, schedules } = readAdoptSchedules(call.reader());
  // A late copy, or a group that was recovered from an old replica, must not bring a deleted schedule back.
  if (!registry.awaitedGroups.includes(group)) {
    finish(call, false);
    return;
  }
  if (schedules.length === 0)
    registry.awaitedGroups = registry.awaitedGroups.filter((each) => each !== group);
  for (const { queue, record: stored } of schedules) {
    if (core.catalogue.byId(queue)?.state !== "active") continue;
    const own = registry.of(queue);
    if (own.schedules.get(stored.key) !== undefined) continue;
    const progress = { ...stored.progress, version: call.index, lastPartition: queue };
    const record = new ScheduleRecord(stored.key, stored.definition, progress);
    own.schedules.add(record);
    resetTimer(own, record);
    core.chain.number(record.progress.nextTickMs);
  }
  finish(call, true);
}

/** Applies `dropSchedules`. */
export function applyDropSchedules(core: Core, call: Call): void {
  for (const { queue, name } of readDropSchedules(call.reader())) {
    const jobs = core.queues.get(queue)?.jobs;
    const record = jobs?.schedules.get(name);
    if (jobs === undefined || record === undefined) continue;
    jobs.ticks.remove(record);
    jobs.schedules.remove(record);
    const { handedOver } = core.schedules;
    if (core.group !== 0) handedOver.set(queue, (handedOver.get(queue) ?? 0) + 1);
    core.chain.number(queue);
  }
  finish(call, true);
}
