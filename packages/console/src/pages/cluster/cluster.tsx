/** The cluster page: one card per member, with its state and the available actions. */
import type { NodeStatus, StatusResponse } from "@kqueuey/contract";
import type { ReactNode } from "react";
import { useCluster } from "../../api/cluster.ts";
import { useLive } from "../../api/live.ts";
import { listMembers, type MembersAnswer, type Member as MemberView } from "../../api/members.ts";
import { Awaited, Notices } from "../../parts/notice.tsx";
import { clusterFindings } from "../../words/findings.ts";
import { leadingIn, markOf } from "../overview/cluster-picture.tsx";
import { Page } from "../page.tsx";
import { ClusterFacts } from "./cluster-facts.tsx";
import { mayStop } from "./may-stop.ts";
import { MemberActions } from "./member-actions.tsx";
import { NodeFacts } from "./node-facts.tsx";

/** The polling interval of the member list, which rarely changes. */
const MEMBERS_MS = 4_000;

/** The cluster page. */
export function Cluster(): ReactNode {
  const { value: status, problem, refresh } = useCluster();
  const members = useLive(listMembers, MEMBERS_MS);
  if (status === undefined) {
    return (
      <Page title="Cluster">
        <Awaited asking="Asking the cluster …" problem={problem} />
      </Page>
    );
  }
  const known = members.value?.kind === "members" ? members.value.members : [];
  const lookAgain = (): void => {
    members.refresh();
    refresh();
  };
  return (
    <Page title="Cluster">
      <Notices findings={clusterFindings(status)} />
      <ClusterFacts status={status} members={members.value} />
      <section className="members" aria-label="Members">
        {status.nodes.map((node) => (
          <Member key={node.id} node={node} status={status}>
            <Orders id={node.id} members={known} onChange={lookAgain} />
          </Member>
        ))}
      </section>
      <Elsewhere answer={members.value} />
    </Page>
  );
}

interface OrdersProps {
  readonly id: number;
  readonly members: readonly MemberView[];
  readonly onChange: () => void;
}

function Orders({ id, members, onChange }: OrdersProps): ReactNode {
  const member = members.find((one) => one.id === id);
  if (member === undefined) return null;
  return <MemberActions member={member} members={members} onChange={onChange} />;
}

/** Explains where members are managed. Only the leader's console can change them. */
function Elsewhere({ answer }: { readonly answer: MembersAnswer | undefined }): ReactNode {
  if (answer === undefined) return null;
  switch (answer.kind) {
    case "members":
      return (
        <p className="quiet">
          <code>kqueuey cluster invite</code> adds a node, and <code>kqueuey cluster replace</code>{" "}
          puts one in the place of another.
        </p>
      );
    case "elsewhere":
      if (answer.leaderUrl === undefined) return null;
      return (
        <p className="quiet">
          Nodes are drained and removed on{" "}
          <a href={`${answer.leaderUrl}/console/cluster`}>the leader’s page</a>.
        </p>
      );
    case "refused":
      return <p className="quiet">Nodes cannot be drained or removed here: {answer.message}</p>;
  }
}

interface MemberProps {
  readonly node: NodeStatus;
  readonly status: StatusResponse;
  readonly children: ReactNode;
}

function Member({ node, status, children }: MemberProps): ReactNode {
  const judgement = node.healthy ? mayStop(node, status) : undefined;
  const leading = leadingIn(status);
  return (
    <article className="panel member" aria-labelledby={`node-${node.id}`}>
      <h2 id={`node-${node.id}`}>
        <span className={`dot dot--${markOf(node)}`} aria-hidden="true" />
        Node {node.id}
        {node === leading && <span className="tag tag--strong">leads</span>}
      </h2>
      <NodeFacts node={node} leading={leading} />
      {judgement === undefined ? (
        <p className="member__stop">Start it again: it catches up by itself.</p>
      ) : (
        <p className={`member__stop ${judgement.isSafe ? "" : "member__stop--no"}`}>
          <strong>{judgement.isSafe ? "May be stopped" : "Do not stop it now"}</strong>{" "}
          {judgement.reason}
        </p>
      )}
      {children}
    </article>
  );
}
