/** The console's page for the workers of all queues. */
import { type ReactNode, useCallback, useState } from "react";
import { inspectApi } from "../../api/clients.ts";
import { useCluster } from "../../api/cluster.ts";
import { usePolling } from "../../api/live.ts";
import { useWorkerLists } from "../../api/worker-lists.ts";
import { Empty, Loading } from "../../components/notice.tsx";
import { Pager } from "../../components/pager.tsx";
import { Page } from "../page.tsx";
import { WorkerTable } from "./worker-table.tsx";

const REFRESH_MS = 5_000;
/** The number of queues whose own lists are requested. */
const LISTED_QUEUES_MAX = 50;

/** Lists the workers of every queue that the access key may inspect, ordered by name. */
export function AllWorkers(): ReactNode {
  const [cursors, setCursors] = useState<readonly string[]>([]);
  const after = cursors.at(-1) ?? "";
  const load = useCallback(
    (signal: AbortSignal) => inspectApi.listClusterWorkers({ after }, { signal }),
    [after],
  );
  const { value, problem, isStale } = usePolling(load, REFRESH_MS);
  // The cluster-wide list has only each worker's totals, so the counts per queue need one request per queue.
  const shared = new Set(value?.workers.flatMap(({ queues }) => (queues.length > 1 ? queues : [])));
  const lists = useWorkerLists([...shared].slice(0, LISTED_QUEUES_MAX), 2 * REFRESH_MS);
  // The previous page stays visible while the next one loads.
  const nextAfter = value?.nextAfter === after ? undefined : value?.nextAfter;
  return (
    <Page title="Workers">
      <section className="panel" aria-label="All workers">
        {(value === undefined || problem) && <Loading text="Loading workers …" problem={problem} />}
        <WorkerTable workers={value?.workers ?? []} lists={lists} />
        {value?.workers.length === 0 && !value.isIncomplete && !isStale && <NoWorkers />}
        {value?.isIncomplete && (
          <p className="quiet panel__foot">
            Some workers may be missing. After a failover, a busy worker is listed only once it
            calls again.
          </p>
        )}
      </section>
      {(nextAfter !== undefined || cursors.length > 0) && (
        <Pager cursors={cursors} nextAfter={nextAfter} onChange={setCursors} />
      )}
    </Page>
  );
}

function NoWorkers(): ReactNode {
  const status = useCluster().value;
  if (status === undefined) return null;
  if (status.keyScope?.inspects === false)
    return <Empty title="Your access key may not see workers" />;
  return (
    <Empty title="No workers">
      <p>No worker has recently received from a queue that you may inspect.</p>
    </Empty>
  );
}
