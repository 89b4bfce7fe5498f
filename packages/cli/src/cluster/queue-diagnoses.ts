/** Diagnoses queues for `doctor`, `queue show` and `top`, with a bounded number of calls. */
import type { ClusterClient, PeekedMessage, WorkerList } from "@kqueuey/client";
import {
  BACKLOGS_EXAMINED_MAX,
  type DiagnosedMessage,
  diagnoseQueue,
  isGroupBlocked,
  isLosingJobs,
  mayNeedDiagnosis,
  peeksForDiagnosis,
  type QueueDiagnosis,
} from "@kqueuey/contract";
import type { QueueRow } from "../render/dead-letters.ts";
import type { Diagnoses } from "../render/workers.ts";
import { ignoreUnlessCancelled } from "./queue-stats.ts";

/** An unavailable partition must not delay a command for long. */
const TIMEOUT_MS = 3_000;

/** Diagnoses the 50 most suspicious queues. `unblocked` names those of them that have no blocked message group. */
export async function diagnoseQueues(
  client: ClusterClient,
  rows: readonly QueueRow[],
  signal: AbortSignal,
): Promise<Diagnoses & { readonly unblocked: ReadonlySet<string> }> {
  const named = new Set(
    rows.flatMap(({ name, deadLetterQueue = name }) =>
      deadLetterQueue === name ? [] : deadLetterQueue,
    ),
  );
  const suspects = rows
    .map((row) => ({ ...row, isDeadLetterQueue: named.has(row.name) }))
    .filter(mayNeedDiagnosis)
    .sort((a, b) => urgencyOf(b) - urgencyOf(a) || b.available - a.available);
  let unexamined = Math.max(0, suspects.length - BACKLOGS_EXAMINED_MAX);
  const unblocked = new Set<string>();
  const found = await Promise.all(
    suspects.slice(0, BACKLOGS_EXAMINED_MAX).map(async (row) => {
      const list = await client
        .listWorkers(row.name, { signal, timeoutMs: TIMEOUT_MS })
        .catch(ignoreUnlessCancelled);
      const { diagnosis, isBlocked } = await diagnoseRow(client, row, list, signal);
      if (!isBlocked) unblocked.add(row.name);
      if (diagnosis === undefined && list?.work === undefined) unexamined += 1;
      return diagnosis === undefined ? [] : { queue: row.name, ...diagnosis };
    }),
  );
  const diagnoses = found.flat().sort((a, b) => (a.isExpected ? 1 : 0) - (b.isExpected ? 1 : 0));
  return { diagnoses, unexamined, unblocked };
}

/** A loss is the most urgent. Failures and busy workers are less often deliberate than absent workers. */
function urgencyOf(row: QueueRow): number {
  const { deletedPerSecond, inFlight, workers = 0, recentFailures = 0 } = row;
  if (isLosingJobs(row)) return 3;
  if (row.stalledParents !== undefined) return 2;
  return deletedPerSecond > 0 ? 0 : 1 + Math.sign(inFlight + workers + recentFailures);
}

/** Diagnoses one queue. If its first message is read, that overrides `isDeadLetterQueue`. */
export async function diagnoseRow(
  client: ClusterClient,
  row: QueueRow & { readonly isDeadLetterQueue: boolean },
  list: WorkerList | undefined,
  signal: AbortSignal,
): Promise<{ readonly diagnosis: QueueDiagnosis | undefined; readonly isBlocked: boolean }> {
  // A caller that may not list the workers may not peek either, and every refusal is audited.
  const peeks = peeksForDiagnosis(row).filter(({ state }) => list !== undefined || state === "all");
  const messages = await Promise.all(
    peeks.map(({ state, ...peek }) =>
      client.peekMessages(row.name, {
        signal,
        timeoutMs: TIMEOUT_MS,
        state: state === "ready" ? "available" : state,
        ...peek,
      }),
    ),
  ).then((pages) => pages.flatMap((page) => page.messages), ignoreUnlessCancelled);
  const evidence = messages?.map(evidenceOf);
  const first = messages?.[0];
  const isDeadLetterQueue =
    first === undefined ? row.isDeadLetterQueue : listCommandOf(first) !== undefined;
  return {
    diagnosis: diagnoseQueue({ ...row, isDeadLetterQueue }, list, evidence),
    isBlocked: isGroupBlocked(row, list, evidence),
  };
}

/**
 * Returns the command that lists the queue's dead letters, or undefined if its first message is not one. A queue that
 * the caller may not read counts as an ordinary queue.
 */
export async function deadLetterCommandOf(
  client: ClusterClient,
  queue: string,
  signal: AbortSignal,
): Promise<string | undefined> {
  const options = { state: "all", limit: 1, bodyBytes: 0, signal, timeoutMs: TIMEOUT_MS } as const;
  const page = await client.peekMessages(queue, options).catch(() => signal.throwIfAborted());
  return listCommandOf(page?.messages[0]);
}

function listCommandOf(first: PeekedMessage | undefined): string | undefined {
  if (first?.deadLetterSource !== undefined) return `kqueuey dlq list ${first.deadLetterSource}`;
  // A stored dead letter from release 0.1.0 is a copy that a worker sent, and has this attribute.
  return first?.attributes["DeadLetterSource"] === undefined ? undefined : "kqueuey dlq list";
}

/** The diagnosis uses the field names of the native API, which the console reads too. */
function evidenceOf(message: PeekedMessage): DiagnosedMessage {
  return { ...message, receiveCount: message.attempts, lastFailure: message.lastError };
}
