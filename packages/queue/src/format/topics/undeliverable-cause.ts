/** The causes for which a copy is undeliverable. */

/** Why a copy does not reach its queue. The order must not change, because the index is persisted. */
export const CAUSES = [
  undefined,
  "target-gone",
  "discarded",
  "forbidden",
  "full",
  "unsuitable",
] as const;
/** Why a copy is dead-lettered or dropped. */
export type UndeliverableCause = NonNullable<(typeof CAUSES)[number]>;

/** The ends of the failure reasons. They must not change, because the cause is read back from stored reasons. */
const PROBLEMS: Readonly<Record<UndeliverableCause, string>> = {
  "target-gone": "did not exist",
  discarded: "had its backlog discarded",
  forbidden: "did not permit the topic to send to it",
  full: "was full",
  unsuitable: "refused the size of the message or its number of attributes",
};

const REASON = /^the subscribed queue \S+ (.+)$/;

/** Returns the failure reason of a subscription's dead letter. */
export function undeliverableReason(cause: UndeliverableCause, queue: string): string {
  return `the subscribed queue ${queue} ${PROBLEMS[cause]}`;
}

/** Returns the cause that a result of `undeliverableReason` states, or undefined for any other failure reason. */
export function undeliverableCauseOf(reason: string): UndeliverableCause | undefined {
  const problem = REASON.exec(reason)?.[1];
  return CAUSES.find((cause) => cause !== undefined && PROBLEMS[cause] === problem);
}
