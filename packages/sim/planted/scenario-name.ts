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
  | "forgotten-majority"
  | "removed-unheard"
  | "damaged-middle"
  | "damaged-then-unplugged"
  | "night"
  | "slow-then-unplugged"
  | "killed-then-unplugged"
  | "damaged-on-its-way"
  | "late-answer"
  | "full-then-drained"
  | "uneven-disks"
  | "one-of-three-alone"
  | "odd-leader"
  | "old-copies-in-turn"
  | "same-id"
  | "older-nodes";
