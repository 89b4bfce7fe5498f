/** Looks up a cluster setting, which is stored as a hidden queue in group 0. */

import { SETTING_PREFIX } from "../format/queues/setting-prefix.ts";
import type { Core } from "./core.ts";

/** Followed by a queue id, names the setting that pauses a queue in group 0. Its value is the time of the pause. */
export const PAUSE_SETTING_PREFIX = "paused/";

/** The name of the extra attribute that holds a setting's value. */
export const SETTING_TEXT = "value";

/** Returns the value of a setting, or undefined if it is not set. `name` does not include `SETTING_PREFIX`. */
export function findSetting({ catalogue, queues }: Core, name: string): string | undefined {
  const entry = catalogue.byName(SETTING_PREFIX + name);
  if (entry?.state !== "active") return undefined;
  return queues.get(entry.queueId)?.extra.get(SETTING_TEXT);
}
