/** The check of `kqueuey doctor` for queues that delete jobs after four days. */
import type { ClusterClient } from "@kqueuey/client";
import { SQS_RETENTION_MS } from "@kqueuey/contract";
import { type Finding, formatNames } from "./finding.ts";

/** The number of queues that one printed command changes. */
const LISTED_MAX = 100;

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
