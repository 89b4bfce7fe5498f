/**
 * Detects data written by a newer version of KQueuey, so that it is not mistaken for corruption. Every log entry and
 * every checkpoint unit (a separately stored part of the state) starts with a version byte. Call these functions before
 * `apply` and `loadUnit`, which treat an unknown version as an error.
 */
import type { LogIndex, NewerFormat } from "@kqueuey/base";
import { ENTRY_VERSION_MAX } from "../../format/entries/entry.ts";
import { rulesOf } from "../../format/level-rules.ts";
import { LEVEL_MAX } from "../../format/limits.ts";
import { UNIT_KIND } from "../../state/units/units.ts";

/**
 * The newest version that this build reads, by unit kind. Raise it whenever older builds could not read a new encoding.
 */
const UNIT_VERSIONS_MAX: ReadonlyMap<number, number> = new Map([
  [UNIT_KIND.header, rulesOf(LEVEL_MAX).headerVersion],
  [UNIT_KIND.queue, 32],
  [UNIT_KIND.catalogue, 16],
  [UNIT_KIND.page, 8],
  [UNIT_KIND.requests, 1],
  [UNIT_KIND.moves, 7],
  [UNIT_KIND.fifo, 2],
]);

/** Describes the version mismatch if the entry at `index` is newer than this build supports. */
export function newerEntry(index: LogIndex, data: Uint8Array): NewerFormat | undefined {
  const found = data[0] ?? 0;
  if (found <= ENTRY_VERSION_MAX) return undefined;
  return { what: `entry ${index}`, found, supported: ENTRY_VERSION_MAX };
}

/** Describes the version mismatch if a checkpoint unit is newer than this build supports. */
export function newerUnit(key: number, bytes: Uint8Array): NewerFormat | undefined {
  const found = bytes[0] ?? 0;
  const supported = UNIT_VERSIONS_MAX.get(key % 8) ?? 0;
  return found <= supported ? undefined : { what: `checkpoint unit ${key}`, found, supported };
}
