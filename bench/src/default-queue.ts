/**
 * Gives every version of KQueuey the queue that this checkout creates by default, so that a comparison with a baseline
 * does not measure a difference in defaults. The retention is left to each version, because no run lasts long enough
 * for a message to expire, and an older version cannot turn it off.
 */
import type { ClusterClient, NewQueueAttributes } from "@kqueuey/client";

/** The attempts of a new standard queue. A FIFO queue has no limit. */
export const DEFAULT_ATTEMPTS = 25;

/** Ensures that a queue exists, and has the default attributes apart from the given ones. */
export async function ensureDefaultQueue(
  client: ClusterClient,
  name: string,
  attributes: NewQueueAttributes = {},
): Promise<void> {
  const defaults = name.endsWith(".fifo") ? {} : { attempts: DEFAULT_ATTEMPTS };
  await client.ensureQueue(name, { attributes: { ...defaults, ...attributes } });
}
