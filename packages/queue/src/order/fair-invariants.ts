/**
 * Checks the invariants of a standard queue's message groups: their counts, their heaps and the set of noisy groups.
 */

import { FAIR_IN_FLIGHT_MIN, FAIR_PERCENT } from "../limits.ts";
import { STATE } from "../pages/page.ts";
import { NO_REFERENCE, referenceTo } from "../pages/page-pool.ts";
import type { QueueState } from "../queue.ts";
import { noisyTenants } from "./fair.ts";
import type { FairState } from "./fair-state.ts";

interface Tenant {
  messages: number;
  ready: number;
  inFlight: number;
  /** The tenant's first ready message. */
  first: number;
}

/** Returns a description of the first violated invariant, or undefined if all hold. */
export function checkFair(queue: QueueState, fair: FairState): string | undefined {
  const counted = countTenants(queue, fair);
  if (typeof counted === "string") return counted;
  const { tenants } = fair;
  if (tenants.count !== counted.size) return "a message group has no messages";
  for (const [tenant, { messages, ready, inFlight, first }] of counted) {
    const name = `group ${tenant}`;
    if (tenants.messageCount(tenant) !== messages)
      return `${name} has ${tenants.messageCount(tenant)} messages, counted ${messages}`;
    if (fair.ready(tenant) !== ready)
      return `${name} has ${fair.ready(tenant)} ready messages, counted ${ready}`;
    if (fair.inFlight(tenant) !== inFlight) return `${name} has the wrong in-flight count`;
    if (fair.first(tenant) !== first) return `${name} has the wrong first ready message`;
  }
  return checkFirst(fair, counted) ?? checkNoisy(queue, counted);
}

function countTenants(queue: QueueState, fair: FairState): Map<number, Tenant> | string {
  const counted = new Map<number, Tenant>();
  for (const page of queue.pages.all()) {
    let grouped = 0;
    for (let slot = 0; slot < page.used; slot++) {
      const state = page.state(slot);
      const group = page.group(slot);
      if (state === STATE.dead || group === 0) continue;
      if (!fair.tenants.has(group)) return "a message belongs to a missing group";
      const tenant = counted.get(group) ?? {
        messages: 0,
        ready: 0,
        inFlight: 0,
        first: NO_REFERENCE,
      };
      counted.set(group, tenant);
      tenant.messages += 1;
      if (state === STATE.leased) tenant.inFlight += 1;
      if (state !== STATE.fresh && state !== STATE.redelivered) continue;
      tenant.ready += 1;
      grouped += 1;
      tenant.first = earlier(fair, tenant.first, referenceTo(page, slot));
    }
    if (page.groupedReady !== grouped)
      return "a page has the wrong count of grouped ready messages";
  }
  return counted;
}

function checkFirst(fair: FairState, counted: ReadonlyMap<number, Tenant>): string | undefined {
  let first = NO_REFERENCE;
  for (const tenant of counted.values()) first = earlier(fair, first, tenant.first);
  return fair.firstOfAll() === first
    ? undefined
    : "the first ready message across all groups is wrong";
}

function checkNoisy(queue: QueueState, counted: ReadonlyMap<number, Tenant>): string | undefined {
  const { inFlightMin, inFlightPercent } = queue.attributes.fairness ?? {
    inFlightMin: FAIR_IN_FLIGHT_MIN,
    inFlightPercent: FAIR_PERCENT,
  };
  const noisy = [...counted.entries()].filter(([, { inFlight }]) => {
    return inFlight >= inFlightMin && inFlight * 100 > inFlightPercent * queue.inFlight;
  });
  const found = noisyTenants(queue).sort((a, b) => a - b);
  const numbers = noisy.map(([tenant]) => tenant).sort((a, b) => a - b);
  const same = found.length === numbers.length && found.every((each, i) => each === numbers[i]);
  return same
    ? undefined
    : `the noisy groups are ${numbers.join()}, but the heap reports ${found.join()}`;
}

function earlier(fair: FairState, a: number, b: number): number {
  if (a === NO_REFERENCE || b === NO_REFERENCE) return a === NO_REFERENCE ? b : a;
  return fair.messages.isBefore(a, b) ? a : b;
}
