/** The console's start page, which summarises the cluster's health and the load on its queues. */
import type {
  GetQueueHealthResponse,
  ListQueueStatsResponse,
  StatusResponse,
} from "@kqueuey/contract";
import type { ReactNode } from "react";
import { inspectApi, NO_TIMEOUT } from "../../api/clients.ts";
import { useCluster } from "../../api/cluster.ts";
import { useStream } from "../../api/live.ts";
import { type FindingsByNode, useNodeFindings } from "../../api/node-findings.ts";
import { Link } from "../../components/link.tsx";
import { Loading, Notices, NoVisibleQueues } from "../../components/notice.tsx";
import { StatsPanel } from "../../components/stats-panel.tsx";
import { clusterFindings, spareNodesOf } from "../../health/findings.ts";
import { areNodesJudged, describeShortEvidence } from "../../health/node-health.ts";
import { queueNotices, unknownHealthOf, useQueueHealth } from "../../health/queue-health.ts";
import { useTopicFindings } from "../../health/topic-findings.ts";
import { ALL_QUEUES, recordSample } from "../../stats/samples.ts";
import { count, plural } from "../../text/format.ts";
import { ClusterDiagram } from "../cluster/cluster-diagram.tsx";
import { Page } from "../page.tsx";
import { AttentionLists } from "./attention-lists.tsx";

const QUEUE_FINDINGS_SHOWN = 8;
const TOPIC_FINDINGS_SHOWN = 4;

/** Shows the cluster's health, the queues that need attention, the total statistics and a diagram of the nodes. */
export function Overview(): ReactNode {
  const { value: status, problem, isStale } = useCluster();
  const { value: stats } = useStream(watch, read);
  const health = useQueueHealth("");
  const byNode = useNodeFindings(isStale ? undefined : status);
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
      <HealthSummary status={status} isCurrent={!isStale} byNode={byNode} health={health.value} />
      {unknownHealthOf(health).map((text) => (
        <p key={text} className="quiet">
          {text}
        </p>
      ))}
      {seesNoQueues ? (
        <NoVisibleQueues />
      ) : health.value === undefined ? (
        health.problem === undefined && <Loading text="Loading queues …" problem={undefined} />
      ) : (
        <AttentionLists health={health.value} />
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
        <ClusterDiagram status={status} findings={byNode} />
      </section>
    </Page>
  );
}

/** Streams the totals, which accompany any page of statistics. */
function watch(signal: AbortSignal): AsyncIterable<ListQueueStatsResponse> {
  const request = { limit: 1, omitManaged: true };
  return inspectApi.watchQueueStats(request, { signal, ...NO_TIMEOUT });
}

function read(response: ListQueueStatsResponse) {
  const total = response.ownerTotal ?? response.total;
  if (total !== undefined) recordSample({ ...total, queue: ALL_QUEUES }, Date.now());
  return { queueCount: response.found, total };
}

interface HealthSummaryProps {
  readonly status: StatusResponse;
  /** False while the status cannot be refreshed, in which case the cluster's health is unknown. */
  readonly isCurrent: boolean;
  readonly byNode: FindingsByNode;
  /** The verdict on the queues, whose problems do not make the cluster itself unhealthy. */
  readonly health: GetQueueHealthResponse | undefined;
}

/** Shows one sentence if the cluster is healthy, otherwise its problems, most severe first. */
function HealthSummary({ status, isCurrent, byNode, health }: HealthSummaryProps): ReactNode {
  const problems = clusterFindings(status, byNode);
  // Dead letters have a list of their own, and a queue's diagnosis stands for its other findings.
  const diagnoses = health?.findings.filter(({ cause }) => cause !== "") ?? [];
  const shown = queueNotices(diagnoses.slice(0, QUEUE_FINDINGS_SHOWN));
  const more = (health?.diagnosedCount ?? 0) - shown.length;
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
      {isCurrent && problems.length === 0 && areNodesJudged(status, byNode) && (
        <Healthy status={status} byNode={byNode} />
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
          Jobs are also waiting or failing in{" "}
          <Link to={{ page: "queues" }}>{plural(more, "more queue")}</Link>.
        </p>
      )}
    </>
  );
}

function Healthy({ status, byNode }: Pick<HealthSummaryProps, "status" | "byNode">): ReactNode {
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
        {spare > 0 && ` It can tolerate the failure of ${any} of them.`}{" "}
        {describeShortEvidence(byNode)}
      </span>
    </p>
  );
}
