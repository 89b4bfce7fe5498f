/** The summary panel of the cluster page. */
import type { Backup, StatusResponse } from "@kqueuey/contract";
import type { ReactNode } from "react";
import type { MembersResponse, NextLevel } from "../../api/members.ts";
import { Fact } from "../../components/fact.tsx";
import { count, duration, timestamp } from "../../text/format.ts";

interface ClusterFactsProps {
  readonly status: StatusResponse;
  readonly isStale: boolean;
  /** Only the leader provides the member list. */
  readonly members: MembersResponse | undefined;
}

/** Shows the cluster's id, leader, fault tolerance, feature level and last backup. */
export function ClusterFacts({ status, isStale, members }: ClusterFactsProps): ReactNode {
  const { clusterId, failuresTolerated, lastBackup, leader, level, term } = status;
  const next = members?.kind === "members" ? members.level : undefined;
  return (
    <section className="panel" aria-label="Cluster">
      <dl className="facts facts--row">
        <Fact name="Cluster">{clusterId}</Fact>
        <Fact name="Leader">
          {leader === undefined ? "no leader" : `node ${leader}, in term ${count(Number(term))}`}
        </Fact>
        <Fact name="Node failures tolerated now">{isStale ? "unknown" : failuresTolerated}</Fact>
        <Fact name="Feature level">
          <Level level={level} next={next} />
        </Fact>
        <Fact name="Last backup">
          <LastBackup backup={lastBackup} />
        </Fact>
      </dl>
    </section>
  );
}

interface LevelProps {
  readonly level: number;
  readonly next: NextLevel | undefined;
}

function Level({ level, next }: LevelProps): ReactNode {
  if (next?.next !== undefined) {
    return (
      <>
        {level}; <code>kqueuey cluster upgrade</code> raises it to {next.next}
      </>
    );
  }
  const missing = next?.missing ?? [];
  if (missing.length === 0) return level;
  return `${level}: node ${missing.join(", ")} runs an older version or is unreachable`;
}

function LastBackup({ backup }: { readonly backup: Backup | undefined }): ReactNode {
  if (backup === undefined) {
    return (
      <>
        none recorded: <code>kqueuey backup</code> creates one
      </>
    );
  }
  const madeAtMs = Number(backup.madeAtMs);
  return (
    <span title={timestamp(madeAtMs)}>
      {duration(Date.now() - madeAtMs)} ago, in <code>{backup.place}</code>
    </span>
  );
}
