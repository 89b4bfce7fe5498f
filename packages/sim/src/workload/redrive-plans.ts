/**
 * Draws the plans of redrives from a leader's counts, as the broker does. The counts may be outdated by the time that
 * the command arrives, so a plan can meet later messages and deleted destinations.
 */
import type { Prng } from "@kqueuey/base";
import { firstLevelWith, queueId, type RedrivePlan } from "@kqueuey/queue";
import type { KnownQueue } from "./commands.ts";
import type { WorkloadContext } from "./context.ts";

/** The destination of the letters of one source, or the reason why they stay. */
export type Route = RedrivePlan["routes"][number]["to"];

/**
 * Returns a plan for a queue or partition, or undefined if its redrive is to have none. With a `destination`, the plan
 * sends all its letters there. It draws no random number in a workload without redrives.
 */
export function drawRedrivePlan(
  context: WorkloadContext,
  random: Prng,
  store: KnownQueue,
  destination?: KnownQueue,
): RedrivePlan | undefined {
  const { cluster, plan } = context;
  if (plan.hasRedrives !== true || random.chance(1, 5)) return undefined;
  const counted = countLetters(context, store);
  if (counted === undefined) return undefined;
  const drawRoute = (source: number): Route => {
    if (random.chance(1, 8)) return "not-allowed";
    if (destination !== undefined) return destination.id;
    const exists = cluster.leadingReplica()?.machine.catalogueEntry(queueId(source)) !== undefined;
    // The broker gives a route to a source that is deleted only after the broker has looked it up.
    return exists || random.chance(1, 2) ? queueId(source) : "source-deleted";
  };
  const routes = counted.counts
    .filter(({ source }) => source.kind === "queue" && random.chance(5, 6))
    .map(({ source }) => ({ source, to: drawRoute(source.id) }));
  // The redrive of a whole managed queue also returns the messages that have no source.
  const ofOthers = random.chance(1, 3) ? routes[0]?.to : "not-dead-letter";
  // Most plans end at the count. The others are as old as a confirmation that has waited.
  const before = counted.nextSequence - random.pick([0, 0, 0, 1, 5]);
  return { before: Math.max(0, before), routes, rest: random.chance(1, 4) ? undefined : ofOthers };
}

/** Returns the plan that covers all letters and gives each source its route, or undefined if there can be no plan. */
export function completeRedrivePlan(
  context: WorkloadContext,
  store: KnownQueue,
  routeOf: (source: number) => Route,
): RedrivePlan | undefined {
  const counted = countLetters(context, store);
  if (counted === undefined) return undefined;
  const routes = counted.counts
    .filter(({ source }) => source.kind === "queue")
    .map(({ source }) => ({ source, to: routeOf(source.id) }));
  return { before: counted.nextSequence, routes, rest: "not-dead-letter" };
}

/** Returns the leader's counts by source, or undefined if there is no leader or its feature level has no plans. */
function countLetters({ cluster }: WorkloadContext, store: KnownQueue) {
  const machine = cluster.leadingReplica(store.group)?.machine;
  if (machine === undefined || machine.level < firstLevelWith("redrivesSkip")) return undefined;
  return machine.sources(store.id);
}
