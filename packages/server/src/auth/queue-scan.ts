/** Reads all queue names in pages, so that a check of every queue never blocks the event loop for long. */
import type { Broker, CallContext } from "../broker/broker.ts";

/** The number of names fetched per step. */
const SCAN_PAGE_SIZE = 1_000;

/** Yields the queue names in byte order, optionally only those with a prefix and after a name. */
export async function* scanQueueNames(
  broker: Pick<Broker, "listQueues">,
  context: CallContext,
  range: Omit<Parameters<Broker["listQueues"]>[1], "limit"> = { prefix: "", after: "" },
): AsyncGenerator<readonly string[]> {
  let after: string | undefined = range.after;
  while (after !== undefined) {
    const names = await broker.listQueues(context, { ...range, after, limit: SCAN_PAGE_SIZE });
    yield names;
    after = names.length < SCAN_PAGE_SIZE ? undefined : names.at(-1);
  }
}
