/**
 * Keeps the deduplication keys of sends to standard queues for a day. Each hour has its own index, so a lookup probes
 * about 25 indexes.
 *
 * A key *ends* when its hour expires, whether or not its record is still stored. Each lookup for a send therefore
 * states the time of that send. The records of a period that an outage has interrupted are stored for a day after the
 * outage, because the courier may have to repeat the send of a follow-up message from before it.
 */
import { isKeyHash } from "../../format/dedup/request-hash.ts";
import { IDEMPOTENCY_WINDOW_MS } from "../../format/limits.ts";
import type { Lifetime } from "./archive-segment.ts";
import { PeriodStore } from "./period-store.ts";

/** The minimum time for which a deduplication key is kept: one day. */
export const KEY_WINDOW_MS = 86_400_000;
/** The node's memory budget limits the keys. On a large node, this size bounds the indexes that a lookup probes. */
export const KEY_BYTES_MAX: number = 1024 * 1024 * 1024;
/** The time of a lookup that also finds the records of keys that have ended. */
export const ANY_TIME = 0;
const HOUR_MS = 3_600_000;
/**
 * How long an hour's index is kept after the hour starts. A period that starts at the end of the hour may accept
 * keys for one more minute, and those keys must also be kept for a day.
 */
const HOUR_KEPT_MS = HOUR_MS + IDEMPOTENCY_WINDOW_MS + KEY_WINDOW_MS;

/** Creates the part of the request archive that holds deduplication keys. */
export function createKeyArchive(bytesMax: number = KEY_BYTES_MAX): PeriodStore {
  return new PeriodStore(bytesMax, keyLifetimeOf, KEY_WINDOW_MS);
}

/** Whether a hash is that of a deduplication key which was recorded in a period and has ended by the time `atMs`. */
export function hasKeyEnded(
  hash: Uint8Array,
  period: { readonly startedAt: number },
  atMs: number,
): boolean {
  return isKeyHash(hash) && atMs > keyLifetimeOf(period).expiresAt;
}

/** Returns the start of the hour to which a period of keys belongs, and the time at which that hour expires. */
export function keyLifetimeOf(period: { readonly startedAt: number }): Lifetime {
  const startedAt = period.startedAt - (period.startedAt % HOUR_MS);
  return { startedAt, expiresAt: startedAt + HOUR_KEPT_MS };
}
