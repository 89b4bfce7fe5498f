/**
 * Keeps the leases of workers alive across an outage, from feature level 9. The leader flags the first entry after the
 * outage, which starts a *grace*: no lease that a worker got before that entry ends within `LEASE_GRACE_MS` of it.
 *
 * Starting a grace visits no lease. Housekeeping moves each deadline when it falls due, in the step that would have
 * expired it. A deadline moves at most 15 times between two renewals, so repeated outages cannot keep the lease of a
 * dead worker alive.
 */

import { LEASE_TOTAL_MS_MAX } from "../../format/limits.ts";
import { type Core, STEP } from "../../state/core.ts";
import {
  GRACES_MASK,
  MARK_WORKER,
  marksOf,
  ONE_GRACE,
  setMarks,
} from "../../state/pages/lease-marks.ts";
import type { QueuePage } from "../../state/queue.ts";

/** A client may wait five seconds before it reconnects, and then has ten more to renew. */
const LEASE_GRACE_MS = 15_000;

/** Starts a grace at the time of the current entry. */
export function startGrace(core: Core): void {
  core.graceStartMs = core.now;
  core.chain.mix(STEP.grace);
}

/** Returns the cluster time until which the last grace protects a leased message, or 0. */
export function graceEndOf(core: Core, page: QueuePage, position: number): number {
  const marks = marksOf(page, position);
  if ((marks & MARK_WORKER) === 0 || (marks & GRACES_MASK) === GRACES_MASK) return 0;
  const grantedAt = page.visibleAt(position) - page.leaseMs(position);
  if (grantedAt >= core.graceStartMs) return 0;
  return Math.min(core.graceStartMs + LEASE_GRACE_MS, grantedAt + LEASE_TOTAL_MS_MAX);
}

/** Moves the deadline of a lease that is due to the end of its grace. Returns false if the lease must expire. */
export function extendByGrace(core: Core, page: QueuePage, position: number): boolean {
  const end = graceEndOf(core, page, position);
  if (end <= core.now) return false;
  core.deadlines.remove(page, position);
  page.setLeaseMs(position, page.leaseMs(position) + end - page.visibleAt(position));
  page.setVisibleAt(position, end);
  core.deadlines.insert(page, position);
  setMarks(page, position, marksOf(page, position) + ONE_GRACE);
  core.chain.mix(STEP.grace);
  core.chain.number(end);
  return true;
}
