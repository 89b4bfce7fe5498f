/** The console's start page, which summarises the cluster's health and the load on its queues. */
import type { ListQueueStatsResponse, QueueStats, StatusResponse } from "@kqueuey/contract";
import type { ReactNode } from "react";
import {
  type Backlogs,
  examineBacklogs,
  mergeBacklogs,
  needsScan,
  SCAN_EVERY_MS,
  STREAMED_QUEUES,
  scanRemainingBacklogs,
} from "../../api/backlogs.ts";
import { inspectApi, NO_TIMEOUT } from "../../api/clients.ts";
import { useCluster } from "../../api/cluster.ts";
import { usePolling, useStream } from "../../api/live.ts";
import { Link } from "../../components/link.tsx";
import { Loading, Notices } from "../../components/notice.tsx";
import { StatsPanel } from "../../components/stats-panel.tsx";
import { clusterFindings, queueFindings, spareNodesOf } from "../../health/findings.ts";
import { useTopicFindings } from "../../health/topic-findings.ts";
import { ALL_QUEUES, recordSample } from "../../stats/samples.ts";
import { count, duration, plural } from "../../text/format.ts";
import { ClusterDiagram } from "../cluster/cluster-diagram.tsx";
import { Page } from "../page.tsx";

const OLDEST_SHOWN = 6;
const QUEUE_FINDINGS_SHOWN = 8;
const TOPIC_FINDINGS_SHOWN = 4;

/** Shows the cluster's health, a diagram of its nodes, the total statistics and the queues with the oldest messages. */
export function Overview(): ReactNode {
  const { value: status, problem } = useCluster();
  const { value: stats } = useStream(watch, read);
  const isScanning = needsScan(stats?.queues ?? []);
  const scan = usePolling(isScanning ? scanRemainingBacklogs : skipScan, SCAN_EVERY_MS);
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
        backlogs={stats && mergeBacklogs(stats.backlogs, scan.value)}
      />
      {isScanning && (scan.value === undefined || scan.problem !== undefined) && (
        <p className="quiet">
          {scan.problem === undefined
            ? "Checking the remaining queues …"
            : `Not all queues could be checked: ${scan.problem.message}`}
        </p>
      )}
      <section className="panel" aria-label="Cluster">
        <ClusterDiagram status={status} />
      </section>
      <StatsPanel
        label="Totals of all queues"
        stats={stats?.total}
        queue={ALL_QUEUES}
        queueCount={stats?.queueCount}
      />
      {stats !== undefined && <OldestMessages queues={stats.queues} />}
    </Page>
  );
}

function watch(signal: AbortSignal): AsyncIterable<ListQueueStatsResponse> {
  const request = { sort: "oldest", descending: true, limit: STREAMED_QUEUES };
  return inspectApi.watchQueueStats(request, { signal, ...NO_TIMEOUT });
}

async function read({ queues, queueCount, total }: ListQueueStatsResponse, signal: AbortSignal) {
  if (total !== undefined) recordSample({ ...total, queue: ALL_QUEUES }, Date.now());
  return { queues, queueCount, total, backlogs: await examineBacklogs(queues, signal) };
}

function skipScan(): Promise<Backlogs | undefined> {
  return Promise.resolve(undefined);
}

interface HealthSummaryProps {
  readonly status: StatusResponse;
  /** False while the status cannot be refreshed, in which case the cluster's health is unknown. */
  readonly isCurrent: boolean;
  /** The stalled backlogs, which do not make the cluster itself unhealthy. */
  readonly backlogs: Backlogs | undefined;
}

/** Shows one sentence if the cluster is healthy, otherwise its problems, most severe first. */
function HealthSummary({ status, isCurrent, backlogs }: HealthSummaryProps): ReactNode {
  const problems = clusterFindings(status);
  const findings = queueFindings(backlogs?.urgent ?? [], backlogs?.deadLetterQueues);
  const shown = findings.slice(0, QUEUE_FINDINGS_SHOWN);
  const more = findings.length - shown.length + (backlogs?.omitted ?? 0);
  const ofTopics = useTopicFindings();
  const moreOfTopics = ofTopics.length - TOPIC_FINDINGS_SHOWN;
  const hasQueueWarning = findings.some(({ severity }) => severity !== "info");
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
      {isCurrent && problems.length === 0 && (
        <Healthy status={status} hasQueueWarning={hasQueueWarning} />
      )}
      <Notices findings={[...problems, ...ofTopics.slice(0, TOPIC_FINDINGS_SHOWN), ...shown]} />
      {moreOfTopics > 0 && (
        <p className="quiet">
          The <Link to={{ page: "topics" }}>topics</Link> have{" "}
          {plural(moreOfTopics, "more problem")}.
        </p>
      )}
      {more > 0 && (
        <p className="quiet">
          Messages are also not being delivered in{" "}
          <Link to={{ page: "queues" }}>{plural(more, "more queue")}</Link>.
        </p>
      )}
    </>
  );
}

interface HealthyProps {
  readonly status: StatusResponse;
  readonly hasQueueWarning: boolean;
}

function Healthy({ status, hasQueueWarning }: HealthyProps): ReactNode {
  const { nodes } = status;
  const all =
    nodes.length === 1 ? "The node is reachable" : `All ${count(nodes.length)} nodes are reachable`;
  const spare = spareNodesOf(status);
  const any = spare === 1 ? "any one" : `any ${spare}`;
  return (
    <p className="verdict">
      <span className="dot dot--good" aria-hidden="true" />
      <span>
        <strong>The cluster is healthy.</strong> {all}.
        {spare > 0 && ` It can tolerate the failure of ${any} of them.`}
        {hasQueueWarning && <strong> Some queues need attention.</strong>}
      </span>
    </p>
  );
}

/** Lists the queues with the oldest messages, where a backlog shows first. Delayed messages are no backlog. */
function OldestMessages({ queues }: { readonly queues: readonly QueueStats[] }): ReactNode {
  const waiting = queues
    .filter(({ available, inFlight }) => available + inFlight > 0)
    .slice(0, OLDEST_SHOWN);
  const hasDelayed = queues.some(({ delayed }) => delayed > 0);
  return (
    <section className="panel" aria-labelledby="longest">
      <div className="panel__head">
        <h2 id="longest">Oldest messages</h2>
        <Link to={{ page: "queues" }}>All queues</Link>
      </div>
      {waiting.length === 0 ? (
        <p className="quiet">
          {hasDelayed ? "The oldest messages are all delayed." : "All queues are empty."}
        </p>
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
