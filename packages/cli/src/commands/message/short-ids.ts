/**
 * Expands short message ids, which are the first eight or more characters of an id. The cluster indexes only whole ids,
 * so the expansion lists the messages. It always lists all of them, because a later one can make a short id ambiguous.
 */
import type { ClusterClient, DeadLetterSelection, PeekState } from "@kqueuey/client";
import { type ErrorCode, KQueueyError } from "@kqueuey/contract";

/** The messages among which a short id must be unique. */
export interface IdScope {
  readonly from: string | DeadLetterSelection;
  /** A state after the first is skipped if the queue does not have it, or if the caller may not read it. */
  readonly states: readonly PeekState[];
  /** Names those messages in an error. */
  readonly description: string;
}

const SHORT_ID = /^[\da-f]{8}(?:-[\da-f-]{0,26})?$/i;
const PAGE_SIZE = 100;
/** Limits the listing to 100,000 messages in each state. */
const PAGES_MAX = 1_000;
const SKIPPED: readonly ErrorCode[] = ["INVALID_ARGUMENT", "ACCESS_DENIED"];

/** Expands an id among the messages of a queue, its dead letters and its history. */
export async function expandId(
  client: ClusterClient,
  queue: string,
  id: string,
  signal: AbortSignal,
): Promise<string> {
  const description = `the messages, dead letters and history of ${queue}`;
  const scope: IdScope = { from: queue, states: ["all", "dead", "finished"], description };
  const [expanded = id] = await expandIds(client, scope, [id], signal);
  return expanded;
}

/** Replaces each short id with the whole id. Throws unless each of them matches exactly one message. */
export async function expandIds(
  client: ClusterClient,
  scope: IdScope,
  ids: readonly string[],
  signal: AbortSignal,
): Promise<readonly string[]> {
  const shortIds = ids.filter((id) => SHORT_ID.test(id));
  if (shortIds.length === 0) return ids;
  const matches = new Map(shortIds.map((id) => [id.toLowerCase(), new Set<string>()]));
  const lengths = new Set(shortIds.map(({ length }) => length));
  for (const state of scope.states) {
    for await (const id of listIds(client, scope, state, signal))
      for (const length of lengths) matches.get(id.slice(0, length))?.add(id);
  }
  return ids.map((id) => {
    const candidates = [...(matches.get(id.toLowerCase()) ?? [id])];
    const [first] = candidates;
    if (first !== undefined && candidates.length === 1) return first;
    throw refusal(
      first === undefined
        ? `no id starts with ${id} among ${scope.description}`
        : `the short id ${id} is ambiguous, because it matches ${candidates.join(" and ")}`,
    );
  });
}

async function* listIds(
  client: ClusterClient,
  { from, states, description }: IdScope,
  state: PeekState,
  signal: AbortSignal,
): AsyncGenerator<string> {
  let after = 0;
  for (let pages = 0; pages < PAGES_MAX; pages++) {
    const isOptional = pages === 0 && state !== states[0];
    const page = await client
      .peekMessages(from, { state, after, limit: PAGE_SIZE, bodyBytes: 0, signal })
      .catch((error: unknown) => {
        if (isOptional && KQueueyError.is(error) && SKIPPED.includes(error.code)) return undefined;
        throw error;
      });
    if (page === undefined) return;
    yield* page.messages.map(({ id }) => id);
    if (page.nextAfter === undefined) return;
    after = page.nextAfter;
  }
  throw refusal(
    `there are too many messages to check that a short id is unique among ${description}`,
  );
}

function refusal(problem: string): KQueueyError {
  return new KQueueyError("INVALID_ARGUMENT", `${problem}; nothing was changed: give the whole id`);
}
