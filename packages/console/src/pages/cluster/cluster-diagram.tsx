/** The cluster diagram of the overview page, and the node descriptions that it shares with the cluster page. */
import {
  dataGroupsOf,
  describeCondition,
  type NodeStatus,
  type StatusResponse,
  showsGroups,
} from "@kqueuey/contract";
import type { ReactNode } from "react";
import type { FindingsByNode } from "../../api/node-findings.ts";
import { isNodeProblem } from "../../health/node-health.ts";
import { bytes, count, plural } from "../../text/format.ts";

/** Draws the leader with a line to each follower. */
export function ClusterDiagram({ status, findings }: Omit<NodeCardProps, "node">): ReactNode {
  const leading = leaderOf(status);
  const others = status.nodes.filter((node) => node !== leading);
  return (
    <div className={`picture ${leading === undefined ? "picture--leaderless" : ""}`}>
      {leading !== undefined && (
        <ul className="picture__leader" aria-label="Leader">
          <NodeCard node={leading} status={status} findings={findings} />
        </ul>
      )}
      {leading !== undefined && others.length > 0 && <Wires nodes={others} />}
      {others.length > 0 && (
        <ul className="picture__others" aria-label={leading === undefined ? "Nodes" : "Followers"}>
          {others.map((node) => (
            <NodeCard key={node.id} node={node} status={status} findings={findings} />
          ))}
        </ul>
      )}
    </div>
  );
}

/** The lines from the leader to its followers. The line to an unreachable node is greyed out. */
function Wires({ nodes }: { readonly nodes: readonly NodeStatus[] }): ReactNode {
  return (
    <svg
      className="picture__wires"
      viewBox="0 0 100 100"
      preserveAspectRatio="none"
      aria-hidden="true"
    >
      {nodes.map(({ id, healthy }, index) => {
        const y = ((index + 0.5) / nodes.length) * 100;
        const path = `M0 50C55 50 45 ${y} 100 ${y}`;
        return <path key={id} d={path} className={healthy ? "wire" : "wire wire--broken"} />;
      })}
    </svg>
  );
}

interface NodeCardProps {
  readonly node: NodeStatus;
  readonly status: StatusResponse;
  readonly findings: FindingsByNode;
}

function NodeCard({ node, status, findings }: NodeCardProps): ReactNode {
  const leading = leaderOf(status);
  const { id, clientUrl, peerAddress, conditions, diskFreeBytes, healthy, zone } = node;
  const isHere = clientUrl === location.origin;
  const state = stateOf(node, leading);
  return (
    <li
      className={`node ${node === leading ? "node--leader" : ""} ${healthy ? "" : "node--silent"}`}
    >
      <p className="node__name">
        <span className={`dot dot--${statusColourOf(node, findings)}`} aria-hidden="true" />
        Node {id}
        {node === leading && <span className="tag tag--strong">leader</span>}
        {node.drained && <span className="tag tag--warn">drained</span>}
        {isHere && <span className="tag">this node</span>}
      </p>
      <p className="node__state">
        <span>{zone === "" ? state : `${state}, in zone ${zone}`}</span>
        {showsGroups(status) && <span>{shareOf(id, status)}</span>}
      </p>
      <p className="node__address">
        <span>{hostOf(clientUrl || peerAddress)}</span>
        {healthy && diskFreeBytes !== undefined && <span>{bytes(Number(diskFreeBytes))} free</span>}
      </p>
      {conditions.map((condition) => (
        <p
          key={condition}
          className={`node__condition severity--${describeCondition(condition).severity}`}
        >
          {describeCondition(condition).summary}
        </p>
      ))}
    </li>
  );
}

/** Describes a node's share of the data groups, which shows that followers of the cluster's leader work too. */
function shareOf(node: number, status: StatusResponse): string {
  const groups = dataGroupsOf(status);
  const held = groups.filter(({ replicas }) => replicas.includes(node)).length;
  const led = groups.filter(({ leader }) => leader === node).length;
  return `holds ${plural(held, "group")}, leads ${led}`;
}

/** Returns the leader, or undefined if there is no healthy one. */
export function leaderOf({ leader, nodes }: StatusResponse): NodeStatus | undefined {
  return nodes.find(({ id, healthy }) => id === leader && healthy);
}

/** Strips the scheme from an address, to save space on a card. */
export function hostOf(url: string): string {
  return url.replace(/^https?:\/\//, "");
}

/** Returns the colour of a node's status dot. It is "good" only if the node has been judged. */
export function statusColourOf(
  { id, healthy, drained, conditions }: NodeStatus,
  findings: FindingsByNode,
): "good" | "warn" | "bad" | "unknown" {
  if (!healthy) return "bad";
  const own = findings.get(id);
  if (conditions.length > 0 || drained || own?.some(isNodeProblem) === true) return "warn";
  return own === undefined ? "unknown" : "good";
}

/** Describes a node's state in a few words that stay stable under load. */
export function stateOf(node: NodeStatus, leading: NodeStatus | undefined): string {
  if (!node.healthy) return "unreachable";
  if (node.conditions.includes("replica.behind")) return "catching up";
  if (node === leading) return `applied index ${count(Number(node.appliedIndex))}`;
  if (node.role === "probation") return "lost its data; waiting to be readmitted";
  if (node.role === "candidate") return "candidate in an election";
  return leading === undefined ? "waiting for a leader" : "in sync";
}
