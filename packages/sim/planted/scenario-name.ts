/**
 * The names of the scripted scenarios. They are separate from the scenarios because only the bundle contains that code.
 */

/** The name by which a planted bug refers to a scenario. */
export type ScenarioName =
  | "two-candidates"
  | "figure-8"
  | "replaced-suffix"
  | "learners-only"
  | "half-of-a-joint-change"
  | "wiped-majority"
  | "removed-unaware"
  | "corrupt-wal-middle"
  | "corruption-then-power-loss"
  | "long-outage"
  | "slow-disk-then-power-loss"
  | "crash-then-power-loss"
  | "corrupt-entry-replicated"
  | "late-repair-response"
  | "full-then-drained"
  | "uneven-disks"
  | "one-of-three-alone"
  | "diverged-leader"
  | "rolling-stale-disks"
  | "same-id"
  | "older-nodes";
