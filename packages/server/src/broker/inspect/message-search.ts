/**
 * Searches a queue's messages by group and text. There is no index of texts, so a search filters the pages of ordinary
 * peeks, which leave the leader free for other work in between. It stops at a bound and returns a cursor.
 */
import type { Host } from "../../host/host-port.ts";
import type { PeekedMessage, PeekedPage, PeekQuery } from "../inspect-api.ts";
import { MessageMatcher, SEARCHED_BODY_BYTES } from "./message-matcher.ts";

const PAGE_SIZE = 100;
/** The number of pages that one call examines. The leader reads about 4 MiB at most for each. */
const PAGES_MAX = 10;
/** A search reads no further page once its matches have this size. */
const RESPONSE_BYTES = 1_048_576;
/** A search reads no further page once it has decoded this many bytes. */
const DECODED_BYTES_MAX = 16_777_216;

/**
 * Serves a peek, with or without filters. `peek` may ignore them. `source` selects the dead letters of that queue,
 * because a queue that the user has chosen for them may also hold those of others, and live messages.
 */
export async function searchMessages(
  host: Host,
  peek: (query: PeekQuery) => Promise<PeekedPage>,
  query: PeekQuery,
  source?: string,
): Promise<PeekedPage> {
  const { search = "", groupId = "", limit } = query;
  const ownIn = (page: PeekedPage): readonly PeekedMessage[] =>
    source === undefined
      ? page.messages
      : page.messages.filter((message) => message.deadLetterSource === source);
  const isSearch = search !== "" || groupId !== "";
  const unfiltered = isSearch ? undefined : await peek(query);
  if (unfiltered && ownIn(unfiltered).length === unfiltered.messages.length) return unfiltered;
  const matcher = search === "" ? undefined : new MessageMatcher(host, search);
  const candidatesIn = (page: PeekedPage): readonly PeekedMessage[] =>
    ownIn(page).filter((message) => groupId === "" || message.groupId === groupId);
  const bodyBytes = Math.max(query.bodyBytes, search === "" ? 0 : SEARCHED_BODY_BYTES);
  const messages: PeekedMessage[] = [];
  let { after } = query;
  let examined = 0;
  let partlySearched = 0;
  let bytes = 0;
  for (let pages = 1; ; pages++) {
    let page = await peek({ ...query, after, bodyBytes, limit: PAGE_SIZE });
    let found = await selectMatches(candidatesIn(page), matcher);
    const surplus = found.matches[limit - messages.length];
    // Only a peek can make a cursor, so a page with too many matches is read again up to the first surplus one.
    if (surplus !== undefined) {
      page = await peek({ ...query, after, bodyBytes, limit: page.messages.indexOf(surplus) });
      found = await selectMatches(candidatesIn(page), matcher);
    }
    examined += page.messages.length;
    partlySearched += found.partlySearched;
    for (const message of found.matches) {
      const body = message.body.subarray(0, query.bodyBytes);
      bytes += message.attributes.reduce((sum, { value }) => sum + value.length, body.length);
      messages.push({ ...message, body });
    }
    const isFull = messages.length >= limit || bytes >= RESPONSE_BYTES;
    const isAtBound = pages === PAGES_MAX || (matcher?.work ?? 0) >= DECODED_BYTES_MAX;
    if (page.nextAfter === undefined || isFull || isAtBound)
      return { ...page, messages, ...(isSearch && { examined, partlySearched }) };
    after = page.nextAfter;
  }
}

async function selectMatches(
  candidates: readonly PeekedMessage[],
  matcher: MessageMatcher | undefined,
): Promise<{ readonly matches: readonly PeekedMessage[]; readonly partlySearched: number }> {
  if (matcher === undefined) return { matches: candidates, partlySearched: 0 };
  const matches: PeekedMessage[] = [];
  let partlySearched = 0;
  for (const message of candidates) {
    const { isMatch, gaps } = await matcher.compare(message);
    if (isMatch) matches.push(message);
    if (gaps.length > 0) partlySearched += 1;
  }
  return { matches, partlySearched };
}
