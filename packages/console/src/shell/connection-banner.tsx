/** The banner for an unreachable node, an unavailable cluster or stale figures. */
import type { NodeStatus } from "@kqueuey/contract";
import type { ReactNode } from "react";
import { connectionState } from "../api/clients.ts";
import { useCluster } from "../api/cluster.ts";
import { usePageStaleness } from "../api/staleness.ts";
import { outageOf } from "../health/findings.ts";
import { useStore } from "../store.ts";
import { timestamp } from "../text/format.ts";

/** Says why and since when the page is stale, and links to other nodes' consoles if this node is unreachable. */
export function ConnectionBanner(): ReactNode {
  const { value: status, isStale } = useCluster();
  const staleness = usePageStaleness();
  const isUnreachable = useStore(connectionState) === "unreachable";
  const outage = status === undefined || isStale || isUnreachable ? undefined : outageOf(status);
  return (
    <div role="status" className="connection">
      {isUnreachable && (
        <p>
          <strong>This node is unreachable.</strong> Retrying …
          <OtherConsoles nodes={status?.nodes ?? []} />
        </p>
      )}
      {outage !== undefined && (
        <p>
          <strong>{outage.title}.</strong> {outage.advice}
        </p>
      )}
      {staleness?.problem !== undefined && (
        <p>
          <strong>The figures on this page are stale.</strong> They were last updated at{" "}
          {timestamp(staleness.receivedAtMs)}.{" "}
          {!isUnreachable && outage === undefined && staleness.problem.message}
        </p>
      )}
    </div>
  );
}

/** Links to the same page on the other healthy nodes. */
function OtherConsoles({ nodes }: { readonly nodes: readonly NodeStatus[] }): ReactNode {
  const others = nodes.filter(({ clientUrl, healthy }) => healthy && /^https?:/.test(clientUrl));
  const reachable = others.filter(({ clientUrl }) => clientUrl !== location.origin);
  if (reachable.length === 0) return null;
  return (
    <span className="connection__others">
      {" "}
      Open the console of{" "}
      {reachable.map(({ id, clientUrl }) => (
        <a key={id} href={`${clientUrl}${location.pathname}`}>
          node {id}
        </a>
      ))}
    </span>
  );
}
