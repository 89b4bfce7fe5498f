/** How often a node fires its timers. See node/idle-detector.ts. */

/**
 * A *ticking* node fires its timers in any run, at most every `TICK_EVERY_MS`. A *steady* node does so every
 * `SLEEP_MS_MAX`, and a *quiescent* one only to send its status.
 */
export type Pace = "ticking" | "steady" | "quiescent";

/** The shortest interval between ticks, which a node keeps during work that reports no deadline. */
export const TICK_EVERY_MS = 10;
/** A node is idle after this long without a call, a disk write, or a frame other than heartbeats and reports. */
export const IDLE_AFTER_MS = 500;
/** The longest sleep. Timers that report no deadline, such as the periodic reports, fire at most this late. */
export const SLEEP_MS_MAX = 100;
/** A steady leader of group 0 that runs anyway ticks after this long, which saves it a wake-up. */
export const STEADY_TICK_MS_MIN = 80;
