/**
 * Finds the stalled backlogs among all queues for the overview. The overview's stream carries the queues with the
 * oldest messages, which normally include every old backlog. Only if they do not is the rest scanned, slowly.
 */
import {
  BACKLOGS_EXAMINED_MAX,
  isOldBacklog,
  type QueueStats,
  rankBacklogs,
  scanBacklogs,
} from "@kqueuey/contract";
import { inspectApi } from "./clients.ts";
import { deadLetterQueuesOf } from "./dead-letter-queues.ts";

/** The number of queues that the overview's stream carries. */
export const STREAMED_QUEUES = 100;
/** The delay between two scans. */
export const SCAN_EVERY_MS = 30_000;
/** The pause after a page, as a multiple of its response time. A scan thus uses at most 5 % of the leader's time. */
const PAUSE_FACTOR = 19;

/** The queues whose messages are not being delivered. */
export interface Backlogs {
  /** The most urgent of them. */
  readonly urgent: readonly QueueStats[];
  /** The number of the others. */
  readonly omitted: number;
  readonly deadLetterQueues: ReadonlySet<string>;
}

/** Whether queues beyond the streamed ones may have old messages too. */
export function needsScan(streamed: readonly QueueStats[]): boolean {
  return streamed.length >= STREAMED_QUEUES && streamed.every(isOldBacklog);
}

/** Selects the most urgent backlogs among `queues`, and finds out which of them hold dead letters. */
export async function examineBacklogs(
  queues: readonly QueueStats[],
  signal: AbortSignal,
): Promise<Backlogs> {
  const ranked = rankBacklogs(queues);
  const urgent = ranked.slice(0, BACKLOGS_EXAMINED_MAX);
  const deadLetterQueues = await deadLetterQueuesOf(urgent, signal);
  return { urgent, omitted: ranked.length - urgent.length, deadLetterQueues };
}

/** Scans the queues with old messages that the stream does not carry. */
export async function scanRemainingBacklogs(signal: AbortSignal): Promise<Backlogs> {
  const found: QueueStats[] = [];
  let pauseMs = 0;
  const pages = scanBacklogs(async (request) => {
    await new Promise((resolve) => setTimeout(resolve, pauseMs));
    const beganMs = performance.now();
    const { queues } = await inspectApi.listQueueStats(
      { omitManaged: true, ...request },
      { signal },
    );
    pauseMs = (performance.now() - beganMs) * PAUSE_FACTOR;
    return queues;
  }, STREAMED_QUEUES);
  for await (const { backlogs } of pages) found.push(...backlogs);
  return examineBacklogs(found, signal);
}

/** Combines the streamed backlogs with those of the last scan. The stream's statistics are newer. */
export function mergeBacklogs(streamed: Backlogs, scanned: Backlogs | undefined): Backlogs {
  if (scanned === undefined) return streamed;
  return {
    urgent: rankBacklogs([...scanned.urgent, ...streamed.urgent]),
    omitted: streamed.omitted + scanned.omitted,
    deadLetterQueues: new Set([...scanned.deadLetterQueues, ...streamed.deadLetterQueues]),
  };
}
