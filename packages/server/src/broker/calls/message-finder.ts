/** Finds a message by its id, in any partition of its queue or of that queue's dead-letter queue. */
import { equalBytes, must } from "@kqueuey/base";
import { KQueueyError } from "@kqueuey/contract";
import { type CatalogueEntry, messageId, messageIdBytes, PARTIAL_SEARCH } from "@kqueuey/queue";
import type { InspectedMessage, InspectQuery, InspectResult } from "@kqueuey/replica";
import type { CallContext } from "../broker.ts";
import { withChildSignal } from "../call-signal.ts";
import { callEngine, ignoreNotFound, queueNotFound, unexpectedReply } from "./engine-call.ts";
import { type Holder, holdersOf } from "./holders.ts";
import type { MessageCalls, QueueCalls } from "./queue-calls.ts";
import type { QueueLocation } from "./queue-directory.ts";

/** One attempt of a call on a queue. */
export interface QueueCall {
  readonly context: CallContext;
  readonly queue: string;
  readonly location: QueueLocation;
}

/** What a queue or partition knows about a message. */
export interface FoundMessage {
  readonly response: Extract<InspectResult, { kind: "explained" }>;
  /** The queue or partition that holds the message, or else the one that responded. */
  readonly where: Holder;
  /** Set if a search has given up, so that the message may exist although it was not found. */
  readonly isPartial?: boolean;
}

/** The query that is sent to each partition. */
interface Search {
  readonly kind: "explain" | "find";
  readonly id: Uint8Array;
}

/** Stands in for the response of a queue or partition that has given up its search. */
const NOT_FOUND: FoundMessage["response"] = {
  kind: "explained",
  why: {
    deadLetterQueue: undefined,
    ahead: 0,
    isAheadInGroups: false,
    isNoisy: false,
    isFull: false,
  },
  message: undefined,
  blocker: undefined,
  waiting: 0,
  lastReceiveAgoMs: undefined,
};

/** Parses a message id. Throws INVALID_ARGUMENT if the text is not one. */
export function parseMessageId(id: string): Uint8Array {
  const bytes = messageIdBytes(id);
  if (bytes !== undefined) return bytes;
  const text = `"${id.slice(0, 100)}" is not a message id: expected a UUID as returned by send or peek`;
  throw new KQueueyError("INVALID_ARGUMENT", text);
}

/** Creates the error of a call whose result depends on a search that has given up. */
export function partialSearchError(): KQueueyError {
  return new KQueueyError("LIMIT_REACHED", PARTIAL_SEARCH);
}

/**
 * Asks the queue's group about a message. A leader also searches the dead-letter queue, but only in its own group. The
 * other group is asked second, so a message that is moving there cannot be missed. The response is certain to have the
 * message's place in the order of delivery only with `needsOrder`, because counting the messages ahead is costly.
 */
export async function findMessage(
  calls: QueueCalls,
  call: QueueCall,
  id: Uint8Array,
  { needsOrder = false }: { readonly needsOrder?: boolean } = {},
): Promise<FoundMessage> {
  const { context, queue, location } = call;
  const query: Search = { kind: needsOrder ? "explain" : "find", id };
  if (location.partitions !== undefined) await calls.confirmLocation(context, queue, location);
  const here = await search(calls, call, query);
  const { response } = here;
  if (response.message !== undefined || hasExpired(here)) return here;
  const target = await locateDeadLetterQueue(calls, call);
  if (target === undefined) return here;
  if (target.group === location.group && target.partitions === undefined) return here;
  const there = await search(calls, { context, queue: target.name, location: target }, query).catch(
    ignoreNotFound,
  );
  const { message, why: whyThere } = there?.response ?? {};
  if (there !== undefined && (hasExpired(there) || there.isPartial === true)) return there;
  // The message may have moved on to the dead-letter queue's own dead-letter queue, which this call does not cover.
  if (there === undefined || message === undefined || whyThere?.deadLetterQueue !== undefined)
    return here;
  const why = { ...response.why, deadLetterQueue: target.queueId };
  return { response: { ...response, why, message }, where: there.where };
}

/**
 * Returns the message if a partition of the queue has it at `sequence`. Unlike `findMessage`, this needs no scan for a
 * message that was moved into the queue. It ignores errors, because the caller continues with `findMessage`.
 */
