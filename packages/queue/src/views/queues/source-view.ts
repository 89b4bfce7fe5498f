/** The counts of a queue's messages by recorded source. */

import { type RecordedSource, sourceOfKey } from "../../format/dead-letters/recorded-source.ts";
import type { QueueId } from "../../format/ids.ts";
import type { Core } from "../../state/core.ts";
import { countsBySource } from "../../state/pages/source-tally.ts";

/** The counts of one queue or partition at one log index. */
export interface QueueSources {
  readonly queueId: QueueId;
  /** Every counted message has a lower sequence number, and no later message does. */
  readonly nextSequence: number;
  /** True if new messages go to the partitions of a newer generation. */
  readonly isSealed: boolean;
  /** The sources that have messages, including the kind `none`. The counts add up to the queue's depth. */
  readonly counts: readonly { readonly source: RecordedSource; readonly count: number }[];
}

/** Returns the counts of a queue in the same order on every replica, or undefined if the queue does not exist. */
export function viewSources(core: Core, queueId: QueueId): QueueSources | undefined {
  const queue = core.queues.get(queueId);
  if (queue === undefined) return undefined;
  const counts = [...countsBySource(queue)]
    .sort(([a], [b]) => a - b)
    .map(([key, count]) => ({ source: sourceOfKey(key), count }));
  const { nextSequence, sealedAtMs } = queue;
  return { queueId, nextSequence, isSealed: sealedAtMs !== undefined, counts };
}
