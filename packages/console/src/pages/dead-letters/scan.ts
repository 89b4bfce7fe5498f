/**
 * Loads dead letters in bulk, and searches them. The cluster has no index of failure reasons, so the browser groups a
 * bounded number of messages. Only the node decides what matches a search, as it does for the command line.
 */
import type { DeadLetterSelection, PeekedMessage } from "@kqueuey/contract";
import { inspectApi } from "../../api/clients.ts";
import type { Peek, PeekQuery } from "../../messages/peek.ts";

/** The number of messages that one scan loads. */
export const SCAN_MESSAGES_MAX = 5_000;
/** How much of each body a scan loads. */
const SCAN_BODY_BYTES = 2_048;
const PAGE_SIZE = 100;
/** A page of large messages is shorter, because the leader reads at most 4 MiB for it. This bounds that reading. */
const PAGES_MAX = SCAN_MESSAGES_MAX / PAGE_SIZE;

/** Loads the dead letters after `query.after`, oldest first. The result has a cursor if the scan reached its bound. */
export async function scanDeadLetters(query: PeekQuery, signal: AbortSignal): Promise<Peek> {
  const letters: PeekedMessage[] = [];
  let { after } = query;
  for (let pages = 1; ; pages++) {
    const request = { ...query, after, limit: PAGE_SIZE, bodyBytes: SCAN_BODY_BYTES };
    const { messages, nextAfter, queue } = await inspectApi.peekMessages(request, { signal });
    // A message that is moving has already been redriven.
    letters.push(...messages.filter(({ state }) => state !== "moving"));
    if (nextAfter === undefined || pages === PAGES_MAX) {
      return { messages: letters, nextAfter, queue, atMs: Date.now() };
    }
    after = nextAfter;
  }
}

/** The result of a search among the loaded dead letters. */
export interface LetterMatches {
  readonly ids: ReadonlySet<string>;
  readonly partlySearched: number;
}

/** Finds the dead letters that contain `search`, as far as they are loaded. */
export async function searchLetters(
  query: { readonly selection: DeadLetterSelection; readonly search: string },
  loaded: readonly PeekedMessage[],
  signal: AbortSignal,
): Promise<LetterMatches> {
  const ids = new Set<string>();
  const end = loaded.at(-1)?.sequence ?? 0n;
  let partlySearched = 0;
  for (let after = 0n; after < end;) {
    const request = { ...query, after, limit: PAGE_SIZE, bodyBytes: 0 };
    const page = await inspectApi.peekMessages(request, { signal });
    for (const { messageId } of page.messages) ids.add(messageId);
    partlySearched += page.partlySearched;
    after = page.nextAfter ?? end;
  }
  return { ids, partlySearched };
}
