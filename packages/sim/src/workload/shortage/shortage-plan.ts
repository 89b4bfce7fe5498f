/** The part of a plan that makes the nodes run short of disk space or memory for the whole run. */

/** The names of the shortage workload's queues start with this, so that the checkers of other workloads skip them. */
export const SHORTAGE_QUEUE_PREFIX = "shortage-";

/**
 * The kinds of shortage. With `small disks` and `small memory`, one queue grows until its sends are refused. With
 * `full disks`, something other than the cluster takes all free space once that queue has a backlog. With
 * `one full disk`, that happens to a single node, which falls behind the others.
 */
export const SHORTAGE_KINDS = [
  "small disks",
  "full disks",
  "small memory",
  "one full disk",
] as const;

/** One of `SHORTAGE_KINDS`. */
export type ShortageKind = (typeof SHORTAGE_KINDS)[number];

/** A shortage. Unlike a fault it never heals, so the cluster has to drain within it. */
export interface ShortagePlan {
  readonly kind: ShortageKind;
  /** Depending on the kind: the initial free space of a disk, the size of the backlog, or a node's memory budget. */
  readonly bytes: number;
}
