/** Waits for this node's replica of group 0 to catch up with a change that the leader has committed. */

import { METADATA_GROUP, type NodeEngine } from "@kqueuey/replica";
import type { Host } from "../../host/host-port.ts";
import type { ClusterSettings } from "./cluster-settings.ts";

/** A partitioned node may never apply the change, so the wait ends after this time regardless. */
const LOCAL_APPLY_TIMEOUT_MS = 5_000;

/** Resolves once `isApplied` holds. It is checked whenever a queue or setting changes in the local replica. */
export function awaitLocalApply(
  { host, engine }: { readonly host: Host; readonly engine: NodeEngine },
  settings: Pick<ClusterSettings, "onChange">,
  isApplied: () => boolean,
): Promise<void> {
  // The leader has applied the change. If it is not visible there, a later change has replaced it.
  if (isApplied() || engine.replica(METADATA_GROUP)?.isServing === true) return Promise.resolve();
  return new Promise((resolve) => {
    const end = (): void => {
      cancelTimer();
      stop();
      resolve();
    };
    const cancelTimer = host.after(LOCAL_APPLY_TIMEOUT_MS, end);
    const stop = settings.onChange(() => {
      if (isApplied()) end();
    });
  });
}
