/** The per-queue counts of expired messages that this replica has derived. See expiry-record.ts. */

import type { QueueId } from "../../format/ids.ts";
import type { Core } from "../../state/core.ts";

/** The messages that expired in one queue since this replica loaded its state. */
export interface QueueExpiries {
  readonly id: QueueId;
  readonly name: string;
  readonly count: number;
  /** The wall-clock time of the most recent expiry. */
  readonly lastAtMs: number;
}

/** Lists the queues in which messages have expired, the most recent expiry first. */
export function viewExpiries({ queues, expired }: Core): QueueExpiries[] {
  const views: QueueExpiries[] = [];
  if (expired === 0) return views;
  for (const { id, name, expiries } of queues.values()) {
    if (expiries === undefined) continue;
    views.push({ id, name, count: expiries.count, lastAtMs: expiries.lastAtMs });
  }
  return views.sort((a, b) => b.lastAtMs - a.lastAtMs);
}
