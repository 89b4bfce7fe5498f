/** Waits for this node's replica of group 0 to catch up with a change that the leader has committed. */

import { METADATA_GROUP, type NodeEngine } from "@kqueuey/replica";
import type { Host } from "../../host/host-port.ts";
import type { ClusterSettings } from "./cluster-settings.ts";

/** A partitioned node may never apply the change, so the wait ends after this time regardless. */
const LOCAL_APPLY_TIMEOUT_MS = 5_000;

/**
 * Resolves once `isApplied` holds, or once the replica has caught up, because a later change may have replaced this
 * one. `isApplied` is checked whenever a queue or setting changes in the local replica.
 */
export function awaitLocalApply(
  { host, engine }: { readonly host: Host; readonly engine: NodeEngine },
  settings: Pick<ClusterSettings, "onChange">,
  isApplied: () => boolean,
): Promise<void> {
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
    engine.call(METADATA_GROUP, { kind: "catchUp" }, (reply) => {
      // The other listeners of the settings are notified first, because they may hold copies.
      if (reply.kind === "applied" && reply.isCurrent === true) host.yield(end);
    });
  });
}
