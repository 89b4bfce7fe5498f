/**
 * What the cluster remembers of its last backup. It has no part in where backups are kept, so whoever made one tells it
 * once the backup is whole: `POST /backup?place=WHERE&madeAtMs=WHEN`.
 */
import { KQueueyError } from "@kqueuey/contract";
import type { ClusterSettings } from "../broker/cluster-settings.ts";
import { nodeClock } from "../host/clock.ts";

export interface LastBackup {
  /** As its maker calls it: a folder, a file, `s3://bucket/prefix`. */
  readonly place: string;
  /** The moment that it holds, wall clock. */
  readonly madeAtMs: number;
}

const SETTING = "backups/last";
const PLACE_CHARACTERS_MAX = 500;

export function lastBackup(settings: Pick<ClusterSettings, "get">): LastBackup | undefined {
  const [, time, place] = /^(\d+) (.+)$/.exec(settings.get(SETTING) ?? "") ?? [];
  return place === undefined ? undefined : { place, madeAtMs: Number(time) };
}

/** One that was made before the last one changes nothing, unless that is yet to be made: a clock was ahead then. */
export async function rememberBackup(
  settings: ClusterSettings,
  said: URLSearchParams,
): Promise<void> {
  const place = said.get("place") ?? "";
  const madeAtMs = Number(said.get("madeAtMs") || Number.NaN);
  if (!/^[^\p{Cc}]+$/u.test(place) || place.length > PLACE_CHARACTERS_MAX) {
    const text = `place must name where the backup is, in at most ${PLACE_CHARACTERS_MAX} characters`;
    throw new KQueueyError("INVALID_ARGUMENT", text);
  }
  if (!Number.isSafeInteger(madeAtMs) || madeAtMs < 0) {
    const text = `madeAtMs is "${said.get("madeAtMs") ?? ""}"; it must be Unix time in milliseconds`;
    throw new KQueueyError("INVALID_ARGUMENT", text);
  }
  const last = lastBackup(settings);
  if (last !== undefined && last.madeAtMs >= madeAtMs && last.madeAtMs <= nodeClock.nowMs()) return;
  await settings.put(SETTING, `${madeAtMs} ${place}`);
}
