/** A backup of a simulated cluster, held in memory. */
import type { GroupId } from "@kqueuey/base";

/** One group's snapshot in memory. */
export interface Snapshot {
  readonly manifest: Uint8Array;
  readonly chunks: readonly Uint8Array[];
}

/** A backup in memory. It is the snapshot of group 0, with those of the data groups if the cluster has any. */
export interface Backup extends Snapshot {
  /** In virtual time. */
  readonly madeAtMs: number;
  readonly dataGroups?: {
    readonly snapshots: ReadonlyMap<GroupId, Snapshot>;
    readonly replicas: number;
  };
}
