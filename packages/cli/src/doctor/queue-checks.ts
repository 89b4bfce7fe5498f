/** Shows the cluster's verdict on its queues in `kqueuey doctor`. */
import type { ClusterClient, ClusterStatus } from "@kqueuey/client";
import { getQueueHealth, queueRowOf } from "@kqueuey/client/internal";
import {
  type FindingMessage,
  fromFindingMessage,
  type GetQueueHealthResponse,
  KQueueyError,
  type QueueFinding,
  type QueueRanking,
} from "@kqueuey/contract";
import { describeUnknownHealth, diagnosisOf } from "../cluster/queue-diagnoses.ts";
import type { QueueRankings } from "../render/queue-rankings.ts";
import type { Finding } from "./finding.ts";

const where = "queues";
const HIDDEN: Finding = {
  severity: "ok",
  where,
  what: "the queues were not checked, because this access key cannot see them",
  next: "use a key that also has the inspect right: kqueuey key create NAME --allow inspect,metrics",
};

/** The result of checking the queues. */
export interface QueueCheck {
  readonly findings: readonly Finding[];
  /** The number of queues that need attention, but are not among the findings. */
  readonly unlistedCount?: number;
  /** The first queues of each list. It is absent if no queue was listed. */
  readonly rankings?: QueueRankings;
}

/** Checks the queues until `signal` is aborted. A check that cannot be completed is a note, not an error. */
export async function checkQueues(
  client: ClusterClient,
  status: ClusterStatus,
  signal: AbortSignal,
): Promise<QueueCheck> {
  let health: GetQueueHealthResponse;
  try {
    health = await getQueueHealth(client, {}, { signal });
  } catch (cause) {
    const error = signal.aborted
      ? new KQueueyError("UNAVAILABLE", "the check timed out")
      : KQueueyError.from(cause);
    const next =
      error.code === "UNSUPPORTED"
        ? "upgrade the nodes, or run the kqueuey doctor of release 2.0.0"
        : "kqueuey cluster status";
    const what = describeUnknownHealth(error);
    return {
      findings: [{ severity: "ok", where, kind: "unknown", what, next }],
    };
  }
  // The count leaves out managed dead-letter queues, which may be all that a key sees.
  if (health.queueCount + health.findings.length + health.notes.length === 0)
    return { findings: status.seesNoQueues ? [HIDDEN] : [] };
  const findings = [...health.findings.flatMap(toQueueFinding), ...health.notes.map(toFinding)];
  const listed = findings.filter(({ diagnosis }) => diagnosis && !diagnosis.isExpected);
  return {
    findings,
    unlistedCount: health.attentionCount - listed.length,
    rankings: {
      failures: rowsOf(health.failures),
      oldest: rowsOf(health.oldest),
      withoutWorkers: rowsOf(health.withoutWorkers),
    },
  };
}

function toQueueFinding(message: QueueFinding): readonly Finding[] {
  if (message.finding === undefined) return [];
  const finding = toFinding(message.finding);
  // The last line counts a warning as a problem, and a diagnosis as a queue that needs attention.
  const diagnosis = finding.severity === "ok" ? diagnosisOf(message) : undefined;
  return [{ ...finding, ...(diagnosis && { diagnosis }) }];
}

function toFinding(message: FindingMessage): Finding {
  const { subject: _, ...finding } = fromFindingMessage(message);
  return { where, ...finding };
}

function rowsOf(ranking: QueueRanking | undefined): QueueRankings["failures"] {
  return (ranking?.queues ?? []).map((stats) => ({
    ...queueRowOf(stats),
    ...(stats.failedMessages > 0 && { failedMessages: stats.failedMessages }),
  }));
}
