/**
 * A *keyed* follow-up message is one for a standard queue that has a deduplication key. Only that queue's leader knows
 * all of its keys, so the message always goes through the outbox, and leaves it as an ordinary send with that key
 * instead of in a shipment. Its `deduplicationKey` is the request id of that send.
 */
import { ByteWriter, must } from "@kqueuey/base";
import { COMMAND } from "../commands/command.ts";
import { begin, end } from "../commands/command-encoders.ts";
import { queueId } from "../ids.ts";
import { firstLevelWith } from "../level-rules.ts";
import type { FollowUp } from "../messages/job-record.ts";
import { encodeOptions } from "../messages/message-options.ts";
import type { Envelope } from "./transfer-commands.ts";

/** The feature level from which a send can state its time in transit. */
const TRANSIT_LEVEL = 7;

/** Whether a message is a keyed follow-up message. */
export function isKeyedFollowUp(message: FollowUp | undefined): boolean {
  return message?.isFifo === false && message.options.deduplicationKey !== undefined;
}

/** Encodes the send of a keyed follow-up message. The time in transit counts towards its delay and time to live. */
export function encodeKeyedFollowUp(
  { target, job, ageMs, originQueue, originSequence }: Envelope,
  record: Uint8Array,
  level = 0,
): Uint8Array {
  const { deduplicationKey, delayMs, ...options } = must(
    job?.followUp,
    "a follow-up message",
  ).options;
  const hash = must(deduplicationKey, "a deduplication key");
  const writer = new ByteWriter(record.length + 256);
  const start = begin(writer, COMMAND.sendJobs, { kind: "hash", hash }, queueId(target));
  writer.u16(1);
  if (options.slot !== undefined && level >= firstLevelWith("slotsKeepLaterSend")) {
    const outboxOrder = { source: originQueue, sequence: originSequence };
    encodeOptions(writer, { delayMs, transitMs: ageMs, outboxOrder, ...options });
  } else if (options.ttlMs !== undefined && level >= TRANSIT_LEVEL)
    encodeOptions(writer, { delayMs, transitMs: ageMs, ...options });
  else encodeOptions(writer, { delayMs: delayMs && Math.max(0, delayMs - ageMs), ...options });
  writer.raw(record);
  end(writer, start);
  return writer.take();
}
