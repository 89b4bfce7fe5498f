/** The codecs of the identifiers that several wire formats contain. */
import type { Codec, LogIndex } from "@kqueuey/base";
import { copied, logIndex, mapped, nonZero, raw, u48, u53 } from "@kqueuey/base";
import { MESSAGE_ID_BYTES, type QueueId, queueId } from "@kqueuey/queue";

/** The id of a queue, which is never 0. */
export const QUEUE_ID: Codec<QueueId> = nonZero(u48, queueId);

/** The id of a message. It is copied, so that a long poll does not retain the frame's buffer. */
export const MESSAGE_ID: Codec<Uint8Array> = copied(raw(MESSAGE_ID_BYTES));

/** An index of a Raft log. */
export const LOG_INDEX: Codec<LogIndex> = mapped(u53, logIndex, Number);
