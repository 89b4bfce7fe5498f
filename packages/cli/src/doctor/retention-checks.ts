/**
 * The checks of `kqueuey doctor` that concern how long messages stay: queues that delete jobs after four days, and dead
 * letters that use up the memory because nothing removes them.
 */
import type { ClusterClient, ClusterStatus } from "@kqueuey/client";
import { ownerOfManagedQueue, SQS_RETENTION_MS } from "@kqueuey/contract";
import { readQueueStats, sizeOf } from "../cluster/queue-stats.ts";
import type { QueueRow } from "../render/dead-letters.ts";
import { formatCount } from "../render/table.ts";
import { type Finding, formatNames } from "./finding.ts";
import { parseMetrics } from "./metric-checks.ts";

/** What the check of dead letters reads from the cluster. */
export interface DeadLetterCheckDeps {
  readonly client: ClusterClient;
  readonly status: ClusterStatus;
  readonly signal: AbortSignal;
  /** Returns the metrics of a node, without the series of single queues. */
  metricsOf(node: number): Promise<string>;
}

/** The number of queues that one printed command changes. */
const LISTED_MAX = 100;
/** The part of the memory budget from which dead letters are reported. Sends are refused from four fifths. */
const BUDGET_PART = 0.25;

/**
 * Names the queues with a retention of four days, which was every queue's default before release 2.0.0. It is a note,
 * because the period may have been chosen. If the queues cannot be listed, other checks report the cause.
 */
export async function checkDefaultRetention(
  client: ClusterClient,
  signal: AbortSignal,
): Promise<readonly Finding[]> {
  const query = { retentionMs: SQS_RETENTION_MS, limit: LISTED_MAX, signal };
  const page = await client.listQueues(query).catch(() => undefined);
  if (page === undefined || page.queues.length === 0) return [];
  const names =
    page.nextAfter === undefined ? formatNames(page.queues) : `more than ${LISTED_MAX} queues`;
  const again = page.nextAfter === undefined ? "" : ", and then run kqueuey doctor for the others";
  const what = `a job that has waited for four days is deleted in ${names}`;
  const next = `unless an SQS application expects that period, keep their jobs and dead letters${again} (where Terraform manages a queue, first add message_retention_seconds to its ignore_changes): kqueuey queue set ${page.queues.join(" ")} --retention off`;
  return [{ severity: "ok", where: "queues", what, next }];
}

/** Warns when the dead letters of all queues together take a large part of any node's memory budget. */
export async function checkDeadLetterMemory(
  deps: DeadLetterCheckDeps,
): Promise<readonly Finding[]> {
  const nodes = deps.status.nodes.filter(({ healthy }) => healthy);
  const texts = await Promise.all(nodes.map(({ id }) => deps.metricsOf(id).catch(() => "")));
  const parts = texts.map((text) => {
    const value = parseMetrics(text);
    const budgetBytes = value("kqueuey_job_memory_limit_bytes") ?? Number.POSITIVE_INFINITY;
    return (value("kqueuey_dead_letter_memory_bytes") ?? 0) / budgetBytes;
  });
  const part = Math.max(0, ...parts);
  if (part <= BUDGET_PART) return [];
  const stores = await readDeadLetterQueues(deps).catch(() => []);
  const total = stores.reduce((sum, store) => sum + sizeOf(store), 0);
  // The caller's key may not see those queues.
  const subject = total === 0 ? "dead letters" : `${formatCount(total)} dead letters`;
  const what = `${subject} take ${Math.round(part * 100)} % of a node's memory budget, and from 80 % their sources refuse sends`;
  // A retention on a queue that the user has chosen could also delete live jobs.
  const managed = stores.find(({ name }) => ownerOfManagedQueue(name) !== undefined);
  const next = `redrive or purge them (kqueuey dlq list), or let them expire: kqueuey queue set ${managed?.name ?? "QUEUE.dead"} --retention 14d`;
  return [{ severity: "warning", where: "queues", what, next }];
}

/** Returns the queues that store the dead letters of other queues, the largest first. */
async function readDeadLetterQueues({
  client,
  signal,
}: DeadLetterCheckDeps): Promise<readonly QueueRow[]> {
  const { queues } = await readQueueStats(client, { signal });
  const named = new Set(queues.map(({ deadLetterQueue }) => deadLetterQueue));
  return queues
    .filter(({ name }) => named.has(name) || ownerOfManagedQueue(name) !== undefined)
    .sort((one, other) => sizeOf(other) - sizeOf(one));
}
