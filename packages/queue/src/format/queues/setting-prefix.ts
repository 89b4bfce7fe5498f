/** The naming rule for the hidden queues that store cluster settings. */

/** The prefix of their names. No API accepts a queue name that starts with it. */
export const SETTING_PREFIX = "/";
