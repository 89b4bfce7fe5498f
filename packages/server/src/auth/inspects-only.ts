/** Recognizes the access keys to which the console offers no actions. */

const READING_ACTIONS: readonly string[] = ["inspect", "watch", "metrics", "backup"];

/** A key without `inspect` does not count, because it may exist only to receive the grants of policies. */
export function inspectsOnly(actions: readonly string[]): boolean {
  return actions.includes("inspect") && actions.every((each) => READING_ACTIONS.includes(each));
}
