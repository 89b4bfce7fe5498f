/** The console's start page, which summarises the cluster's health and the load on its queues. */
import {
  BACKLOGS_EXAMINED_MAX,
  type ListQueueStatsResponse,
  type StatusResponse,
} from "@kqueuey/contract";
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
import { useWorkerLists } from "../../api/worker-lists.ts";
import { Link } from "../../components/link.tsx";
import { Loading, Notices, NoVisibleQueues } from "../../components/notice.tsx";
import { StatsPanel } from "../../components/stats-panel.tsx";
import type { Attention } from "../../health/attention.ts";
import { clusterFindings, queueFindings, spareNodesOf } from "../../health/findings.ts";
import { useTopicFindings } from "../../health/topic-findings.ts";
import { ALL_QUEUES, recordSample } from "../../stats/samples.ts";
import { count, plural } from "../../text/format.ts";
import { ClusterDiagram } from "../cluster/cluster-diagram.tsx";
import { Page } from "../page.tsx";
import { AttentionLists, useAttention } from "./attention-lists.tsx";

const QUEUE_FINDINGS_SHOWN = 8;
const TOPIC_FINDINGS_SHOWN = 4;
const WORKERS_EVERY_MS = 10_000;

/** Shows the cluster's health, the queues that need attention, the total statistics and a diagram of the nodes. */
export function Overview(): ReactNode {
  const { value: status, problem, isStale } = useCluster();
  const { value: stats, problem: statsProblem, isStale: areStatsStale } = useStream(watch, read);
  const isScanning = needsScan(stats?.queues ?? []);
  const scan = usePolling(isScanning ? scanRemainingBacklogs : skipScan, SCAN_EVERY_MS);
  const backlogs = stats && mergeBacklogs(stats.backlogs, scan.value);
  const attention = useAttention(stats?.queues, backlogs, stats?.total?.stalledParents);
  if (status === undefined) {
    return (
      <Page title="Overview">
        <Loading text="Loading cluster status …" problem={problem} />
      </Page>
    );
  }
  const seesNoQueues = status.keyScope?.seesQueues === false && !stats?.queueCount;
  return (
    <Page title="Overview">
      <HealthSummary
        status={status}
        isCurrent={!isStale}
        backlogs={backlogs}
        attention={attention.lists}
      />
      {seesNoQueues ? (
        <NoVisibleQueues />
      ) : stats === undefined || areStatsStale ? (
        <Loading text="Loading queues …" problem={statsProblem} />
      ) : (
        <AttentionLists {...attention} />
      )}
      {isScanning && (scan.value === undefined || scan.problem !== undefined) && (
        <p className="quiet">
          {scan.problem === undefined
            ? "Checking the remaining queues …"
            : `Not all queues could be checked: ${scan.problem.message}`}
        </p>
      )}
      {!seesNoQueues && (
        <StatsPanel
          label="Totals of all queues"
          stats={stats?.total}
          queue={ALL_QUEUES}
          queueCount={stats?.queueCount}
        />
      )}
      <section className="panel" aria-label="Cluster">
        <ClusterDiagram status={status} />
      </section>
    </Page>
  );
}

function watch(signal: AbortSignal): AsyncIterable<ListQueueStatsResponse> {
  const request = { sort: "oldest", descending: true, limit: STREAMED_QUEUES, omitManaged: true };
  return inspectApi.watchQueueStats(request, { signal, ...NO_TIMEOUT });
}

async function read(response: ListQueueStatsResponse, signal: AbortSignal) {
  const { queues, found: queueCount } = response;
  const total = response.ownerTotal ?? response.total;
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
  readonly attention: Attention;
}

/** Shows one sentence if the cluster is healthy, otherwise its problems, most severe first. */
function HealthSummary({ status, isCurrent, backlogs, attention }: HealthSummaryProps): ReactNode {
  const { suspects, deadLetterQueues } = attention;
  const problems = clusterFindings(status);
  const examined = suspects.slice(0, BACKLOGS_EXAMINED_MAX).map(({ queue }) => queue);
  const workers = useWorkerLists(examined, WORKERS_EVERY_MS, suspects);
  const findings = queueFindings(suspects, workers, deadLetterQueues);
  const shown = findings.slice(0, QUEUE_FINDINGS_SHOWN);
  const more = findings.length - shown.length + (backlogs?.omitted ?? 0);
  const ofTopics = useTopicFindings();
  const moreOfTopics = ofTopics.length - TOPIC_FINDINGS_SHOWN;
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
      {isCurrent && problems.length === 0 && <Healthy status={status} />}
      <Notices findings={[...problems, ...ofTopics.slice(0, TOPIC_FINDINGS_SHOWN), ...shown]} />
      {moreOfTopics > 0 && (
        <p className="quiet">
          The <Link to={{ page: "topics" }}>topics</Link> have{" "}
          {plural(moreOfTopics, "more problem")}.
        </p>
      )}
      {more > 0 && (
        <p className="quiet">
          Jobs are also waiting or failing in{" "}
          <Link to={{ page: "queues" }}>{plural(more, "more queue")}</Link>.
        </p>
      )}
    </>
  );
}

function Healthy({ status }: { readonly status: StatusResponse }): ReactNode {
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
      </span>
    </p>
  );
}
