/** Planted bugs in the ownership of pooled buffers. Each lets a slab be reused while something still reads it. */
import type { Plan } from "../../src/plan.ts";
import type { PlantedBug } from "../bug.ts";

function withPooledBuffers(cacheBytesMax: number, tailBytesMax: number): (plan: Plan) => Plan {
  return (plan) => ({
    ...plan,
    sizes: { ...plan.sizes, cacheBytesMax, pooling: { tailBytesMax } },
  });
}

/** The planted bugs in buffer pooling. */
export const BUFFER_BUGS: readonly PlantedBug[] = [
  {
    name: "reuse-an-entry-that-raft-caches",
    promise: "a follower receives the entry that the leader wrote",
    patches: [
      {
        file: "replica/src/apply/applier.ts",
        find: "Math.min(this.#machine.appliedIndex, this.#raft.firstCachedIndex - 1)",
        replace: "this.#machine.appliedIndex",
      },
    ],
    caughtBy: ["log-matching", "run"],
    plan: withPooledBuffers(0, 1_048_576),
    seedsMax: 5,
  },
  {
    name: "reuse-the-bodies-of-an-unwritten-response",
    promise: "a worker receives the body that was sent",
    patches: [
      {
        file: "storage/src/group/group-engine.ts",
        find: "if (result.ok) this.#deps.buffers?.lend(result.value, retained);",
        replace: "for (const data of retained) this.#deps.buffers?.release(data);",
      },
    ],
    caughtBy: ["run"],
    plan: withPooledBuffers(2_048, 0),
    seedsMax: 5,
  },
];
