/**
 * Checks that all dead letters in a queue have the same source before they are redriven to that source. The page shows
 * only the first messages, but a redrive moves all of them.
 */
import { sourceOf } from "@kqueuey/client/shared";
import { inspectApi } from "../../api/clients.ts";

const PAGE_SIZE = 100;
/** Limits the check to 10,000 messages, because more would take too long. */
const PAGES_MAX = 100;

/**
 * Whether every message in `queue` is a dead letter of `destination`. A message without a source may be a live job.
 * False if there are too many to check.
 */
export async function allComeFrom(destination: string, queue: string): Promise<boolean> {
  let after = 0n;
  for (let pages = 0; pages < PAGES_MAX; pages++) {
    const request = { queue, state: "all", after, limit: PAGE_SIZE, bodyBytes: 0 };
    const { messages, nextAfter } = await inspectApi.peekMessages(request);
    if (messages.some((letter) => sourceOf(letter) !== destination)) return false;
    if (nextAfter === undefined) return true;
    after = nextAfter;
  }
  return false;
}
