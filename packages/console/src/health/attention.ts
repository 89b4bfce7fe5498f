/** Sorts the queues that need attention into the four lists of the overview. Dead letters are never a backlog. */
import {
  diagnoseBacklog,
  mayNeedDiagnosis,
  ownerOfManagedQueue,
  type QueueRankings,
  type QueueStats,
  rankQueues,
} from "@kqueuey/contract";
import type { Backlogs } from "../api/backlogs.ts";

/** The statistics that the overview has loaded. */
interface AttentionSources {
  /** The queues with the oldest messages, oldest first, without managed dead-letter queues. */
  readonly oldest: readonly QueueStats[];
  /** The queues with the most recent failures. */
  readonly failing: readonly QueueStats[];
  /** The largest managed dead-letter queues. */
  readonly managed: readonly QueueStats[];
  /** The queues with stalled parents. */
  readonly stalled?: readonly QueueStats[];
  readonly backlogs: Backlogs;
}

/** The dead letters of one queue. */
interface DeadLetterCount {
  /** The queue in which they failed, or their named dead-letter queue, which other queues and topics may share. */
  readonly queue: string;
  /** The statistics of the queue that stores them. */
  readonly holder: QueueStats;
  readonly total: number;
}

/** The lists, each with its most urgent queue first. */
export interface Attention extends QueueRankings<QueueStats> {
  readonly deadLetters: readonly DeadLetterCount[];
  /** The queues that may have a diagnosis, except those that `Backlogs.omitted` counts. */
  readonly suspects: readonly QueueStats[];
  /** The queues that are known to be named dead-letter queues. */
  readonly deadLetterQueues: ReadonlySet<string>;
}

/** Builds the lists. */
export function attentionOf(sources: AttentionSources): Attention {
  const { oldest, failing, managed, stalled = [], backlogs } = sources;
  // Of two entries for a queue, the later one is newer.
  const known = [
    ...new Map(
      [...stalled, ...backlogs.urgent, ...failing, ...oldest].map((stats) => [stats.queue, stats]),
    ).values(),
  ];
  const holders = new Set([
    ...backlogs.deadLetterQueues,
    ...known.flatMap((stats) => stats.deadLetterQueue ?? []),
  ]);
  const isHolder = ({ queue }: QueueStats): boolean => holders.has(queue);
  const urgent = new Set(backlogs.urgent.map(({ queue }) => queue));
  return {
    ...rankQueues(known, backlogs.deadLetterQueues),
    deadLetters: [...managed, ...known.filter(isHolder)]
      .map(deadLettersIn)
      .filter(({ total }) => total > 0)
      .sort((a, b) => b.total - a.total),
    deadLetterQueues: holders,
    suspects: known
      .filter((stats) => mayNeedDiagnosis({ ...stats, isDeadLetterQueue: isHolder(stats) }))
      .filter((stats) => urgent.has(stats.queue) || diagnoseBacklog(stats) === undefined)
      .filter((stats) => !isHolder(stats) || diagnoseBacklog(stats) !== "unconsumed")
      .sort((a, b) => b.recentFailures - a.recentFailures || b.inFlight - a.inFlight),
  };
}

function deadLettersIn(holder: QueueStats): DeadLetterCount {
  const queue = ownerOfManagedQueue(holder.queue) ?? holder.queue;
  return { queue, holder, total: holder.available + holder.inFlight + holder.delayed };
}
