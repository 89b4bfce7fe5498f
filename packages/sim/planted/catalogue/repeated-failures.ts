/** Planted bugs that appear only after many repeated failures. */
import type { PlantedBug } from "../bug.ts";
import { faultFree } from "../tuning.ts";

/** The planted bugs that need a crash loop. */
export const REPEATED_FAILURE_BUGS: readonly PlantedBug[] = [
  {
    name: "boot-counter-overflow",
    promise: "no node exits with a fatal error",
    patches: [
      {
        file: "raft/src/raft.ts",
        find: "return vector.filter((record) => record.boot <= RECORDED_BOOT_MAX);",
        replace: "return vector;",
      },
    ],
    caughtBy: ["run"],
    plan: (plan) => ({
      ...faultFree(plan),
      faults: [
        { kind: "many-starts", atMs: 500, victim: "follower", starts: 1_000_000, durationMs: 100 },
      ],
    }),
    seedsMax: 5,
  },
];
