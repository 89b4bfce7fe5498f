/**
 * The command that copies holds of message groups to another partition of their queue. Each Raft group has its own
 * cluster time, so the command states how long each hold has left. It has no request id, because a repeat is harmless.
 *
 *     holdGroups         (key · u32 ms)…
 *     holdGroupsInOrder  (key · u32 ms · u48 seen · u48 needed)…
 *
 * The second form needs feature level 11. A partition uses it once a group of its queue has been resumed.
 */

import { type ByteReader, type ByteWriter, raw, repeated, struct, u32, u48 } from "@kqueuey/base";
import { COMMAND, NO_REQUEST_ID } from "../commands/command.ts";
import { begin, end } from "../commands/command-encoders.ts";
import type { QueueId } from "../ids.ts";
import { KEY_BYTES } from "../keys.ts";
import { COMMAND_OPERATIONS_MAX } from "../limits.ts";

/** The remainder of one hold. */
export interface CopiedHold {
  readonly groupKey: Uint8Array;
  readonly ms: number;
  readonly order?: ResumeOrder;
}

/** Places a hold among the resumes of its queue, which are identified by their versions. */
export interface ResumeOrder {
  /** The latest resume of any group that the source had applied when it had this hold. */
  readonly seen: number;
  /** The recent resume of this group that the hold follows, or 0. The target must apply it first. */
  readonly needed: number;
}

/** The order of a hold whose partition has applied no resume. */
export const BEFORE_RESUMES: ResumeOrder = { seen: 0, needed: 0 };

const FIELDS = { groupKey: raw(KEY_BYTES), ms: u32 };
const ORDER = struct<ResumeOrder>({ seen: u48, needed: u48 });
const HOLDS = repeated(struct<Omit<CopiedHold, "order">>(FIELDS));
const HOLDS_IN_ORDER = repeated(struct<Required<CopiedHold>>({ ...FIELDS, order: ORDER }));

/** Appends a command with 1 to `COMMAND_OPERATIONS_MAX` holds. A hold without an order precedes every resume. */
export function encodeHoldGroups(
  writer: ByteWriter,
  { queueId, holds }: { readonly queueId: QueueId; readonly holds: readonly CopiedHold[] },
): void {
  const ordered = holds.map((hold) => ({ order: BEFORE_RESUMES, ...hold }));
  const needsOrder = ordered.some(({ order }) => order.seen > 0);
  const command = needsOrder ? COMMAND.holdGroupsInOrder : COMMAND.holdGroups;
  const start = begin(writer, command, NO_REQUEST_ID, queueId);
  (needsOrder ? HOLDS_IN_ORDER : HOLDS).write(writer, ordered);
  end(writer, start);
}

/** Reads the fields of either command. Malformed fields fail the reader. */
export function readHoldGroups(reader: ByteReader, hasOrder: boolean): readonly CopiedHold[] {
  const holds = (hasOrder ? HOLDS_IN_ORDER : HOLDS).read(reader) ?? [];
  if (holds.length === 0 || holds.length > COMMAND_OPERATIONS_MAX) reader.fail();
  return holds;
}
