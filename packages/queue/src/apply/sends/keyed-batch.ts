/**
 * Applies a batch with deduplication keys (see format/commands/keyed-batch.ts). It ends at the first part that is not
 * completely stored. The sender may store that part later, when it must not replace a newer message of the batch.
 */

import { ByteReader, ByteWriter, must } from "@kqueuey/base";
import { COMMAND, REQUEST_HASH } from "../../format/commands/command.ts";
import { countInPart, skipPart } from "../../format/commands/keyed-batch.ts";
import type { Outcome, RejectionReason, SentOutcome } from "../../format/commands/outcome.ts";
import { type QueueId, type Sequence, sequence } from "../../format/ids.ts";
import { KEY_BYTES } from "../../format/keys.ts";
import type { Core } from "../../state/core.ts";
import { type Call, reject } from "../call.ts";
import { MOVED_SEQUENCE } from "../partitions/sealed.ts";

/** Executes the command at which `call` is positioned, or replays it if its request id is known. */
export type Execute = (core: Core, call: Call) => void;

/** Applies `sendKeyed` or `publishKeyed`. */
export function applyKeyedBatch(core: Core, call: Call, execute: Execute): void {
  const queue = core.queues.get(call.queueId);
  if (queue === undefined || call.requestId !== undefined) {
    reject(core, call, queue === undefined ? "queue-not-found" : "malformed");
    return;
  }
  const reader = call.reader();
  const marker = reader.raw(KEY_BYTES);
  const stated = reader.u48();
  const record = core.requests.findHash(marker);
  const newFrom =
    record === undefined ? sequence(stated || queue.nextSequence) : newFromOf(record, queue.id);
  if (newFrom === undefined) {
    reject(core, call, "request-id-reused");
    return;
  }
  const replayed = record !== undefined || stated !== 0;
  if (!replayed) recordMarker(core, call, marker, newFrom);
  const { needsOutcome } = call;
  // Every replica needs the outcomes of the parts, because they decide where the batch ends.
  call.needsOutcome = true;
  const parts: SentOutcome[] = [];
  let rejection: RejectionReason | undefined;
  while (reader.remaining > 0) {
    const start = skipPart(reader);
    call.begin(start);
    execute(core, call);
    const outcome = must(call.outcome, "the outcome of a part");
    if (outcome.kind === "rejected") rejection = outcome.reason;
    if (!isWhole(outcome, countInPart(call.data, start))) break;
    parts.push(outcome);
  }
  call.needsOutcome = needsOutcome;
  call.outcome = needsOutcome ? { kind: "keyed", newFrom, replayed, parts, rejection } : undefined;
}

/** Whether an outcome names a stored message for each of a part's `count` messages. The claim of a key names none. */
export function isWhole(outcome: Outcome, count: number): outcome is SentOutcome {
  if (outcome.kind !== "sent" || outcome.count !== count) return false;
  return outcome.sequences?.includes(MOVED_SEQUENCE) !== true;
}

/** Reads the record of a marker. Returns undefined if the earlier attempt was not a keyed batch for this queue. */
export function newFromOf(record: Uint8Array, queueId: QueueId): Sequence | undefined {
  const reader = new ByteReader(record);
  return reader.u8() === COMMAND.send && reader.u48() === queueId
    ? sequence(reader.u48())
    : undefined;
}

/** The record has the form of a send without messages, so that the archive keeps it as long as that of a send. */
function recordMarker(core: Core, call: Call, marker: Uint8Array, newFrom: Sequence): void {
  const record = new ByteWriter(16);
  record.u8(COMMAND.send);
  record.u48(call.queueId);
  record.u48(newFrom);
  record.u16(0);
  core.requests.record(Uint8Array.of(REQUEST_HASH, ...marker), record.view(), {
    now: core.now,
    hasNarrowWindow: call.hasNarrowWindow,
  });
}
