/** How often a node fires its timers while it is busy and while it is idle. See node/idle-detector.ts. */

/** The shortest interval between ticks, which a node keeps during work that reports no deadline. */
export const TICK_EVERY_MS = 10;
/** A node is idle after this long without a call, a disk write, or a frame other than heartbeats and reports. */
export const IDLE_AFTER_MS = 500;
/** The longest sleep. Timers that report no deadline, such as the periodic reports, fire at most this late. */
export const SLEEP_MS_MAX = 100;
