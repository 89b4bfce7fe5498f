/** Decides which Raft group gets a command, and which data groups may get a new queue. */
import type { GroupId } from "@kqueuey/base";
import type { CommandKind } from "@kqueuey/queue";
import { type Layout, METADATA_GROUP } from "../placement/layout.ts";
import type { GroupTable } from "../routing/group-table.ts";

/** The commands that change a queue itself, as opposed to its messages. */
export const ADMINISTRATIVE: ReadonlySet<CommandKind> = new Set([
  "reserveQueue",
  "createQueue",
  "confirmQueue",
  "setQueue",
  "purgeQueue",
  "markDeleting",
  "deleteQueue",
  "forgetQueue",
]);

/** Returns the group to which a client's command goes, given the group that holds the queue's messages. */
export function groupOfCommand(kind: CommandKind, queueGroup: GroupId): GroupId {
  return ADMINISTRATIVE.has(kind) ? METADATA_GROUP : queueGroup;
}

/**
 * Returns the candidates for a `reserveQueue`: the active groups with a known leader or, if no leader is known, all
 * active groups. The list is empty in a cluster without data groups.
 */
export function candidateGroups(node: {
  readonly layout: Layout | undefined;
  readonly groups: Pick<GroupTable, "leaderOf">;
}): readonly GroupId[] {
  const placements = node.layout?.groups ?? [];
  const active = placements.filter(({ state }) => state === "active").map(({ id }) => id);
  const led = active.filter((group) => node.groups.leaderOf(group) !== undefined);
  return led.length > 0 ? led : active;
}
