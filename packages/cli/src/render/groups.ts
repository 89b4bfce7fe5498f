/** Renders the placement of the Raft groups for `cluster status`, `top` and `queue show`. */
import type { ClusterStatus } from "@kqueuey/client";
import { dataGroupsOf, describeGroup, type GroupSummary } from "@kqueuey/contract";
import { renderTable } from "./table.ts";

/** Renders one row per data group. */
export function renderGroups(status: ClusterStatus): string {
  return renderTable(
    [
      { title: "group", align: "right" },
      { title: "leader", align: "right" },
      { title: "replicas" },
      { title: "state" },
    ],
    dataGroupsOf(status).map((group) => [
      String(group.id),
      String(group.leader ?? "none"),
      group.replicas.join(" "),
      describeGroup(group),
    ]),
  );
}

/** Converts a group to its `--json` form, in which a missing leader is null. */
export function groupToJson(group: GroupSummary): Record<string, unknown> {
  return { ...group, leader: group.leader ?? null };
}
