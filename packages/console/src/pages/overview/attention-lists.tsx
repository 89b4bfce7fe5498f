/** The four lists with which the overview opens: failures, dead letters, old backlogs and queues without workers. */
import {
  type GetQueueHealthResponse,
  ownerOfManagedQueue,
  type QueueRanking,
  type QueueStats,
} from "@kqueuey/contract";
import type { ReactNode } from "react";
import { FailureRate } from "../../components/failure-rate.tsx";
import { Link } from "../../components/link.tsx";
import type { QueueTab } from "../../routes.ts";
import { failedPercentOf } from "../../stats/failure-rate.ts";
import { age, count, duration, plural, rate, shortCount } from "../../text/format.ts";

interface Row {
  readonly detail: string;
  readonly figure: ReactNode;
}

/** Shows the most urgent queues of each list. An empty list is an all-clear only if every queue has been judged. */
export function AttentionLists({ health }: { readonly health: GetQueueHealthResponse }): ReactNode {
  const { unknownCount, countedMs } = health;
  const ifKnown = (text: string): string =>
    unknownCount === 0
      ? text
      : `None, but the health of ${plural(unknownCount, "queue")} is unknown.`;
  const period =
    countedMs === undefined
      ? "A restart resets the counts."
      : `They have been counted for ${duration(Number(countedMs))}.`;
  return (
    <div className="attention">
      <List
        title="Failures"
        emptyText={ifKnown(`No queue has more than isolated failures. ${period}`)}
        ranking={health.failures}
        rowOf={failureRowOf}
      />
      <List
        title="Dead letters"
        emptyText={ifKnown("No queue has dead letters.")}
        tab="dead-letters"
        ranking={health.deadLetters}
        rowOf={({ available, inFlight, delayed, oldestMs }) => ({
          detail: `oldest ${age(Number(oldestMs))}`,
          figure: <strong className="alarm">{count(available + inFlight + delayed)}</strong>,
        })}
      />
      <List
        title="Oldest backlog"
        emptyText={ifKnown("No queue has a backlog.")}
        ranking={health.oldest}
        rowOf={({ available, inFlight, oldestMs }) => ({
          detail: `${shortCount(available)} available, ${shortCount(inFlight)} in flight`,
          figure: duration(Number(oldestMs)),
        })}
      />
      <List
        title="Queues without workers"
        emptyText={ifKnown("No backlog lacks workers.")}
        ranking={health.withoutWorkers}
        rowOf={({ available, oldestMs }) => ({
          detail: `oldest ${age(Number(oldestMs))}`,
          figure: <strong className="alarm">{shortCount(available)} available</strong>,
        })}
      />
    </div>
  );
}

function failureRowOf(stats: QueueStats): Row {
  const { recentFailures, recentDeliveries, failedPerSecond, failedMessages } = stats;
  if (recentFailures + failedPerSecond === 0)
    return {
      detail: "waiting for a retry",
      figure: <strong className="alarm">{count(failedMessages)} failed</strong>,
    };
  // A node that has just started reports only the current rate.
  if (recentFailures === 0)
    return {
      detail: `${rate(failedPerSecond)} per second`,
      figure: <FailureRate percent={failedPercentOf(stats)} />,
    };
  const attempts = Math.max(recentFailures, recentDeliveries);
  return {
    detail: `${count(recentFailures)} of ${plural(attempts, "attempt")} in 15 min`,
    figure: <FailureRate percent={(100 * recentFailures) / attempts} />,
  };
}

interface ListProps {
  readonly title: string;
  readonly emptyText: string;
  readonly ranking: QueueRanking | undefined;
  readonly rowOf: (stats: QueueStats) => Row;
  /** The tab to which the rows link. */
  readonly tab?: QueueTab;
}

function List({ title, emptyText, ranking, rowOf, tab = "now" }: ListProps): ReactNode {
  const { queues = [], count: total = 0 } = ranking ?? {};
  return (
    <section className="panel" aria-label={title}>
      <div className="panel__head">
        <h2>{title}</h2>
        {total > queues.length && <Link to={{ page: "queues" }}>More queues</Link>}
      </div>
      <ul>
        {queues.map((stats) => {
          const queue = ownerOfManagedQueue(stats.queue) ?? stats.queue;
          const { detail, figure } = rowOf(stats);
          return (
            <li key={stats.queue}>
              <Link to={{ page: "queue", queue, tab }}>{queue}</Link>
              <span className="attention__detail">{detail}</span>
              <span className="attention__figure">{figure}</span>
            </li>
          );
        })}
      </ul>
      {total === 0 && <p className="quiet">{emptyText}</p>}
    </section>
  );
}
