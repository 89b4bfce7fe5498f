/**
 * Injects faults that affect all nodes at once. They destroy no durable data, so they are exempt from the fault budget.
 */
import type { Chance } from "../disk/disk-faults.ts";
import type { Ground } from "./context.ts";
import { fill } from "./disks.ts";
import type { FullDisks, Outage, SlowDisks } from "./fault.ts";

const NEVER: Chance = { of: 0, outOf: 1 };
const ALWAYS: Chance = { of: 1, outOf: 1 };
const UNLIMITED = Number.MAX_SAFE_INTEGER;
/** The maximum spread between the nodes' restarts after an outage, in ms. */
const APART_MS = 400;

/** Cuts the power of all nodes for the duration of the fault. */
export function outage(ground: Ground, strike: Outage): boolean {
  if (ground.isDark) return false;
  const { cluster } = ground;
  ground.log(undefined, `power outage for ${strike.lastsMs} ms`);
  ground.isDark = true;
  for (const id of cluster.ids) cluster.crash(id, "power");
  ground.mendLater(strike.lastsMs, () => {
    ground.isDark = false;
    ground.log(undefined, "power restored");
    cluster.ids.forEach((id, ordinal) => {
      const rank = (ordinal * 3 + strike.atMs) % cluster.ids.length;
      ground.later((rank * (strike.atMs % APART_MS)) / cluster.ids.length, () => {
        // A node that has another fault is restarted when that fault heals.
        if (!ground.budget.isFailed(id)) ground.restart(id);
      });
    });
  });
  return true;
}

/** Limits the free space of all disks. */
export function fullDisks(ground: Ground, strike: FullDisks): boolean {
  const { ids } = ground.cluster;
  if (ids.some((id) => ground.cluster.disk(id).faults.capacityBytes < UNLIMITED)) return false;
  for (const id of ids) fill(ground, id, strike.freeBytes);
  ground.mendLater(strike.lastsMs, () => {
    ground.log(undefined, "all disks have free space again");
    for (const id of ids) ground.cluster.disk(id).faults.capacityBytes = UNLIMITED;
  });
  return true;
}

/** Slows every fsync on all disks. */
export function slowDisks(ground: Ground, strike: SlowDisks): boolean {
  const disks = ground.cluster.ids.map((id) => ground.cluster.disk(id));
  if (disks.some(({ faults }) => faults.slowSync.of > 0)) return false;
  ground.log(undefined, `all disks are slow: ${strike.slowMs} ms more`);
  for (const { faults } of disks) {
    faults.slowSync = ALWAYS;
    faults.slowSyncMs = strike.slowMs;
  }
  ground.mendLater(strike.lastsMs, () => {
    ground.log(undefined, "all disks are fast again");
    for (const { faults } of disks) faults.slowSync = NEVER;
  });
  return true;
}
