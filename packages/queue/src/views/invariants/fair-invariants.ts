/**
 * Checks the invariants of a standard queue's message groups: their counts, their heaps and the set of noisy groups.
 */

import { isInReadyHeap, noisyTenants, priorityOf } from "../../apply/order/fair.ts";
import { FAIR_IN_FLIGHT_MIN, FAIR_PERCENT } from "../../format/limits.ts";
import { PRIORITIES, type Priority } from "../../format/messages/message-options.ts";
import type { FairState } from "../../state/order/fair-state.ts";
import { STATE } from "../../state/pages/page-layout.ts";
import { NO_REFERENCE, referenceTo } from "../../state/pages/page-pool.ts";
import type { QueueState } from "../../state/queue.ts";

interface Tenant {
  messages: number;
  ready: number;
  inFlight: number;
  /** The tenant's first ready message of each priority. */
  readonly first: Map<Priority, number>;
}

/** Returns a description of the first violated invariant, or undefined if all hold. */
export function checkFair(queue: QueueState, fair: FairState): string | undefined {
  const counted = countTenants(queue, fair);
  if (typeof counted === "string") return counted;
  const { tenants } = fair;
  const groups = new Map([...counted].filter(([tenant]) => tenant > 0));
  if (tenants.count !== groups.size) return "a message group has no messages";
  for (const [tenant, { messages, ready, inFlight }] of groups) {
    const name = `group ${tenant}`;
    if (tenants.messageCount(tenant) !== messages)
      return `${name} has ${tenants.messageCount(tenant)} messages, counted ${messages}`;
    if (fair.ready(tenant) !== ready)
      return `${name} has ${fair.ready(tenant)} ready messages, counted ${ready}`;
    if (fair.inFlight(tenant) !== inFlight) return `${name} has the wrong in-flight count`;
  }
  const parked = [...fair.parked].map((tenant) => groups.get(tenant)?.ready ?? 0);
  if (parked.includes(0)) return "a group without ready messages is parked";
  if (parked.reduce((sum, ready) => sum + ready, 0) !== fair.parkedReady)
    return "the count of the parked groups' messages is wrong";
  return checkFirst(fair, counted) ?? checkNoisy(queue, groups);
}

function countTenants(queue: QueueState, fair: FairState): Map<number, Tenant> | string {
  const counted = new Map<number, Tenant>();
  for (const page of queue.pages.all()) {
    let grouped = 0;
    for (let slot = 0; slot < page.used; slot++) {
      const state = page.state(slot);
      const group = page.group(slot);
      if (state === STATE.dead || !isInReadyHeap(page, slot)) continue;
      if (group > 0 && !fair.tenants.has(group)) return "a message belongs to a missing group";
      const tenant = counted.get(group) ?? {
        messages: 0,
        ready: 0,
        inFlight: 0,
        first: new Map<Priority, number>(),
      };
      counted.set(group, tenant);
      tenant.messages += 1;
      if (state === STATE.leased) tenant.inFlight += 1;
      if (state !== STATE.fresh && state !== STATE.redelivered) continue;
      tenant.ready += 1;
      grouped += 1;
      const priority = priorityOf(page, slot);
      const first = tenant.first.get(priority) ?? NO_REFERENCE;
      tenant.first.set(priority, earlier(fair, first, referenceTo(page, slot)));
    }
    if (page.groupedReady !== grouped)
      return "a page has the wrong count of grouped ready messages";
  }
  return counted;
}

function checkFirst(fair: FairState, counted: ReadonlyMap<number, Tenant>): string | undefined {
  for (const priority of PRIORITIES) {
    const level = fair.level(priority);
    let firstOfAll = NO_REFERENCE;
    for (const [tenant, of] of counted) {
      if (tenant === 0 && priority === "normal") continue;
      const first = of.first.get(priority) ?? NO_REFERENCE;
      if ((level?.first(tenant) ?? NO_REFERENCE) !== first)
        return `group ${tenant} has the wrong first ready message`;
      if (!fair.parked.has(tenant)) firstOfAll = earlier(fair, firstOfAll, first);
    }
    if ((level?.firstOfAll() ?? NO_REFERENCE) !== firstOfAll)
      return "the first ready message across all groups is wrong";
  }
  return undefined;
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
