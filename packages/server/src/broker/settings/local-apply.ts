/** Waits for this node's replica of group 0 to catch up with a change that the leader has committed. */
import type { ClusterSettings } from "./cluster-settings.ts";

/** A partitioned node may never apply the change, so the wait ends after this time regardless. */
const LOCAL_APPLY_TIMEOUT_MS = 5_000;

/** Resolves once `isApplied` holds. It is checked whenever a queue or setting changes in the local replica. */
export function awaitLocalApply(
  settings: Pick<ClusterSettings, "onChange">,
  isApplied: () => boolean,
): Promise<void> {
  if (isApplied()) return Promise.resolve();
  return new Promise((resolve) => {
    const end = (): void => {
      clearTimeout(timer);
      stop();
      resolve();
    };
    const timer = setTimeout(end, LOCAL_APPLY_TIMEOUT_MS);
    const stop = settings.onChange(() => {
      if (isApplied()) end();
    });
  });
}
