/** Hides the controls that change something from an access key that only inspects. */
import type { ReactNode } from "react";
import { useCluster } from "../api/cluster.ts";

/** Whether to offer actions. The cluster still checks each of them against the key's rights. */
export function useMayChange(): boolean {
  const { value: status, problem } = useCluster();
  return status === undefined ? problem !== undefined : !status.inspectsOnly;
}

/** Renders its children only if actions are offered. */
export function IfMayChange({ children }: { readonly children: ReactNode }): ReactNode {
  return useMayChange() && children;
}
