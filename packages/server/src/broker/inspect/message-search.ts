/**
 * Searches a queue's messages by group and text. There is no index of texts, so a search filters the pages of ordinary
 * peeks, which leave the leader free for other work in between. It stops at a bound and returns a cursor.
 */
import type { PeekedMessage, PeekedPage, PeekQuery } from "../inspect-api.ts";

/** How much of a body or of an attribute is searched. */
export const SEARCHED_BODY_BYTES = 16_384;
const PAGE_SIZE = 100;
/** The number of pages that one call examines. The leader reads about 4 MiB at most for each. */
const PAGES_MAX = 10;
/** A search reads no further page once its matches have this size. */
const RESPONSE_BYTES = 1_048_576;

const decoder = new TextDecoder();

/** Serves a peek, with or without filters. `peek` may ignore them. `source` hides other queues' dead letters. */
export async function searchMessages(
  peek: (query: PeekQuery) => Promise<PeekedPage>,
  query: PeekQuery,
  source?: string,
): Promise<PeekedPage> {
  const { search = "", groupId = "", limit } = query;
  const isOwn = ({ deadLetterSource = source }: PeekedMessage): boolean =>
    source === undefined || deadLetterSource === source;
  const isSearch = search !== "" || groupId !== "";
  const unfiltered = isSearch ? undefined : await peek(query);
  if (unfiltered?.messages.every(isOwn) === true) return unfiltered;
  const wanted = search.toLowerCase();
  const matches = (message: PeekedMessage): boolean =>
    isOwn(message) &&
    (groupId === "" || message.groupId === groupId) &&
    (wanted === "" || containsText(message, wanted));
  const bodyBytes = Math.max(query.bodyBytes, search === "" ? 0 : SEARCHED_BODY_BYTES);
  const messages: PeekedMessage[] = [];
  let { after } = query;
  let examined = 0;
  let bytes = 0;
  for (let pages = 1; ; pages++) {
    let page = await peek({ ...query, after, bodyBytes, limit: PAGE_SIZE });
    const surplus = page.messages.filter(matches)[limit - messages.length];
    // Only a peek can make a cursor, so a page with too many matches is read again up to the first surplus one.
    if (surplus !== undefined)
      page = await peek({ ...query, after, bodyBytes, limit: page.messages.indexOf(surplus) });
    examined += page.messages.length;
    for (const message of page.messages.filter(matches)) {
      const body = message.body.subarray(0, query.bodyBytes);
      bytes += message.attributes.reduce((sum, { value }) => sum + value.length, body.length);
      messages.push({ ...message, body });
    }
    const isFull = messages.length >= limit || bytes >= RESPONSE_BYTES;
    if (page.nextAfter === undefined || isFull || pages === PAGES_MAX)
      return { ...page, messages, ...(isSearch && { examined }) };
    after = page.nextAfter;
  }
}

/** Whether any searched part of a message contains a text, which must be in lower case. */
export function containsText(message: PeekedMessage, wanted: string): boolean {
  return textsOf(message).some((text) => text?.toLowerCase().includes(wanted));
}

function textsOf(message: PeekedMessage): readonly (string | undefined)[] {
  const { body, attributes, job, finished } = message;
  return [
    message.messageId,
    message.publishId,
    message.groupId,
    message.deduplicationId,
    message.lastFailure,
    job?.slot,
    finished?.outcome,
    finished?.worker,
    ...(job?.attempts ?? []).map(({ failure }) => failure),
    ...[body, ...attributes.map(({ value }) => value)].map((bytes) =>
      decoder.decode(bytes.subarray(0, SEARCHED_BODY_BYTES)),
    ),
  ];
}
