/** The `Random` port backed by the operating system's secure random source, so it is also suitable for secrets. */
import { randomFillSync } from "node:crypto";
import type { Random } from "@kqueuey/base";

/** Filled in batches, to avoid a system call per number. */
const drawn = new Uint32Array(1_024);
let used: number = drawn.length;

/** The random source of this process. */
export const nodeRandom: Random = {
  nextU32: () => {
    if (used === drawn.length) {
      randomFillSync(drawn);
      used = 0;
    }
    const value = drawn[used] ?? 0;
    // Erase the value, so that a later memory disclosure does not reveal numbers that were already used.
    drawn[used] = 0;
    used += 1;
    return value;
  },
};

/** Returns `count` random bytes in a buffer of their own. */
export function randomBytes(count: number): Uint8Array {
  return randomFillSync(new Uint8Array(count));
}
