/**
 * The command that deletes waiting messages once another system has stored them. It needs feature level 7, and has no
 * request id, because a repeat is harmless.
 */

import { type ByteReader, type ByteWriter, repeated, struct, u48 } from "@kqueuey/base";
import type { QueueId } from "../ids.ts";
import { COMMAND_OPERATIONS_MAX } from "../limits.ts";
import { COMMAND, NO_REQUEST_ID } from "./command.ts";
import { begin, end } from "./command-encoders.ts";

/** The position of a message, and the id that it must have. A replacement in its slot may have taken the position. */
export interface Removal {
  readonly sequence: number;
  readonly originQueue: number;
  readonly originSequence: number;
}

const REMOVALS = repeated(
  struct<Removal>({ sequence: u48, originQueue: u48, originSequence: u48 }),
);

/** Appends a `removeMessages` with 1 to `COMMAND_OPERATIONS_MAX` messages. */
export function encodeRemoveMessages(
  writer: ByteWriter,
  { queueId, messages }: { readonly queueId: QueueId; readonly messages: readonly Removal[] },
): void {
  const start = begin(writer, COMMAND.removeMessages, NO_REQUEST_ID, queueId);
  REMOVALS.write(writer, messages);
  end(writer, start);
}

/** Reads the fields of a `removeMessages`. Malformed fields fail the reader. */
export function readRemoveMessages(reader: ByteReader): readonly Removal[] {
  const messages = REMOVALS.read(reader) ?? [];
  if (messages.length === 0 || messages.length > COMMAND_OPERATIONS_MAX) reader.fail();
  return messages;
}
