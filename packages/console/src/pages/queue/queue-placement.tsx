/** Says on the queue page which nodes store the queue. */
import { describeGroup, listOf, showsGroups } from "@kqueuey/contract";
import type { ReactNode } from "react";
import { useCluster } from "../../api/cluster.ts";
import { Fact } from "../../components/fact.tsx";
import { Link } from "../../components/link.tsx";

/** Shows the queue's group, leader and replicas, unless every node holds every queue. */
export function QueuePlacement({ raftGroup }: { readonly raftGroup: number }): ReactNode {
  const { value: status } = useCluster();
  const group = status?.groups.find(({ id }) => id === raftGroup);
  if (status === undefined || group === undefined || !showsGroups(status)) return null;
  return (
    <section className="panel" aria-label="Placement">
      <dl className="facts">
        <Fact name="Raft group">
          <Link to={{ page: "cluster" }}>Group {group.id}</Link>: {describeGroup(group)}
        </Fact>
        <Fact name="Leader">
          {group.leader === undefined ? "no leader" : `node ${group.leader}`}
        </Fact>
        <Fact name="Replicas">{listOf("node", group.replicas)}</Fact>
      </dl>
    </section>
  );
}
