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
