/** Shortens a list of queues or topics for a log line or a diagnosis. */

const NAMED_MAX = 10;

/** Returns the first distinct names and the number of the others, as in "a, b and 3 more". */
export function listNames(names: Iterable<string>): string {
  const distinct = [...new Set(names)];
  const more = distinct.length - NAMED_MAX;
  return distinct.slice(0, NAMED_MAX).join(", ") + (more > 0 ? ` and ${more} more` : "");
}
