/** Asks the cluster which dead letters a target means, describes them, and finds single ones among them. */
import type {
  ClusterClient,
  DeadLetterCount,
  DeadLetterDescription,
  DeadLetterSelection,
  Explanation,
  PeekedMessage,
} from "@kqueuey/client";
import { deadLetterCallsOf } from "@kqueuey/client/internal";
import { describeExpiredLease, KQueueyError } from "@kqueuey/contract";
import { formatDeadLetters, formatSource } from "../../render/dead-letters.ts";
import { formatCount } from "../../render/table.ts";
import { expandIds } from "../message/short-ids.ts";
import { formatTarget, queueOf, type Target } from "./target.ts";

/** The dead letters that the cluster has counted. A command acts on exactly these. */
export interface Selected extends DeadLetterDescription {
  readonly selection: DeadLetterSelection;
}

/** A description of several sources names only the largest. */
const NAMED_SOURCES_MAX = 5;

/** Counts the dead letters of a target. Throws if the target is ambiguous or cannot have any. */
export async function select(
  client: ClusterClient,
  target: Target,
  options: { readonly signal: AbortSignal; readonly isForPurge?: boolean },
): Promise<Selected> {
  const description = await deadLetterCallsOf(client)
    .describe(target, options)
    .catch((error: unknown) => {
      throw isUnsupported(error) ? olderNodesError(error) : error;
    });
  return requireSelection(target, description);
}

/** Returns a description that has a selection. Throws if the target cannot have dead letters. */
export function requireSelection(target: Target, description: DeadLetterDescription): Selected {
  const { selection } = description;
  if (selection !== undefined) return { ...description, selection };
  const queue = queueOf(target);
  const text = `queue ${queue} has no dead letters, because its attempts are unlimited: limit them with \`kqueuey queue set ${queue} --attempts 25\``;
  const elsewhere = describeElsewhere(description).trimEnd().replaceAll("\n", "; ");
  throw new KQueueyError("INVALID_ARGUMENT", elsewhere === "" ? text : `${text}; ${elsewhere}`);
}

/** Whether a call has failed because a node is too old for it. */
export function isUnsupported(error: unknown): error is KQueueyError {
  return KQueueyError.is(error) && error.code === "UNSUPPORTED";
}

function olderNodesError(cause: KQueueyError): KQueueyError {
  const text = `${cause.message}; until then, use the kqueuey command of release 2.0.0 for dead letters`;
  return new KQueueyError("UNSUPPORTED", text, { cause, details: cause.details });
}

/** Returns "of orders" for the letters of one source, and "in failed" for those of all sources. */
export function formatPlace({ store, source }: DeadLetterSelection): string {
  return source === undefined ? `in ${store}` : `of ${source}`;
}

/** Describes the letters for a confirmation, such as "3 dead letters in failed (2 of orders, 1 of mails)". */
export function describeSelected({ selection, count, sources }: Selected): string {
  const { store, source } = selection;
  if (source !== undefined) return `${formatDeadLetters(count)} of queue ${source}`;
  return `${formatDeadLetters(count)} in queue ${store}${describeSources(sources)}`;
}

function describeSources(sources: readonly DeadLetterCount[]): string {
  const parts = sources
    .slice(0, NAMED_SOURCES_MAX)
    .map((each) => `${formatCount(each.count)} of ${formatSource(each)}`);
  const rest = sources.slice(NAMED_SOURCES_MAX).reduce((sum, { count }) => sum + count, 0);
  if (rest > 0) parts.push(`${formatCount(rest)} of further queues`);
  return parts.length === 0 ? "" : ` (${parts.join(", ")})`;
}

/** Returns a line for each other queue that holds dead letters of the same source. */
export function describeElsewhere({ elsewhere }: DeadLetterDescription): string {
  const lines = elsewhere.map(
    ({ source, store, count }) =>
      `${source} also has ${formatDeadLetters(count)} in ${store}: kqueuey dlq list ${formatTarget({ source, store })}\n`,
  );
  return lines.join("");
}

/** Expands short ids among the selected dead letters. Throws if one is unknown or ambiguous. */
export function expandDeadLetterIds(
  client: ClusterClient,
  selection: DeadLetterSelection,
  ids: readonly string[],
  signal: AbortSignal,
): Promise<readonly string[]> {
  const description = `the dead letters ${formatPlace(selection)}`;
  return expandIds(client, { from: selection, states: ["all"], description }, ids, signal);
}

/** Returns one of the selected dead letters with its failed attempts, or undefined for any other id. */
export async function findDeadLetter(
  client: ClusterClient,
  selection: DeadLetterSelection,
  query: { readonly id: string; readonly bodyBytes: number; readonly signal: AbortSignal },
): Promise<{ readonly message: PeekedMessage; readonly job: Explanation["job"] } | undefined> {
  const { id, ...options } = query;
  const { signal } = query;
  const { sequence, job } = await client.explainMessage(selection.store, id, { signal });
  if (sequence === undefined) return undefined;
  // The page also has the messages of other partitions that have the same sequence number.
  const page = await client.peekMessages(selection, { after: sequence - 1, limit: 1, ...options });
  const message = page.messages.find((each) => each.id === id.toLowerCase());
  return message && { message, job };
}

/** Returns why a dead letter failed. */
export function reasonOf(message: PeekedMessage): string {
  const { lastError, attributes, attempts: receiveCount, deadLetterSource, job } = message;
  const declared = attributes["DeadLetterReason"];
  if (lastError === undefined && typeof declared === "string") return declared;
  const attempts = (job?.attempts ?? []).map(({ number, error }) => ({ number, failure: error }));
  const attempted = { deadLetterSource, lastFailure: lastError, receiveCount, job: { attempts } };
  const reason = describeExpiredLease(attempted) ?? lastError;
  if (reason !== undefined) return reason;
  return `no success after ${receiveCount} ${receiveCount === 1 ? "attempt" : "attempts"}`;
}
