/**
 * The command that copies holds of message groups to another partition of their queue. Each Raft group has its own
 * cluster time, so the command states how long each hold has left. It has no request id, because a repeat is harmless.
 */

import { type ByteReader, type ByteWriter, raw, repeated, struct, u32 } from "@kqueuey/base";
import { COMMAND, NO_REQUEST_ID } from "../commands/command.ts";
import { begin, end } from "../commands/command-encoders.ts";
import type { QueueId } from "../ids.ts";
import { KEY_BYTES } from "../keys.ts";
import { COMMAND_OPERATIONS_MAX } from "../limits.ts";

/** The remainder of one hold. */
export interface CopiedHold {
  readonly groupKey: Uint8Array;
  readonly ms: number;
}

const HOLDS = repeated(struct<CopiedHold>({ groupKey: raw(KEY_BYTES), ms: u32 }));

/** Appends a `holdGroups` with 1 to `COMMAND_OPERATIONS_MAX` holds. */
export function encodeHoldGroups(
  writer: ByteWriter,
  { queueId, holds }: { readonly queueId: QueueId; readonly holds: readonly CopiedHold[] },
): void {
  const start = begin(writer, COMMAND.holdGroups, NO_REQUEST_ID, queueId);
  HOLDS.write(writer, holds);
  end(writer, start);
}

/** Reads the fields of a `holdGroups`. Malformed fields fail the reader. */
export function readHoldGroups(reader: ByteReader): readonly CopiedHold[] {
  const holds = HOLDS.read(reader) ?? [];
  if (holds.length === 0 || holds.length > COMMAND_OPERATIONS_MAX) reader.fail();
  return holds;
}
