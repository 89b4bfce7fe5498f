/** The note that tells the user of a restricted access key what the pages leave out. */
import type { ReactNode } from "react";
import { useCluster } from "../api/cluster.ts";

/** Says what the access key may not see, so that an empty list is not mistaken for an all-clear. */
export function KeyScopeNote(): ReactNode {
  const scope = useCluster().value?.keyScope;
  if (scope === undefined || (scope.seesAllQueues && scope.inspects)) return null;
  return (
    <p className="quiet">
      {!scope.seesAllQueues && "This page leaves out the queues that your access key may not see. "}
      {!scope.inspects &&
        "Your access key lacks the inspect right, which shows messages and workers."}
    </p>
  );
}
