/** The V8 settings of the threads that run simulations. */
import { setFlagsFromString } from "node:v8";

/** Most objects of a run die young, so a larger young generation saves collections. */
export const YOUNG_MB_MAX = 192;

/**
 * Each run recreates all objects of a cluster, which makes V8 recompile heavily inlined functions. Recompiling takes a
 * quarter of the run time with the default flags, and less with a smaller inlining budget.
 */
export const V8_FLAGS: readonly string[] = [
  "--max-inlined-bytecode-size-cumulative=300",
  "--no-flush-bytecode",
];

/** Sets the compiler flags, which apply to the whole process. */
export function tuneCompiler(): void {
  for (const flag of V8_FLAGS) setFlagsFromString(flag);
}
