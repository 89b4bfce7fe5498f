/** What the policies that transfer leadership share: how often they try, and which followers they pass over. */

/** The minimum interval between leadership transfers. A transfer blocks proposals, so retries must be spaced out. */
export const TRANSFER_INTERVAL_MS = 5_000;
/** A follower that lags by more entries might not catch up before the transfer times out. */
export const SUCCESSOR_LAG_MAX = 256;
/** The condition of a node whose WAL has no free space. */
export const DISK_FULL = "disk.full";
/** The condition of a node that has suspended replicas for lack of memory. */
export const MEMORY_SHORT = "memory.short";
