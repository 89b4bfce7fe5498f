/**
 * The durations that programs use. A call takes slightly longer on five nodes than on one, so a call that raced with a
 * timer could correctly have two results. Programs therefore run in *rounds*: their calls are at the start of a round,
 * and every timer fires later in that round or a following one.
 *
 * Invariant: no duration, and no sum of durations that start one after the other, is within `DRIFT_MS_MAX` of a
 * multiple of `ROUND_MS`. This includes the product's own windows of one minute and five minutes.
 */

/** The length of a round. */
export const ROUND_MS = 8_000;
/** The calls of a round must end within this time. */
export const DRIFT_MS_MAX = 900;
/** If a failover delays the calls of a round by more than this, they could race with timers, and the run ends. */
export const FAILOVER_DELAY_MS_MAX = 750;
/** No failover explains a delay of this length, so it is a difference. */
export const STALL_MS = 4_000;
/** The time by which a timer may fire late. */
export const TIMER_DELAY_MS_MAX = 250;
/**
 * The time that a peer frame takes. A caller resumes between two hops, so its next call races with the cluster's
 * background work, although the clock has hardly moved. A power of two keeps the sums exact.
 */
export const HOP_MS: number = 2 ** -10;
/** The time that elections, reconnections and retries take after a node has failed or returned. */
export const RECOVERY_MS = 300;
/** The time within a round at which schedules tick. A cron schedule also ticks half a round later. */
export const TICK_OFFSET_MS = 1_500;
/** The wall-clock time at which a program starts. A full minute begins at the tick offset of its third round. */
export const START_MS: number = Date.UTC(2030, 0, 1) - 2 * ROUND_MS - TICK_OFFSET_MS;
/** The number of rounds after which an empty sealed partition has been removed. */
export const DRAIN_ROUNDS = 40;
/** The number of rounds after which the shortest lease and the longest crash backoff that follows it have ended. */
export const CRASH_BACKOFF_ROUNDS = 8;

/** The choices for each kind of duration, in milliseconds. They are whole seconds, so that SQS can express them. */
export const DURATIONS = {
  delay: [1_000, 9_000],
  lease: [2_000, 2_000, 10_000, 26_000],
  hold: [3_000, 11_000],
  ttl: [4_000, 12_000],
  /** It starts at the release of the parent, which may follow the expiry of a child. */
  parentTtl: [9_000],
  keepResult: [3_600_000, 3_600_000, 17_000],
  retention: [61_000, 86_400_000],
  ratePeriod: [3_000],
  interval: [ROUND_MS, 2 * ROUND_MS],
} as const;
