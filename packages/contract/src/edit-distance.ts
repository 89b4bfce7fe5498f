/** The edit distance behind the "did you mean" suggestions of the server and the command line. */
import damerauLevenshtein from "damerau-levenshtein";

/**
 * Counts the insertions, deletions, substitutions and swaps of adjacent characters that turn `a` into `b` (the
 * restricted Damerau-Levenshtein distance). It takes quadratic time and memory, so the inputs must be short.
 */
export function editDistance(a: string, b: string): number {
  return damerauLevenshtein(a, b).steps;
}
