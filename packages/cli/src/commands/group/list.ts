/** `kqueuey group list`: lists the message groups of a queue, and what holds them back. */
import type { GroupList, ListedGroup } from "@kqueuey/client";
import type { Command } from "commander";
import {
  addClusterOptions,
  type ClusterOptions,
  print,
  withClient,
} from "../../cluster/cluster-command.ts";
import type { CliContext } from "../../environment.ts";
import { describeLimit } from "../../render/jobs.ts";
import { formatShortDuration } from "../../render/progress.ts";
import { escapeControls, formatCount, renderTable } from "../../render/table.ts";

const STATES: ReadonlyMap<string, string> = new Map([
  ["hold", "on hold"],
  ["rate", "at its rate limit"],
  ["in_flight", "at its in-flight limit"],
]);

/** Registers `kqueuey group list`. */
export function addGroupList(parent: Command, context: CliContext): void {
  const command = parent
    .command("list")
    .summary("list a queue's message groups")
    .description(
      "Lists the paused, held and limited message groups of a queue, and then the largest ones, " +
        "up to 1,000 in all. A held group without messages is found only by its id.",
    )
    .argument("<queue>", "queue name")
    .argument("[group]", "show only the group with this id");
  addClusterOptions(command, [
    "kqueuey group list webhooks",
    "kqueuey group list webhooks customer-7 --json",
  ]).action(async (queue: string, groupId: string | undefined, options: ClusterOptions) => {
    const list = await withClient(context, options, (client) =>
      client.listGroups(queue, {
        ...(groupId !== undefined && { groupId }),
        signal: context.signal,
      }),
    );
    const none =
      groupId === undefined
        ? `queue ${queue} has no message groups\n`
        : `queue ${queue} has no messages of group ${escapeControls(groupId)}\n`;
    const text = list.groups.length === 0 && !list.hasMore ? none : renderGroups(queue, list);
    print(context, options, { json: { queue, ...list }, text });
  });
}

function renderGroups(queue: string, { groups, hasMore }: GroupList): string {
  const table = renderTable(
    [
      { title: "group" },
      { title: "messages", align: "right" },
      { title: "in flight", align: "right" },
      { title: "state" },
      { title: "own limit" },
    ],
    groups.map((group) => [
      group.groupId,
      formatCount(group.messages),
      formatCount(group.inFlight),
      stateOf(group),
      group.limit === undefined ? "" : describeLimit(group.limit),
    ]),
  );
  const more = `\nnot all groups are listed; \`kqueuey group list ${queue} GROUP\` shows any other\n`;
  return hasMore ? table + more : table;
}

function stateOf({ isPaused, limitedBy, remainingMs }: ListedGroup): string {
  if (isPaused) return "paused";
  if (limitedBy === undefined) return "";
  const left = remainingMs === undefined ? "" : ` for ${formatShortDuration(remainingMs)}`;
  return (STATES.get(limitedBy) ?? limitedBy) + left;
}
