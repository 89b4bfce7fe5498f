/**
 * Compares the queues of a data group with group 0's records of them. States of the same instant always agree. The
 * replicas on one node's disk may not, if the node had received a change to a queue in only one of the two groups.
 */
import type { Core } from "../core.ts";

const ALL = { prefix: "", after: "", limit: Number.POSITIVE_INFINITY };

/** Returns the name of a queue that the reconciler could not bring into agreement, or undefined if there is none. */
export function findQueueMismatch({ catalogue }: Core, data: Core): string | undefined {
  for (const { id, name, synced } of data.queues.values()) {
    const remote = catalogue.byId(id)?.remote;
    const version = synced?.version ?? 0;
    if (remote === undefined || version < remote.confirmed || version > remote.version) return name;
  }
  for (const { group, name, queueId } of catalogue.list(ALL)) {
    const isConfirmed = (catalogue.byId(queueId)?.remote?.confirmed ?? 0) > 0;
    if (group === data.group && isConfirmed && !data.queues.has(queueId)) return name;
  }
  return undefined;
}
