/**
 * Decides how long a busy tenant waits for its next turn, from feature level 11. A *wait* is a number of deliveries,
 * and is added to the tenant's turn. It only orders the tenants: a receive serves a waiting tenant if all the others
 * wait longer.
 *
 * The wait grows with a tenant's leases, so that slow jobs cannot occupy every handler. It is finite, so that the
 * leases of failed jobs or a crashed worker cannot starve their tenant.
 *
 * Beside ungrouped messages, that wait would still let a much slower tenant occupy nine handlers out of ten. A worker
 * therefore causes a *long* wait while such a message is ready. Other consumers do not, because they leave failed jobs
 * in flight, where those look like slow ones. Among tenants alone, long waits would also delay the fast ones.
 *
 * Invariants: a tenant's turn is at most `waitFor` its leases ahead of the queue's next fencing token, and the turn of
 * the ungrouped messages is at most `UNGROUPED_WAIT_MAX` ahead. No ending of a lease changes that turn, so the leases
 * of ungrouped messages cost nothing here, and it does not matter whether `queue.fair` exists.
 */

import {
  BUSY_PERCENT,
  LONG_WAIT_LEASES_MIN,
  LONG_WAIT_PER_LEASE,
  UNGROUPED_WAIT_MAX,
  WAIT_MAX,
  WAIT_PER_LEASE,
} from "../../format/limits.ts";
import type { Core } from "../../state/core.ts";
import type { FairState } from "../../state/order/fair-state.ts";
import { MARK_WORKER, marksOf } from "../../state/pages/lease-marks.ts";
import type { QueuePage, QueueState } from "../../state/queue.ts";

/** The waits by tenant, where 0 stands for the ungrouped messages. An absent tenant does not wait. */
export type Waits = ReadonlyMap<number, number>;

const NO_WAITS: Waits = new Map();

/**
 * Returns the waits that a receive adds to the turns of those whom it serves. They are fixed when it begins, because
 * its own leases do not show that a tenant is slow.
 */
export function waitsOf(core: Core, queue: QueueState, fair: FairState, isWorker = false): Waits {
  if (!core.rules.turnsCountLeases || fair.groupedInFlight === 0) return NO_WAITS;
  const waits = new Map<number, number>();
  const isLong = isWorker && hasUngrouped(queue, fair);
  // Ungrouped messages have many unrelated senders, so a few failing ones must not hold back the rest. They wait only
  // so that they do not crowd out tenants with a few leases, and no longer than any tenant that has a ready message.
  let ungrouped = Math.min(UNGROUPED_WAIT_MAX, waitFor(queue.inFlight - fair.groupedInFlight));
  for (const tenant of fair.busiest((leases) => isBusy(queue, leases))) {
    if (fair.ready(tenant) === 0) continue;
    const wait = waitFor(fair.inFlight(tenant), isLong);
    waits.set(tenant, wait);
    ungrouped = Math.min(ungrouped, wait);
  }
  return waits.size === fair.readyTenants ? waits.set(0, ungrouped) : waits;
}

/** Returns the wait of a tenant that gets a message while it has none ready. */
export function waitOnArrival(
  core: Core,
  queue: QueueState,
  fair: FairState,
  tenant: number,
): number {
  const leases = fair.inFlight(tenant);
  return core.rules.turnsCountLeases && isBusy(queue, leases) ? waitFor(leases) : 0;
}

/**
 * Shortens the wait of a tenant whose lease is ending or being renewed, and no longer counts as in flight. Below
 * feature level 11 this changes nothing, because no turn is in the future.
 */
export function shortenWait(fair: FairState, page: QueuePage, position: number): void {
  const { nextToken } = page.queue;
  const tenant = page.group(position);
  const left = fair.tenants.ticket(tenant) - nextToken;
  if (left <= 0) return;
  // The age of a lease is counted in deliveries. A young one shows that the tenant has jobs which are not slow.
  const age = nextToken - 1 - page.token(position);
  const isLong = (marksOf(page, position) & MARK_WORKER) !== 0 && hasUngrouped(page.queue, fair);
  const wait = Math.min(age, waitFor(fair.inFlight(tenant), isLong));
  if (wait < left) fair.setTurn(tenant, nextToken + wait);
}

/** Returns the wait of a busy tenant that has this many leases. */
export function waitFor(leases: number, isLong = false): number {
  const perLease = isLong && leases >= LONG_WAIT_LEASES_MIN ? LONG_WAIT_PER_LEASE : WAIT_PER_LEASE;
  return Math.min(WAIT_MAX, perLease * leases);
}

/** Whether a message without a group is ready. */
function hasUngrouped(queue: QueueState, fair: FairState): boolean {
  return queue.available > fair.groupedReady;
}

/** Fewer than ten tenants are busy. Without this condition, a dead worker's leases would make all its tenants wait. */
function isBusy(queue: QueueState, leases: number): boolean {
  return leases * 100 > BUSY_PERCENT * queue.inFlight;
}
