/** Turns a grant into the body references to read, with one reference for each range of a stored batch. */
import { logIndex } from "@kqueuey/base";
import { BATCH_ROW_BYTES, type GrantedOutcome } from "@kqueuey/queue";
import type { BodyRef } from "@kqueuey/storage";

/** Returns the references in the grant's order. Only the rows of one batch record are as close as `BATCH_ROW_BYTES`. */
export function bodyRangesOf(
  grant: Pick<GrantedOutcome, "count" | "entries" | "offsets">,
): BodyRef[] {
  const { entries, offsets } = grant;
  const refs: BodyRef[] = [];
  for (let from = 0, to = 0; from < grant.count; from = to) {
    const entry = logIndex(entries[from] ?? 0);
    const offset = offsets[from] ?? 0;
    to = from + 1;
    while (
      to < grant.count &&
      entries[to] === entry &&
      offsets[to] === offset + (to - from) * BATCH_ROW_BYTES
    )
      to += 1;
    refs.push({ entry, offset, count: to - from });
  }
  return refs;
}
