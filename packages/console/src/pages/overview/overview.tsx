/** The console's start page, which summarises the cluster's health and the load on its queues. */
import type { ListQueueStatsResponse, QueueStats, StatusResponse } from "@kqueuey/contract";
import type { ReactNode } from "react";
import { inspectApi, NO_TIMEOUT } from "../../api/clients.ts";
import { useCluster } from "../../api/cluster.ts";
import { deadLetterQueuesOf } from "../../api/dead-letter-queues.ts";
import { useStream } from "../../api/live.ts";
import { Link } from "../../components/link.tsx";
import { Loading, Notices } from "../../components/notice.tsx";
import { StatsPanel } from "../../components/stats-panel.tsx";
import {
  clusterFindings,
  type Finding,
  queueFindings,
  quorumOf,
  votersAmong,
} from "../../health/findings.ts";
import { ALL_QUEUES, historyOf, recordSample } from "../../stats/history.ts";
import { count, duration } from "../../text/format.ts";
import { Page } from "../page.tsx";
import { ClusterDiagram } from "./cluster-diagram.tsx";

const OLDEST_SHOWN = 6;

/** Shows the cluster's health, a diagram of its nodes, the total statistics and the queues with the oldest messages. */
export function Overview(): ReactNode {
  const { value: status, problem } = useCluster();
  const { value: stats } = useStream(watch, read);
  if (status === undefined) {
    return (
      <Page title="Overview">
        <Loading text="Loading cluster status …" problem={problem} />
      </Page>
    );
  }
  return (
    <Page title="Overview">
      <HealthSummary
        status={status}
        isCurrent={problem === undefined}
        notes={queueFindings(stats?.queues ?? [], stats?.deadLetterQueues)}
      />
      <section className="panel" aria-label="Cluster">
        <ClusterDiagram status={status} />
      </section>
      <StatsPanel
        label="Totals of all queues"
        stats={stats?.total}
        points={historyOf(ALL_QUEUES)}
        queueCount={stats?.queueCount}
      />
      {stats !== undefined && <OldestMessages queues={stats.queues} />}
    </Page>
  );
}

function watch(signal: AbortSignal): AsyncIterable<ListQueueStatsResponse> {
  const request = { sort: "oldest", descending: true, limit: OLDEST_SHOWN };
  return inspectApi.watchQueueStats(request, { signal, ...NO_TIMEOUT });
}

async function read({ queues, queueCount, total }: ListQueueStatsResponse, signal: AbortSignal) {
  if (total !== undefined) recordSample({ ...total, queue: ALL_QUEUES }, Date.now());
  return { queues, queueCount, total, deadLetterQueues: await deadLetterQueuesOf(queues, signal) };
}

interface HealthSummaryProps {
  readonly status: StatusResponse;
  /** False while the status cannot be refreshed, in which case the cluster's health is unknown. */
  readonly isCurrent: boolean;
  /** Informational findings, which do not make the cluster unhealthy. */
  readonly notes: readonly Finding[];
}

/** Shows one sentence if the cluster is healthy, otherwise its problems, most severe first. */
function HealthSummary({ status, isCurrent, notes }: HealthSummaryProps): ReactNode {
  const problems = clusterFindings(status);
  return (
    <>
      {!isCurrent && (
        <p className="verdict">
          <span>
            <strong>The cluster's health is unknown.</strong> This page shows the last status that
            it received.
          </span>
        </p>
      )}
      {isCurrent && problems.length === 0 && <Healthy {...status} />}
      <Notices findings={[...problems, ...notes]} />
    </>
  );
}

function Healthy({ nodes }: Pick<StatusResponse, "nodes">): ReactNode {
  const all =
    nodes.length === 1 ? "The node is reachable" : `All ${count(nodes.length)} nodes are reachable`;
  const voters = votersAmong(nodes).length;
  const spare = voters - quorumOf(voters);
  const any = spare === 1 ? "any one" : `any ${spare}`;
  return (
    <p className="verdict">
      <span className="dot dot--good" aria-hidden="true" />
      <span>
        <strong>The cluster is healthy.</strong> {all}.
        {spare > 0 && ` It can tolerate the failure of ${any} of them.`}
      </span>
    </p>
  );
}

/** Lists the queues with the oldest messages, where a backlog shows first. */
function OldestMessages({ queues }: { readonly queues: readonly QueueStats[] }): ReactNode {
  const waiting = queues.filter(({ oldestMs }) => oldestMs > 0n);
  return (
    <section className="panel" aria-labelledby="longest">
      <div className="panel__head">
        <h2 id="longest">Oldest messages</h2>
        <Link to={{ page: "queues" }}>All queues</Link>
      </div>
      {waiting.length === 0 ? (
        <p className="quiet">All queues are empty.</p>
      ) : (
        <ul className="longest">
          {waiting.map(({ queue, oldestMs, available, inFlight }) => (
            <li key={queue}>
              <Link to={{ page: "queue", queue, tab: "now" }}>{queue}</Link>
              <span className="longest__size">
                {count(available)} available, {count(inFlight)} in flight
              </span>
              <span className="longest__age">{duration(Number(oldestMs))}</span>
            </li>
          ))}
        </ul>
      )}
    </section>
  );
}
