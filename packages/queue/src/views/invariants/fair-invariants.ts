/**
 * Checks the invariants of a standard queue's message groups: their counts, heaps and turns, and which are noisy.
 */

import {
  defaultInFlightMin,
  isInReadyHeap,
  noisyTenants,
  priorityOf,
  turnOf,
} from "../../apply/order/fair.ts";
import { waitFor } from "../../apply/order/turn-waits.ts";
import { FAIR_PERCENT, UNGROUPED_WAIT_MAX } from "../../format/limits.ts";
import { PRIORITIES } from "../../format/messages/message-options.ts";
import type { Core } from "../../state/core.ts";
import type { FairState } from "../../state/order/fair-state.ts";
import { STATE } from "../../state/pages/page-layout.ts";
import { NO_REFERENCE, referenceTo } from "../../state/pages/page-pool.ts";
import type { QueueState } from "../../state/queue.ts";
import { GroupTally } from "./group-tally.ts";

/** Returns a description of the first violated invariant, or undefined if all hold. */
export function checkFair(core: Core, queue: QueueState, fair: FairState): string | undefined {
  const counted = countTenants(queue, fair);
  if (typeof counted === "string") return counted;
  const grouped = counted.groups.length - Number(counted.count(0, "messages") > 0);
  if (fair.tenants.count !== grouped) return "a message group has no messages";
  for (const tenant of fair.tenants.all()) {
    const found = checkCounts(fair, counted, tenant);
    if (found !== undefined) return found;
  }
  let parkedReady = 0;
  for (const tenant of fair.parked) {
    const ready = tenant > 0 ? counted.count(tenant, "ready") : 0;
    if (ready === 0) return "a group without ready messages is parked";
    parkedReady += ready;
  }
  if (parkedReady !== fair.parkedReady) return "the count of the parked groups' messages is wrong";
  return (
    checkFirst(fair, counted) ??
    checkTurns(core, queue, fair) ??
    checkNoisy(core, queue, fair) ??
    checkLeases(fair)
  );
}

function checkCounts(fair: FairState, counted: GroupTally, tenant: number): string | undefined {
  const messages = counted.count(tenant, "messages");
  const ready = counted.count(tenant, "ready");
  if (fair.tenants.messageCount(tenant) !== messages)
    return `group ${tenant} has ${fair.tenants.messageCount(tenant)} messages, counted ${messages}`;
  if (fair.ready(tenant) !== ready)
    return `group ${tenant} has ${fair.ready(tenant)} ready messages, counted ${ready}`;
  return fair.inFlight(tenant) === counted.count(tenant, "inFlight")
    ? undefined
    : `group ${tenant} has the wrong in-flight count`;
}

function countTenants(queue: QueueState, fair: FairState): GroupTally | string {
  const counted = new GroupTally();
  for (const page of queue.pages.all()) {
    let grouped = 0;
    let redelivered = 0;
    for (let position = 0; position < page.used; position++) {
      const state = page.state(position);
      const group = page.group(position);
      if (state === STATE.dead || !isInReadyHeap(page, position)) continue;
      if (group > 0 && !fair.tenants.has(group)) return "a message belongs to a missing group";
      counted.increment(group, "messages");
      if (state === STATE.leased) counted.increment(group, "inFlight");
      if (state !== STATE.fresh && state !== STATE.redelivered) continue;
      counted.increment(group, "ready");
      grouped += 1;
      if (state === STATE.redelivered) redelivered += 1;
      const priority = priorityOf(page, position);
      const first = counted.first(group, priority);
      counted.setFirst(group, priority, earlier(fair, first, referenceTo(page, position)));
    }
    if (page.groupedReady !== grouped || page.groupedRedelivered !== redelivered)
      return "a page has the wrong count of grouped ready messages";
  }
  return counted;
}

function checkFirst(fair: FairState, counted: GroupTally): string | undefined {
  for (const priority of PRIORITIES) {
    const level = fair.level(priority);
    let firstOfAll = NO_REFERENCE;
    for (const tenant of counted.groups) {
      if (tenant === 0 && priority === "normal") continue;
      const first = counted.first(tenant, priority);
      if ((level?.first(tenant) ?? NO_REFERENCE) !== first)
        return `group ${tenant} has the wrong first ready message`;
      if (!fair.parked.has(tenant)) firstOfAll = earlier(fair, firstOfAll, first);
    }
    if ((level?.firstOfAll() ?? NO_REFERENCE) !== firstOfAll)
      return "the first ready message across all groups is wrong";
  }
  return undefined;
}

/** Checks that each heap of turns is ordered, and holds exactly the groups from which a receive may take. */
function checkTurns(core: Core, queue: QueueState, fair: FairState): string | undefined {
  const tenants = [...fair.tenants.all()];
  const turnMax = core.rules.rotatesGroups ? queue.nextToken : 0;
  const waitMax = (tenant: number): number => {
    if (!core.rules.turnsCountLeases) return 0;
    return tenant === 0 ? UNGROUPED_WAIT_MAX : waitFor(fair.inFlight(tenant), true);
  };
  if ([0, ...tenants].some((tenant) => turnOf(queue, fair, tenant) > turnMax + waitMax(tenant)))
    return "a group has a turn that has not been assigned";
  for (const priority of PRIORITIES) {
    const level = fair.level(priority);
    if (level === undefined) continue;
    const waiting = new Set(
      tenants.filter((tenant) => level.first(tenant) !== NO_REFERENCE && !fair.parked.has(tenant)),
    );
    const { top, nodes } = level.byTurn;
    const open = top === NO_REFERENCE ? [] : [top];
    for (let tenant = open.pop(); tenant !== undefined; tenant = open.pop()) {
      if (!waiting.delete(tenant)) return `group ${tenant} must not be in the heap of turns`;
      for (const child of [nodes.left(tenant), nodes.right(tenant)]) {
        if (child === NO_REFERENCE) continue;
        if (waiting.has(child) && nodes.isBefore(child, tenant))
          return "the heap of turns is out of order";
        open.push(child);
      }
    }
    if (waiting.size > 0) return "a group with ready messages is missing from the heap of turns";
  }
  return undefined;
}

function checkNoisy(core: Core, queue: QueueState, fair: FairState): string | undefined {
  const { inFlightMin, inFlightPercent } = queue.attributes.fairness ?? {
    inFlightMin: defaultInFlightMin(core),
    inFlightPercent: FAIR_PERCENT,
  };
  const noisy: number[] = [];
  for (const tenant of fair.tenants.all()) {
    const inFlight = fair.inFlight(tenant);
    if (inFlight >= inFlightMin && inFlight * 100 > inFlightPercent * queue.inFlight)
      noisy.push(tenant);
  }
  const found = noisyTenants(core, queue).sort((a, b) => a - b);
  const numbers = noisy.sort((a, b) => a - b);
  const same = found.length === numbers.length && found.every((each, i) => each === numbers[i]);
  return same
    ? undefined
    : `the noisy groups are ${numbers.join()}, but the heap reports ${found.join()}`;
}

function checkLeases(fair: FairState): string | undefined {
  let leases = 0;
  for (const tenant of fair.tenants.all()) leases += fair.inFlight(tenant);
  return leases === fair.groupedInFlight ? undefined : "the count of the groups' leases is wrong";
}

function earlier(fair: FairState, a: number, b: number): number {
  if (a === NO_REFERENCE || b === NO_REFERENCE) return a === NO_REFERENCE ? b : a;
  return fair.messages.isBefore(a, b) ? a : b;
}
