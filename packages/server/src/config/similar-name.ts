/** Suggests the name that a user probably meant, for errors about unknown keys. */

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

/** Levenshtein distance. The inputs are short names, so quadratic time is fine. */
function editDistance(a: string, b: string): number {
  let previous = Array.from({ length: b.length + 1 }, (_, index) => index);
  for (let i = 1; i <= a.length; i++) {
    const current = [i];
    for (let j = 1; j <= b.length; j++) {
      const replaced = (previous[j - 1] ?? 0) + (a[i - 1] === b[j - 1] ? 0 : 1);
      current.push(Math.min(replaced, (previous[j] ?? 0) + 1, (current[j - 1] ?? 0) + 1));
    }
    previous = current;
  }
  return previous[b.length] ?? 0;
}
