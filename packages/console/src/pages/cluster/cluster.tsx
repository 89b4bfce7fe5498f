/** The cluster page: one card per member, with its state and the available actions. */
import { type NodeStatus, type StatusResponse, showsGroups } from "@kqueuey/contract";
import type { ReactNode } from "react";
import { useCluster } from "../../api/cluster.ts";
import { usePolling } from "../../api/live.ts";
import { listMembers, type MembersResponse, type Member as MemberView } from "../../api/members.ts";
import { type FindingsByNode, useNodeFindings } from "../../api/node-findings.ts";
import { Loading, Notices } from "../../components/notice.tsx";
import { clusterFindings } from "../../health/findings.ts";
import { Page } from "../page.tsx";
import { leaderOf, statusColourOf } from "./cluster-diagram.tsx";
import { ClusterFacts } from "./cluster-facts.tsx";
import { MemberActions } from "./member-actions.tsx";
import { NodeFacts } from "./node-facts.tsx";
import { Placement } from "./placement.tsx";
import { checkStopSafety } from "./stop-safety.ts";

/** The polling interval of the member list, which rarely changes. */
const MEMBERS_MS = 4_000;

/** The cluster page. */
export function Cluster(): ReactNode {
  const { value: status, problem, refresh, isStale } = useCluster();
  const members = usePolling(listMembers, MEMBERS_MS);
  const findings = useNodeFindings(isStale ? undefined : status);
  if (status === undefined) {
    return (
      <Page title="Cluster">
        <Loading text="Loading cluster status …" problem={problem} />
      </Page>
    );
  }
  const known = !isStale && members.value?.kind === "members" ? members.value.members : [];
  const refreshAll = (): void => {
    members.refresh();
    refresh();
  };
  return (
    <Page title="Cluster">
      <Notices findings={clusterFindings(status, findings)} />
      <ClusterFacts status={status} members={members.value} isStale={isStale} />
      {showsGroups(status) && <Placement status={status} />}
      <section className="members" aria-label="Members">
        {status.nodes.map((node) => (
          <Member key={node.id} node={node} status={status} findings={findings}>
            <StopVerdict node={node} status={isStale ? undefined : status} />
            <Actions id={node.id} members={known} onChange={refreshAll} />
          </Member>
        ))}
      </section>
      <ManagementHint response={members.value} />
    </Page>
  );
}

interface ActionsProps {
  readonly id: number;
  readonly members: readonly MemberView[];
  readonly onChange: () => void;
}

function Actions({ id, members, onChange }: ActionsProps): ReactNode {
  const member = members.find((one) => one.id === id);
  if (member === undefined) return null;
  return <MemberActions member={member} members={members} onChange={onChange} />;
}

/** Explains where members are managed. */
function ManagementHint({
  response,
}: {
  readonly response: MembersResponse | undefined;
}): ReactNode {
  if (response === undefined) return null;
  switch (response.kind) {
    case "members":
      return (
        <p className="quiet">
          <code>kqueuey cluster invite</code> adds a node, and <code>kqueuey cluster replace</code>{" "}
          replaces one.
        </p>
      );
    case "unavailable":
      return null;
    case "rejected":
      return <p className="quiet">Nodes cannot be drained or removed here: {response.message}</p>;
  }
}

interface MemberProps {
  readonly node: NodeStatus;
  readonly status: StatusResponse;
  readonly findings: FindingsByNode;
  readonly children: ReactNode;
}

function Member({ node, status, findings, children }: MemberProps): ReactNode {
  const leader = leaderOf(status);
  return (
    <article className="panel member" aria-labelledby={`node-${node.id}`}>
      <h2 id={`node-${node.id}`}>
        <span className={`dot dot--${statusColourOf(node, findings)}`} aria-hidden="true" />
        Node {node.id}
        {node === leader && <span className="tag tag--strong">leader</span>}
        {node.drained && <span className="tag tag--warn">drained</span>}
      </h2>
      <NodeFacts node={node} leading={leader} findings={findings.get(node.id)} />
      {children}
    </article>
  );
}

interface StopVerdictProps {
  readonly node: NodeStatus;
  /** Undefined while there is no current status. */
  readonly status: StatusResponse | undefined;
}

function StopVerdict({ node, status }: StopVerdictProps): ReactNode {
  if (status === undefined) {
    return (
      <p className="member__stop member__stop--no">
        <strong>No current status.</strong> Check on another node before you stop this one.
      </p>
    );
  }
  if (!node.healthy)
    return <p className="member__stop">Restart it: it catches up automatically.</p>;
  const { isSafe, reason } = checkStopSafety(node, status);
  return (
    <p className={`member__stop ${isSafe ? "" : "member__stop--no"}`}>
      <strong>{isSafe ? "Safe to stop." : "Not safe to stop."}</strong> {reason}
    </p>
  );
}
