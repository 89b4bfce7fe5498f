/**
 * Injects faults that affect all nodes at once. They destroy no durable data, so they are exempt from the fault budget.
 */
import type { Chance } from "../disk/disk-faults.ts";
import type { FullDisks, Outage, SlowDisks } from "../faults/fault.ts";
import type { NemesisContext } from "./context.ts";
import { fill } from "./disks.ts";

const NEVER: Chance = { of: 0, outOf: 1 };
const ALWAYS: Chance = { of: 1, outOf: 1 };
const UNLIMITED = Number.MAX_SAFE_INTEGER;
/** The maximum spread between the nodes' restarts after an outage, in ms. */
const RESTART_SPREAD_MS = 400;

/** Cuts the power of all nodes for the duration of the fault. */
export function outage(context: NemesisContext, fault: Outage): boolean {
  if (context.isPowerOff) return false;
  const { cluster } = context;
  context.log(undefined, `power outage for ${fault.durationMs} ms`);
  context.isPowerOff = true;
  for (const id of cluster.ids) cluster.crash(id, "power");
  context.healLater(fault.durationMs, () => {
    context.isPowerOff = false;
    context.log(undefined, "power restored");
    cluster.ids.forEach((id, ordinal) => {
      const rank = (ordinal * 3 + fault.atMs) % cluster.ids.length;
      context.later((rank * (fault.atMs % RESTART_SPREAD_MS)) / cluster.ids.length, () => {
        // A node that has another fault is restarted when that fault heals.
        if (!context.budget.isFailed(id)) context.restart(id);
      });
    });
  });
  return true;
}

/** Limits the free space of all disks. */
export function fullDisks(context: NemesisContext, fault: FullDisks): boolean {
  const { ids } = context.cluster;
  if (ids.some((id) => context.cluster.disk(id).faults.capacityBytes < UNLIMITED)) return false;
  for (const id of ids) fill(context, id, fault.freeBytes);
  context.healLater(fault.durationMs, () => {
    context.log(undefined, "all disks have free space again");
    for (const id of ids) context.cluster.disk(id).faults.capacityBytes = UNLIMITED;
  });
  return true;
}

/** Slows every fsync on all disks. */
export function slowDisks(context: NemesisContext, fault: SlowDisks): boolean {
  const disks = context.cluster.ids.map((id) => context.cluster.disk(id));
  if (disks.some(({ faults }) => faults.slowSync.of > 0)) return false;
  context.log(undefined, `all disks are slow: ${fault.slowMs} ms more`);
  for (const { faults } of disks) {
    faults.slowSync = ALWAYS;
    faults.slowSyncMs = fault.slowMs;
  }
  context.healLater(fault.durationMs, () => {
    context.log(undefined, "all disks are fast again");
    for (const { faults } of disks) faults.slowSync = NEVER;
  });
  return true;
}
