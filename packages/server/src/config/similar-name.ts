/** Suggests the name that a user probably meant, for errors about unknown keys. */
import { editDistance } from "@kqueuey/contract";

/** A name is similar if it takes fewer edits than this to reach it. */
const EDITS_LIMIT = 4;

/** Returns the most similar of `names`, ignoring case, or undefined if none is similar. */
export function similarName(name: string, names: Iterable<string>): string | undefined {
  let best: string | undefined;
  let bestDistance = EDITS_LIMIT;
  for (const candidate of names) {
    if (Math.abs(candidate.length - name.length) >= bestDistance) continue;
    const distance = editDistance(name.toLowerCase(), candidate.toLowerCase());
    if (distance < bestDistance) {
      best = candidate;
      bestDistance = distance;
    }
  }
  return best;
}