export function findAtSequence(
  calls: QueueCalls,
  { context, location }: QueueCall,
  id: Uint8Array,
  sequence: number,
): Promise<{ readonly message: InspectedMessage; readonly where: Holder } | undefined> {
  const peek = { kind: "peek", order: "all", after: sequence - 1, limit: 1, bodyBytes: 0 } as const;
  const responses = holdersOf(location).map(async (where) => {
    const page = await inspect(calls, context, where, { queueId: where.queueId, ...peek });
    const message = page.kind === "peeked" ? page.messages[0] : undefined;
    if (message === undefined) return undefined;
    const { originQueue, originSequence } = message.view;
    const actual = messageId(calls.secret.get().bytes, originQueue, originSequence);
    return equalBytes(parseMessageId(actual), id) ? { message, where } : undefined;
  });
  return firstMatch(responses, (found) => found !== undefined);
}

/** Returns the dead-letter queue of a queue, unless it has none or is its own. */
export async function locateDeadLetterQueue(
  { directory }: QueueCalls,
  { context, queue, location }: QueueCall,
): Promise<CatalogueEntry | undefined> {
  const { deadLetter } = await directory.attributesAtLeader(queue, location, context.signal);
  if (deadLetter === undefined || deadLetter.queueId === location.queueId) return undefined;
  return directory.locate(deadLetter.queueId, context.signal);
}

/**
 * Asks every partition of a queue about a message, and returns the response that says the most. If one partition has
 * the message, the searches of the others are cancelled.
 */
function search(calls: QueueCalls, call: QueueCall, query: Search): Promise<FoundMessage> {
  if (call.location.partitions === undefined) return askHolders(calls, call, query);
  return withChildSignal(call.context.signal, (signal) =>
    askHolders(calls, { ...call, context: { ...call.context, signal } }, query),
  );
}

async function askHolders(
  calls: QueueCalls,
  { context, queue, location }: QueueCall,
  query: Search,
): Promise<FoundMessage> {
  const responses = holdersOf(location).map(async ({ group, queueId }): Promise<FoundMessage> => {
    const response = await inspect(calls, context, { group }, { queueId, ...query }).catch(
      ignorePartialSearch,
    );
    if (response === undefined)
      return { response: NOT_FOUND, where: { group, queueId }, isPartial: true };
    if (response.kind !== "explained") throw unexpectedResponse(response, queue);
    return { response, where: { group, queueId: response.why.deadLetterQueue ?? queueId } };
  });
  const withMessage = await firstMatch(responses, ({ response }) => response.message !== undefined);
  if (withMessage !== undefined) return withMessage;
  const all = await Promise.all(responses);
  return (
    all.find(hasExpired) ??
    all.find(({ isPartial }) => isPartial === true) ??
    all.find(({ response }) => response.why.fate !== undefined) ??
    must(all.at(-1), "a partition")
  );
}

function ignorePartialSearch(error: unknown): undefined {
  if (KQueueyError.is(error) && error.code === "LIMIT_REACHED") return undefined;
  throw error;
}

/** An expiry is final, whereas a message that was removed from one queue or partition may be in another. */
function hasExpired({ response: { why } }: FoundMessage): boolean {
  return why.fate === "expired" || why.fate === "ttl-expired";
}

/** Sends a read-only query to the leader of a group. */
export async function inspect(
  { engine }: Pick<MessageCalls, "engine">,
  context: CallContext,
  { group }: Pick<QueueLocation, "group">,
  query: InspectQuery,
): Promise<InspectResult> {
  const reply = await callEngine(engine, group, { kind: "inspect", query, caller: context.signal });
  if (reply.kind !== "inspected") throw unexpectedReply(reply);
  return reply.result;
}

/** Resolves with the first value that matches, or with undefined once all promises have settled without one. */
export function firstMatch<T>(
  promises: readonly Promise<T>[],
  matches: (value: T) => boolean,
): Promise<T | undefined> {
  return new Promise((resolve) => {
    const checks = promises.map(async (promise) => {
      const value = await promise;
      if (matches(value)) resolve(value);
    });
    void Promise.allSettled(checks).then(() => resolve(undefined));
  });
}

/** Creates the error for a query's response of the wrong kind. */
export function unexpectedResponse(response: InspectResult, queue: string): KQueueyError {
  if (response.kind === "no-queue") return queueNotFound(queue);
  return new KQueueyError(
    "INTERNAL",
    `unexpected inspect response of kind "${response.kind}": please report this bug`,
  );
}
