/** Reads the cluster's diagnoses of queues for `doctor`, `queue show` and `top`, which have no rules of their own. */
import type { ClusterClient } from "@kqueuey/client";
import { getQueueHealth } from "@kqueuey/client/internal";
import { KQueueyError, type QueueFinding } from "@kqueuey/contract";
import type { Diagnoses, QueueDiagnosis } from "../render/diagnoses.ts";

/** The cluster responds within this time even if some of its leaders do not. */
const TIMEOUT_MS = 8_000;

/** Returns the diagnoses of one queue, or of the queues that match a search. `queueCount` is their expected number. */
export async function readDiagnoses(
  client: ClusterClient,
  request: { readonly queue: string } | { readonly search: string },
  { queueCount, signal }: { readonly queueCount: number; readonly signal: AbortSignal },
): Promise<Diagnoses> {
  try {
    const health = await getQueueHealth(client, request, { signal, timeoutMs: TIMEOUT_MS });
    const diagnoses = health.findings.flatMap((finding) => diagnosisOf(finding) ?? []);
    const unexamined = health.unknownCount + health.diagnosedCount - diagnoses.length;
    return { diagnoses, unexamined, notes: health.notes.map(({ what }) => what) };
  } catch (error) {
    if (!KQueueyError.is(error) || error.code === "CANCELLED") throw error;
    return { diagnoses: [], unexamined: queueCount, notes: [describeUnknownHealth(error)] };
  }
}

/** Returns the finding as a diagnosis, unless it says something other than why jobs are not running. */
export function diagnosisOf({
  finding,
  cause,
  facts,
  isExpected,
}: QueueFinding): (QueueDiagnosis & { readonly queue: string }) | undefined {
  if (finding === undefined || cause === "") return undefined;
  const { subject: queue, kind, next } = finding;
  return { queue, kind, cause, facts, next, ...(isExpected && { isExpected }) };
}

/** Says why there is no verdict after `GetQueueHealth` has failed. */
export function describeUnknownHealth({ code, message }: KQueueyError): string {
  const why = code === "UNSUPPORTED" ? "a node of release 2.0.0 cannot judge it" : message;
  return `the health of the queues is unknown: ${why}`;
}
