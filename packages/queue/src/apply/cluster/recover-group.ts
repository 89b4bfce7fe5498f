/**
 * Applies `recoverGroup` in a data group that continues from a surviving replica, or from nothing. The lost replicas may
 * have applied entries that this state lacks, so it is treated like a restored backup. See
 * docs/internals/groups/recovery.md.
 */
import { readRecoverGroup } from "../../format/cluster/recover-command.ts";
import { type Core, STEP } from "../../state/core.ts";
import { type Call, finish, reject } from "../call.ts";
import { listParentsAtRisk } from "../fan-in/parents-at-risk.ts";
import { deleteQueue } from "../queues/queues.ts";
import { advanceCounters, endAllLeases } from "./after-restore.ts";

/** Deletes the queues that no longer exist, ends all leases, and advances every counter that others may have seen. */
export function applyRecoverGroup(core: Core, call: Call): void {
  if (core.group === 0) {
    reject(core, call, "wrong-group");
    return;
  }
  const { shipmentFloor, targets, queueIds } = readRecoverGroup(call.reader());
  const kept = new Set(queueIds);
  for (const id of [...core.queueOrder]) {
    const queue = core.queues.get(id);
    if (queue !== undefined && !kept.has(id)) deleteQueue(core, queue);
  }
  // The order of the page pool differs between replicas.
  for (const id of core.queueOrder) endAllLeases(core, core.queues.get(id)?.pages.all() ?? []);
  advanceCounters(core, core.wall);
  // A target would take a number that the lost replicas have used for a copy, and discard the shipment.
  for (const group of targets) {
    const { number = 0, items = [] } = core.transfers.outgoing.get(group) ?? {};
    core.transfers.setOutgoing(group, { number: Math.max(number, shipmentFloor), items });
  }
  // The reports that have waited for this group may release a parent before anyone asks for the list.
  core.recoveredParents = listParentsAtRisk(core);
  core.chain.mix(STEP.recover);
  core.chain.number(core.wall);
  finish(call, true);
}
