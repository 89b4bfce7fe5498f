/**
 * The feature levels that clients compare with the level of a cluster. The state machine does not depend on this
 * package, and defines its levels in `@kqueuey/queue`.
 */

/** The feature level from which a release can dead-letter a message. */
export const FINAL_RELEASE_LEVEL = 2;

/** The feature level from which a cluster has data groups, and therefore a placement plan. */
export const GROUPS_LEVEL = 3;

/** The feature level from which a queue can have partitions. */
export const PARTITIONS_LEVEL = 4;

/** The feature level from which a cluster offers job control. */
export const JOBS_LEVEL = 5;
/** The feature level from which the rules for a queue are the same wherever it is stored, and with any partitions. */
export const UNIFORM_LEVEL = 6;
