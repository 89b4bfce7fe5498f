/** Decides which data groups may get a new queue. */
import type { GroupId } from "@kqueuey/base";
import type { QueueMachine } from "@kqueuey/queue";
import { type Layout, METADATA_GROUP } from "../layout/layout.ts";

/**
 * Returns the candidates for a `reserveQueue`: the active groups with a known leader or, if no leader is known, all
 * active groups that are not stopped. The list is empty in a cluster without data groups.
 */
export function candidateGroups(node: {
  readonly layout: Layout | undefined;
  readonly groups: {
    leaderOf(group: GroupId): object | undefined;
    isStopped(group: GroupId, layout: Layout | undefined): boolean;
  };
}): readonly GroupId[] {
  const placements = node.layout?.groups ?? [];
  const active = placements.filter(({ state }) => state === "active").map(({ id }) => id);
  const led = active.filter((group) => node.groups.leaderOf(group) !== undefined);
  return led.length > 0
    ? led
    : active.filter((group) => !node.groups.isStopped(group, node.layout));
}

/** What a node knows about the founding of its cluster's first data groups. */
interface FoundingState {
  readonly layout: Layout | undefined;
  readonly hasPlacement: boolean;
  readonly isMigrated: boolean;
  readonly areAllConnected: boolean;
  replica(
    group: GroupId,
  ): { readonly machine: QueueMachine; readonly isNewCluster: boolean } | undefined;
}

/**
 * Returns true if the cluster is about to get its first data groups, so that a queue that is created now would be
 * placed badly.
 */
export function areGroupsPending(node: FoundingState): boolean {
  const replica = node.replica(METADATA_GROUP);
  if (!node.hasPlacement) return false;
  if (replica === undefined || !node.isMigrated) return true;
  if (replica.machine.remoteQueues.counts.size > 0) return false;
  const placements = node.layout?.groups ?? [];
  return placements.length === 0 || placements.some(({ state }) => state === "founding");
}

/**
 * Returns true if no data group is active, although all nodes are connected and the founding has begun or is about to.
 * It is false if the planner may be unable to found a group, for example because a node is down or has a full disk.
 */
export function isFirstGroupImminent(node: FoundingState): boolean {
  const placements = node.layout?.groups ?? [];
  if (placements.some(({ state }) => state === "active") || !node.areAllConnected) return false;
  return placements.length > 0 || node.replica(METADATA_GROUP)?.isNewCluster === true;
}
