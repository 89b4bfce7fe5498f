/**
 * Reads the cluster settings. Each setting is stored as a hidden queue with a name that no API accepts, and its value
 * is one of that queue's extra attributes. Every version therefore replicates, checkpoints and backs up settings like
 * any other queue.
 */

import { SETTING_PREFIX } from "../../format/queues/setting-prefix.ts";
import type { Core } from "../../state/core.ts";

/** Followed by a queue id, names the setting that pauses a queue in group 0. Its value is the time of the pause. */
export const PAUSE_SETTING_PREFIX = "paused/";

/** The name of the extra attribute that holds a setting's value. */
export const SETTING_TEXT = "value";

/** A cluster setting. */
export interface SettingView {
  readonly name: string;
  readonly value: string;
}

/** Selects at most `limit` settings whose names sort after `after`. */
export interface SettingPage {
  readonly after: string;
  readonly limit: number;
}

/** Returns the value of a setting, or undefined if it is not set. `name` does not include `SETTING_PREFIX`. */
export function findSetting({ catalogue, queues }: Core, name: string): string | undefined {
  const entry = catalogue.byName(SETTING_PREFIX + name);
  if (entry?.state !== "active") return undefined;
  return queues.get(entry.queueId)?.extra.get(SETTING_TEXT);
}

/** Lists the settings whose names start with `prefix`, sorted by name. */
export function listSettings(
  core: Core,
  prefix: string,
  { after, limit }: SettingPage = { after: "", limit: Number.POSITIVE_INFINITY },
): readonly SettingView[] {
  const named = { prefix: SETTING_PREFIX + prefix, after: SETTING_PREFIX + after, limit };
  return core.catalogue.list(named).flatMap(({ queueId, name }) => {
    const value = core.queues.get(queueId)?.extra.get(SETTING_TEXT);
    return value === undefined ? [] : [{ name: name.slice(SETTING_PREFIX.length), value }];
  });
}
