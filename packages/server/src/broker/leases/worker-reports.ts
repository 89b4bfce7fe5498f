/**
 * Passes what a worker says about itself to the leaders of its queue. A report is an engine request of its own, because
 * a receive may wait at this node, and a worker may have no lease to renew.
 */
import { routeOfRequestId } from "@kqueuey/contract";
import { WORKER_BYTES_MAX } from "@kqueuey/queue";
import type { ReportRequest } from "@kqueuey/replica";
import type { CallContext, WorkerDetails } from "../broker.ts";
import type { CallEngine } from "../calls/call-engine.ts";
import { callEngine } from "../calls/engine-call.ts";
import { type Holder, holdersOf, holdersOnRoute } from "../calls/holders.ts";
import type { QueueLocation } from "../calls/queue-directory.ts";
import { truncateText } from "./receipt-commands.ts";

/** About 35 years. A longer uptime is cut, so that it fits every wire format. */
const UPTIME_MS_MAX = 2 ** 40;
/** Nearly every process starts its workers within this time. */
const NEW_PROCESS_MS = 30_000;

/** Identifies a worker by the name that it gives, or else by its access key and address. */
export function workerOf(
  { principal, from }: Pick<CallContext, "principal" | "from">,
  { worker = "" }: WorkerDetails,
): ReportRequest["worker"] {
  const text = worker || (from === undefined ? principal : `${principal}@${from}`);
  return { text: truncateText(text, WORKER_BYTES_MAX), isName: worker !== "" };
}

/**
 * Returns the partitions that get a report without leases. One of each generation is enough, and keeps idle workers
 * cheap. A new process reports to all, because any of them may have leases of a crashed predecessor with its name.
 */
export function reportHoldersOf(
  location: QueueLocation,
  { worker = "", report }: WorkerDetails,
): readonly Holder[] {
  const isNew = report !== undefined && report.uptimeMs < NEW_PROCESS_MS;
  return isNew ? holdersOf(location) : holdersOnRoute(location, routeOfRequestId(worker));
}

/** Sends a report to one leader. */
export async function sendReport(
  engine: CallEngine,
  context: CallContext,
  { group, queueId }: Holder,
  details: WorkerDetails & Partial<Pick<ReportRequest, "leases">>,
): Promise<void> {
  const { report, leases = [] } = details;
  await callEngine(engine, group, {
    kind: "report",
    queueId,
    worker: workerOf(context, details),
    report: report && {
      ...report,
      host: truncateText(report.host, WORKER_BYTES_MAX),
      uptimeMs: Math.min(report.uptimeMs, UPTIME_MS_MAX),
    },
    leases,
    caller: context.signal,
  });
}

/** Like `sendReport`, beside a call that must neither wait for the report nor fail with it. */
export function startReport(...args: Parameters<typeof sendReport>): void {
  sendReport(...args).catch(() => undefined);
}
