/**
 * Reads the cluster settings. Each setting is stored as a hidden queue with a name that no API accepts, and its value
 * is one of that queue's extra attributes. Every version therefore replicates, checkpoints and backs up settings like
 * any other queue.
 */

import { SETTING_PREFIX } from "../../format/queues/setting-prefix.ts";
import type { Core } from "../../state/core.ts";
import { SETTING_TEXT } from "../../state/settings.ts";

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
