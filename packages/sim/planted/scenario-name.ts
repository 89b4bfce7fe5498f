/**
 * The names of the scripted scenarios. They have their own file so that the catalogue of planted bugs can refer to a
 * scenario without importing its code, which runs only inside the simulator bundle.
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
  | "corrupt-batch-read"
  | "corrupt-entry-replicated"
  | "late-repair-response"
  | "full-then-drained"
  | "uneven-disks"
  | "one-of-three-alone"
  | "diverged-leader"
  | "rolling-stale-disks"
  | "same-id"
  | "restored-node"
  | "repeated-restores"
  | "outdated-metadata"
  | "cut-link"
  | "killed-leader"
  | "harmless-delays"
  | "overloaded-leader"
  | "old-layout"
  | "recovered-configuration"
  | "recovered-topic"
  | "shared-body"
  | "grant-without-replica";
