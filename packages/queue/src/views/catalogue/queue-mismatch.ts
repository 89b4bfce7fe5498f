/**
 * Compares the queues of a data group with group 0's records of them. States of the same instant always agree. The
 * replicas on one node's disk may not, if the node had received a change to a queue in only one of the two groups.
 */

import { awaitsHandover } from "../../apply/schedules/handover.ts";
import type { QueueId } from "../../format/ids.ts";
import type { Core } from "../../state/core.ts";

/** Returns the name of a queue that the reconciler could not bring into agreement, or undefined if there is none. */
export function findQueueMismatch(metadata: Core, data: Core): string | undefined {
  const { catalogue } = metadata;
  for (const { id, name, synced, topic } of data.queues.values()) {
    const { record, partition } = catalogue.holder(id) ?? {};
    const remote = record?.remote;
    const version = synced?.version ?? 0;
    if (remote === undefined || version > remote.version) return name;
    // A publish can show a topic a version before the reconciler does. The topic would reject every older one for ever.
    if ((topic?.version ?? 0) > remote.version) return name;
    if (version < (partition ?? remote).confirmed) return name;
    if (losesSchedules(metadata, data, id)) return name;
  }
  for (const { group, name, queueId, partitions } of catalogue.activeFrom("")) {
    const confirmed = catalogue.byId(queueId)?.remote?.confirmed ?? 0;
    const needed = partitions?.filter(({ stage }) => stage !== "finished");
    for (const each of needed ?? [{ group, queueId, confirmed }]) {
      if (each.group === data.group && each.confirmed > 0 && !data.queues.has(each.queueId))
        return name;
    }
  }
  return undefined;
}

/**
 * Whether a cluster that is rebuilt from these two states would lose schedules of a queue in the data group. That
 * happens if the state of group 0 is from before it adopted schedules that the data group has already dropped.
 */
function losesSchedules(metadata: Core, data: Core, queueId: QueueId): boolean {
  if (!data.rules.hasScheduleRegistry || metadata.catalogue.byId(queueId)?.state !== "active")
    return false;
  if (metadata.rules.hasScheduleRegistry && !awaitsHandover(metadata, queueId)) return false;
  const local = data.queues.get(queueId)?.jobs?.schedules;
  // An upgrade that skips level 5 awaits no group, so the data group would drop the rest as outdated.
  if (!metadata.rules.hasJobRecords && (local?.size ?? 0) > 0) return true;
  // No schedule of an awaited group can be created or deleted, so comparing the numbers is exact.
  const adopted = [...(metadata.schedules.queues.get(queueId)?.schedules.values() ?? [])];
  const moved = adopted.filter(({ key }) => local?.get(key) === undefined);
  return moved.length < (data.schedules.handedOver.get(queueId) ?? 0);
}
