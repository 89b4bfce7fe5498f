/** The panel of the queue page that lists the topics to which the queue is subscribed. */
import { formatCopies, type QueueTopics as Totals } from "@kqueuey/contract";
import { type ReactNode, useCallback, useState } from "react";
import { topicApi } from "../../api/clients.ts";
import { usePolling } from "../../api/live.ts";
import { FilterText } from "../../components/filter-text.tsx";
import { Link } from "../../components/link.tsx";
import { Loading } from "../../components/notice.tsx";
import { Pager } from "../../components/pager.tsx";
import { duration, plural } from "../../text/format.ts";

const PAGE_SIZE = 20;
const REFRESH_MS = 10_000;

/** Links to the topics that the access key may see, and counts the copies that wait in all of them. */
export function QueueTopics({
  queue,
  totals,
}: {
  readonly queue: string;
  readonly totals: Totals;
}): ReactNode {
  const [cursors, setCursors] = useState<readonly string[]>([]);
  const after = cursors.at(-1) ?? "";
  const load = useCallback(
    async (signal: AbortSignal) => ({
      after,
      ...(await topicApi.listSubscriptions({ queue, after, limit: PAGE_SIZE }, { signal })),
    }),
    [queue, after],
  );
  const { value, problem } = usePolling(load, REFRESH_MS);
  const { count = 0, oldestAgeMs = 0 } = totals.waiting ?? {};
  return (
    <section className="panel" aria-labelledby="queue-topics">
      <div className="panel__head">
        <h2 id="queue-topics">Subscribed to {plural(totals.subscriptions, "topic")}</h2>
        {count > 0 && (
          <p className="quiet">
            {formatCopies(count)} waiting for this queue, the oldest for{" "}
            {duration(Number(oldestAgeMs))}
          </p>
        )}
      </div>
      {value === undefined && <Loading text="Loading subscriptions …" problem={problem} />}
      <ul className="sources">
        {value?.subscriptions.map(({ topic, filter, filterScope }) => (
          <li key={topic}>
            <Link to={{ page: "topic", topic }}>{topic}</Link>
            <FilterText filter={filter} filterScope={filterScope} />
          </li>
        ))}
      </ul>
      {(value?.nextAfter !== undefined || cursors.length > 0) && (
        <Pager
          cursors={cursors}
          nextAfter={value?.after === after ? value.nextAfter : undefined}
          onChange={setCursors}
        />
      )}
    </section>
  );
}
