/** Planted bugs that leave the body of an ended message on disk. */
import type { Plan } from "../../src/plan.ts";
import type { PlantedBug } from "../bug.ts";
import { faultFree } from "../tuning.ts";

const ERASED = "the body of an ended message leaves every disk";

/** The planted bugs in erasure. */
export const ERASURE_BUGS: readonly PlantedBug[] = [
  {
    name: "erasure-recycles-a-retired-segment",
    promise: ERASED,
    patches: [
      {
        file: "storage/src/wal/segment-allocator.ts",
        find: "reuse && segment.id > this.#erasedUpTo",
        replace: "reuse",
      },
    ],
    caughtBy: ["erased-bodies"],
    plan: withDiskSearch,
    seedsMax: 3,
  },
  {
    name: "erasure-copies-a-partly-dead-batch",
    promise: ERASED,
    patches: [
      {
        file: "storage/src/bodies/compactor.ts",
        find: "isAllLive || !this.isErasing",
        replace: "true",
      },
    ],
    caughtBy: ["erased-bodies"],
    plan: withDiskSearch,
    seedsMax: 3,
  },
  {
    name: "erasure-skips-body-segments",
    promise: ERASED,
    patches: [
      {
        file: "storage/src/group/group-erasure.ts",
        find: "isFull && (yield* hasOnlyLiveBodies(target, ref))",
        replace: "true",
      },
    ],
    caughtBy: ["erased-bodies"],
    plan: withDiskSearch,
    seedsMax: 3,
  },
  {
    name: "erasure-counts-references-as-bodies",
    promise: ERASED,
    patches: [
      {
        file: "storage/src/group/group-erasure.ts",
        find: "new Set(offsets).size < batch.total",
        replace: "batch.live < batch.total",
      },
    ],
    caughtBy: ["erased-bodies"],
    plan: (plan) => faultFree(plan),
    scenario: "dead-shared-body",
    seedsMax: 1,
  },
];

function withDiskSearch(plan: Plan): Plan {
  return { ...faultFree(plan), faultyMs: 500, erasure: { intervalMs: 1_000, searchesDisks: true } };
}
