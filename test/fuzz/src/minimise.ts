/**
 * Minimises a failing input. It removes chunks, largest first, and then zeroes the remaining bytes one by one, keeping
 * each change after which the input still fails.
 */

/** The maximum number of candidates to run. */
const ATTEMPTS_MAX = 3_000;

/** Returns the smallest input found for which `fails` still reports the same failure. */
export async function minimise(
  input: Uint8Array,
  fails: (input: Uint8Array) => Promise<boolean>,
): Promise<Uint8Array> {
  let best = input;
  let attempts = 0;
  const tryCandidate = async (candidate: Uint8Array): Promise<boolean> => {
    attempts += 1;
    if (attempts > ATTEMPTS_MAX || !(await fails(candidate))) return false;
    best = candidate;
    return true;
  };
  for (let size = Math.ceil(best.length / 2); size >= 1; size = Math.floor(size / 2)) {
    let at = 0;
    while (at < best.length && attempts <= ATTEMPTS_MAX) {
      const shorter = new Uint8Array(best.length - Math.min(size, best.length - at));
      shorter.set(best.subarray(0, at));
      shorter.set(best.subarray(at + size), at);
      if (!(await tryCandidate(shorter))) at += size;
    }
  }
  for (let at = 0; at < best.length && attempts <= ATTEMPTS_MAX; at++) {
    if (best[at] === 0) continue;
    const zeroed = best.slice();
    zeroed[at] = 0;
    await tryCandidate(zeroed);
  }
  return best;
}
