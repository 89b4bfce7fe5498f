/** The four lists with which the overview opens: failures, dead letters, old backlogs and queues without workers. */
import { type QueueStats, RANKED_QUEUES_SHOWN, scanStalledParents } from "@kqueuey/contract";
import { type ReactNode, useCallback } from "react";
import { type Backlogs, SCAN_EVERY_MS } from "../../api/backlogs.ts";
import { inspectApi } from "../../api/clients.ts";
import { type Live, usePolling } from "../../api/live.ts";
import { FailureRate } from "../../components/failure-rate.tsx";
import { Link } from "../../components/link.tsx";
import { type Attention, attentionOf } from "../../health/attention.ts";
import type { QueueTab } from "../../routes.ts";
import { failedPercentOf } from "../../stats/failure-rate.ts";
import { age, count, duration, plural, rate, shortCount } from "../../text/format.ts";

/** Two more streams would take too many of the browser's six connections, so these rankings are polled, slowly. */
const RANKINGS_EVERY_MS = 10_000;
/** One more row than is shown tells whether the list is complete. */
const LARGEST = { descending: true, limit: RANKED_QUEUES_SHOWN + 1 };

interface Row {
  readonly queue: string;
  /** Identifies the row if the queue can have several. */
  readonly key?: string;
  readonly detail: string;
  readonly figure: ReactNode;
}

const NO_BACKLOGS = { urgent: [], omitted: 0, deadLetterQueues: new Set<string>() };

/** The lists, and the polls on which they depend. */
interface LiveAttention extends Record<"failing" | "managed", Live<unknown>> {
  readonly lists: Attention;
}

/** Builds the lists from the streamed statistics and the polled rankings. */
export function useAttention(
  oldest: readonly QueueStats[] = [],
  backlogs: Backlogs = NO_BACKLOGS,
  stalledParents = 0,
): LiveAttention {
  const failing = usePolling(loadFailing, RANKINGS_EVERY_MS);
  const managed = usePolling(loadManaged, RANKINGS_EVERY_MS);
  const loadStalled = useCallback(
    (signal: AbortSignal) =>
      scanStalledParents(
        stalledParents,
        async (request) => (await inspectApi.listQueueStats(request, { signal })).queues,
      ),
    [stalledParents],
  );
  const stalled = usePolling(loadStalled, SCAN_EVERY_MS);
  const lists = attentionOf({
    oldest,
    backlogs,
    failing: failing.value ?? [],
    managed: managed.value ?? [],
    stalled: stalled.value ?? [],
  });
  return { lists, failing, managed };
}

/** Shows the most urgent queues of each list. */
export function AttentionLists({ lists, failing, managed }: LiveAttention): ReactNode {
  return (
    <div className="attention">
      <List
        title="Failures"
        emptyText="No queue has more than isolated failures."
        ranking={failing}
        rows={lists.failures.map(failureRowOf)}
      />
      <List
        title="Dead letters"
        emptyText="No queue has dead letters."
        tab="dead-letters"
        ranking={managed}
        rows={lists.deadLetters.map(({ queue, holder, total }) => ({
          queue,
          key: holder.queue,
          detail: `oldest ${age(Number(holder.oldestMs))}`,
          figure: <strong className="alarm">{count(total)}</strong>,
        }))}
      />
      <List
        title="Oldest backlog"
        emptyText="No queue has a backlog."
        rows={lists.oldest.map(({ queue, available, inFlight, oldestMs }) => ({
          queue,
          detail: `${shortCount(available)} available, ${shortCount(inFlight)} in flight`,
          figure: duration(Number(oldestMs)),
        }))}
      />
      <List
        title="Queues without workers"
        emptyText="No backlog lacks workers."
        rows={lists.withoutWorkers.map(({ queue, available, oldestMs }) => ({
          queue,
          detail: `oldest ${age(Number(oldestMs))}`,
          figure: <strong className="alarm">{shortCount(available)} available</strong>,
        }))}
      />
    </div>
  );
}

async function loadFailing(signal: AbortSignal): Promise<readonly QueueStats[]> {
  // The default page is longer than the list, which leaves out the queues with isolated failures.
  const request = { sort: "failed", descending: true, omitManaged: true };
  return (await inspectApi.listQueueStats(request, { signal })).queues;
}

/** Only the names of managed dead-letter queues can contain `.dead`. */
async function loadManaged(signal: AbortSignal): Promise<readonly QueueStats[]> {
  const request = { sort: "available", search: ".dead", ...LARGEST };
  return (await inspectApi.listQueueStats(request, { signal })).queues;
}

function failureRowOf(stats: QueueStats): Row {
  const { queue, recentFailures, recentDeliveries, failedPerSecond } = stats;
  // During a rolling upgrade, the cluster reports only the current rate.
  if (recentFailures === 0)
    return {
      queue,
      detail: `${rate(failedPerSecond)} per second`,
      figure: <FailureRate percent={failedPercentOf(stats)} />,
    };
  const attempts = Math.max(recentFailures, recentDeliveries);
  return {
    queue,
    detail: `${count(recentFailures)} of ${plural(attempts, "attempt")} in 15 min`,
    figure: <FailureRate percent={(100 * recentFailures) / attempts} />,
  };
}

interface ListProps {
  readonly title: string;
  readonly emptyText: string;
  readonly rows: readonly Row[];
  /** The tab to which the rows link. */
  readonly tab?: QueueTab;
  /** The poll that the list depends on. The list does not claim to be empty unless the poll has succeeded. */
  readonly ranking?: Live<unknown>;
}

function List({ title, emptyText, rows, tab = "now", ranking }: ListProps): ReactNode {
  const isLoading = ranking !== undefined && ranking.value === undefined;
  return (
    <section className="panel" aria-label={title}>
      <div className="panel__head">
        <h2>{title}</h2>
        {rows.length > RANKED_QUEUES_SHOWN && <Link to={{ page: "queues" }}>More queues</Link>}
      </div>
      <ul>
        {rows.slice(0, RANKED_QUEUES_SHOWN).map(({ queue, key = queue, detail, figure }) => (
          <li key={key}>
            <Link to={{ page: "queue", queue, tab }}>{queue}</Link>
            <span className="attention__detail">{detail}</span>
            <span className="attention__figure">{figure}</span>
          </li>
        ))}
      </ul>
      {ranking?.problem === undefined ? (
        rows.length === 0 && <p className="quiet">{isLoading ? "Loading …" : emptyText}</p>
      ) : (
        <p className="quiet">This list may be incomplete. {ranking.problem.message}</p>
      )}
    </section>
  );
}
