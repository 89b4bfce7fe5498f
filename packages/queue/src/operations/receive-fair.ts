/**
 * Receives from a standard queue that has message groups (a fair queue). A group is noisy if it holds a large share of
 * the in-flight messages. Messages without a group and messages of quiet groups are leased first. Groups that are noisy
 * at the start of the receive only fill the rest of the batch. Within each of the two classes, the usual order of a
 * standard queue applies: redelivered messages before new ones, then by sequence number.
 */

import type { Core } from "../core.ts";
import { noisyTenants } from "../order/fair.ts";
import type { FairState } from "../order/fair-state.ts";
import { STATE } from "../pages/page.ts";
import { NO_REFERENCE, referenceTo, slotOf } from "../pages/page-pool.ts";
import type { QueueState } from "../queue.ts";
import type { Call } from "./call.ts";
import { type Allowance, takeReady } from "./granting.ts";

/** The queue from which a fair receive chooses, and the receive's budget. */
export interface FairChoice {
  readonly queue: QueueState;
  readonly fair: FairState;
  readonly allowance: Allowance;
}

/** Grants messages to the call, serving noisy groups last. */
export function chooseFairly(core: Core, call: Call, from: FairChoice): void {
  const { queue, fair, allowance } = from;
  const noisy = noisyTenants(queue);
  fair.exclude(noisy);
  const more = takeAll(core, call, allowance, () =>
    earlier(fair, firstUngrouped(queue), fair.firstOfAll()),
  );
  if (more) takeAll(core, call, allowance, () => firstOf(fair, noisy));
  fair.exclude([]);
}

/** Grants the messages that `next` returns until there are none. Returns false if the allowance runs out first. */
function takeAll(core: Core, call: Call, allowance: Allowance, next: () => number): boolean {
  for (let reference = next(); reference !== NO_REFERENCE; reference = next()) {
    const page = core.pool.pageOf(reference);
    const slot = slotOf(reference);
    const redelivered = page.state(slot) === STATE.redelivered;
    if (!takeReady(core, call, { page, slot, redelivered, allowance })) return false;
  }
  return true;
}

function earlier(fair: FairState, a: number, b: number): number {
  if (a === NO_REFERENCE || b === NO_REFERENCE) return a === NO_REFERENCE ? b : a;
  return fair.messages.isBefore(a, b) ? a : b;
}

function firstUngrouped(queue: QueueState): number {
  const redeliveredPage = queue.pages.firstReady(true);
  const page = redeliveredPage ?? queue.pages.firstReady(false);
  if (page === undefined) return NO_REFERENCE;
  return referenceTo(page, page.nextReady(0, redeliveredPage !== undefined));
}

/** Returns the first ready message of the given message groups, skipping groups that no longer exist. */
function firstOf(fair: FairState, tenants: readonly number[]): number {
  let first = NO_REFERENCE;
  for (const tenant of tenants) {
    if (fair.tenants.has(tenant)) first = earlier(fair, first, fair.first(tenant));
  }
  return first;
}
