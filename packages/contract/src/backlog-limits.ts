/** Names the limits that can hold back a queue's messages, in the words that the server and the console share. */

const LIMIT_NAMES: ReadonlyMap<string, string> = new Map([
  ["rate", "its rate limit"],
  ["in_flight", "its concurrency limit"],
  ["group", "the limit or hold of a message group"],
]);

/** Completes the sentence "The queue is held back by ...". */
export function describeBacklogLimit({
  limitedBy,
}: {
  readonly limitedBy?: string | undefined;
}): string {
  return LIMIT_NAMES.get(limitedBy ?? "") ?? "a limit";
}
