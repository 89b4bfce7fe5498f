/** The checks of `kqueuey doctor` that evaluate the data groups in the cluster status. */
import type { ClusterStatus } from "@kqueuey/client";
import {
  dataGroupsOf,
  describeGroup,
  groupProblems,
  isMoving,
  showsGroups,
} from "@kqueuey/contract";
import type { Finding } from "./finding.ts";

/** Reports the groups' problems and moves. It reports nothing while every node holds every queue. */
export function checkGroups(status: ClusterStatus): readonly Finding[] {
  if (!showsGroups(status)) return [];
  const where = "cluster";
  const groups = dataGroupsOf(status).filter(({ isFounding }) => !isFounding);
  const problems = groupProblems(status).map(
    ({ severity, summary, advice }): Finding => ({ severity, where, what: summary, next: advice }),
  );
  const moves = groups.filter(isMoving).map(
    (group): Finding => ({
      severity: "ok",
      where,
      what: `group ${group.id}: ${describeGroup(group)}`,
      next: "kqueuey cluster plan shows the remaining steps",
    }),
  );
  if (problems.length > 0) return [...problems, ...moves];
  const what = "every group has a leader and all its replicas";
  return [{ severity: "ok", where, what }, ...moves];
}
