/** Stores the marks of a standard queue in the request ledger. key-marks.ts defines the marks. */

import { ByteWriter } from "@kqueuey/base";
import { COMMAND, REQUEST_HASH } from "../../format/commands/command.ts";
import type { Core } from "../../state/core.ts";
import { KEY_WINDOW_MS } from "../../state/dedup/dedup-key-archive.ts";
import type { QueueState } from "../../state/queue.ts";

/** The size of a mark's record, without its bits. */
export const MARK_BYTES = 15;

/** Whether a deduplication key of the queue may still be known. The archive keeps one for longer than its window. */
export function mayHaveKeys(core: Core, { keyedAtMs }: QueueState): boolean {
  return keyedAtMs !== undefined && core.now < keyedAtMs + 2 * KEY_WINDOW_MS;
}

/** The record has the form of a send without messages, so that the archive counts it against its queue's share. */
export function recordMark(
  core: Core,
  queue: QueueState,
  hash: Uint8Array,
  { sequence, bits }: { readonly sequence: number; readonly bits?: Uint8Array },
): void {
  const record = new ByteWriter(MARK_BYTES + (bits?.length ?? 0));
  record.u8(COMMAND.send);
  record.u48(queue.id);
  record.u48(sequence);
  record.u16(0);
  if (bits !== undefined) record.raw(bits);
  // A cancellation stores a mark for each message. Copying such small arrays is several times faster than spreading
  // them, or than creating a view, for which V8 must first move the array off its heap.
  const id = new Uint8Array(1 + hash.length);
  id[0] = REQUEST_HASH;
  id.set(hash, 1);
  core.requests.record(id, record.take(), { now: core.now, hasNarrowWindow: false });
}
