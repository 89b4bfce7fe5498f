/** Reads the unfinished descendants of a parent for its page. */
import type { Child, ListChildrenResponse } from "@kqueuey/contract";
import { jobApi } from "../../api/clients.ts";

/** The first unfinished descendants of a parent, starting with the dead letters. */
export interface ChildListing extends Pick<ListChildrenResponse, "unavailable" | "forbidden"> {
  readonly children: readonly Child[];
  readonly hasMore: boolean;
}

/** Names a parent, and the number of descendants after which the listing ends. */
export interface ChildQuery {
  readonly queue: string;
  readonly messageId: string;
  readonly limit: number;
}

const PAGE_SIZE_MAX = 1_000;

/** Lists the descendants. If there are more than the limit, it reads the dead letters separately, to miss none. */
export async function listChildren(query: ChildQuery, signal: AbortSignal): Promise<ChildListing> {
  const all = await readPages(query, false, signal);
  const dead = all.hasMore ? await readPages(query, true, signal) : all;
  const letters = dead.children.filter(({ state }) => state === "dead");
  // A child that has failed between the two reads is in both.
  const ids = new Set(letters.map(({ messageId }) => messageId));
  const others = all.children.filter(
    ({ messageId, state }) => state !== "dead" && !ids.has(messageId),
  );
  return { ...all, children: [...letters, ...others].slice(0, query.limit) };
}

async function readPages(
  { queue, messageId, limit }: ChildQuery,
  deadOnly: boolean,
  signal: AbortSignal,
): Promise<ChildListing> {
  const children: Child[] = [];
  let [cursor, unavailable, forbidden] = ["", 0, 0];
  do {
    const maxResults = Math.min(PAGE_SIZE_MAX, limit - children.length);
    const request = { queue, messageId, deadOnly, maxResults, cursor };
    const page = await jobApi.listChildren(request, { signal });
    children.push(...page.children);
    unavailable = Math.max(unavailable, page.unavailable);
    forbidden = forbidden + page.forbidden;
    cursor = page.cursor;
  } while (cursor !== "" && children.length < limit);
  return { children, unavailable, forbidden, hasMore: cursor !== "" };
}
