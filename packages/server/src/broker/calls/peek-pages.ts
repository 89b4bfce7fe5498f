/** Merges the pages that the partitions of a queue return for one peek. */
import type { PeekOrder } from "@kqueuey/queue";
import type { InspectedMessage } from "@kqueuey/replica";
import type { Holder } from "./holders.ts";

/** The page of one queue or partition. */
export interface HolderPage {
  readonly holder: Holder;
  readonly messages: readonly InspectedMessage[];
  readonly nextAfter: number | undefined;
}

/** A message, and the queue or partition that has it. */
interface Peeked {
  readonly holder: Holder;
  readonly message: InspectedMessage;
}

/**
 * Returns the first `limit` messages. Partitions take turns in the order `next`, as they do for receives. The other
 * orders are by sequence number, so the cursor is valid in every partition.
 */
export function mergePeeks(
  pages: readonly HolderPage[],
  { order, limit }: { readonly order: PeekOrder; readonly limit: number },
): { readonly found: readonly Peeked[]; readonly nextAfter: number | undefined } {
  const all = pages.flatMap(({ holder, messages }) =>
    messages.map((message, turn) => ({ holder, message, turn })),
  );
  if (pages.length === 1) return { found: all, nextAfter: pages[0]?.nextAfter };
  if (order === "next") {
    const found = all.sort((one, other) => one.turn - other.turn).slice(0, limit);
    return { found, nextAfter: undefined };
  }
  const numberOf = ({ message }: Peeked): number => message.view.sequence;
  all.sort((one, other) => numberOf(one) - numberOf(other));
  // A partition that has more to say may have messages anywhere after its own cursor.
  const cursors = pages.map(({ nextAfter }) => nextAfter ?? Number.POSITIVE_INFINITY);
  const last = all.length > limit ? all[limit - 1] : undefined;
  const end = Math.min(...cursors, last === undefined ? Number.POSITIVE_INFINITY : numberOf(last));
  // Messages with the same number stay together, even beyond the limit, because the cursor cannot separate them.
  const found = all.filter((each) => numberOf(each) <= end);
  return { found, nextAfter: Number.isFinite(end) ? end : undefined };
}
