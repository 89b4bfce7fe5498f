/** The message type that sends, publishes, schedules and follow-up messages share, and the result of a send. */
import type { KQueueyError } from "@kqueuey/contract";
import type { Place } from "@kqueuey/queue";
import type { JobOptions } from "./job-types.ts";

/** A message attribute, as in SQS. `type` is String, Number or Binary, with an optional `.label` suffix. */
export interface MessageAttribute {
  readonly name: string;
  readonly type: string;
  /** UTF-8 for String and Number, raw bytes for Binary. */
  readonly value: Uint8Array;
}

/** A message to be sent. */
export interface NewMessage {
  readonly body: Uint8Array;
  /** MD5 of the body, 16 bytes, when the API has computed it already. */
  readonly bodyMd5?: Uint8Array;
  /** Defaults to the queue's delay. */
  readonly delayMs?: number;
  /**
   * Whether the retention period starts when `delayMs` ends. The SQS API sets it to false. If it is absent, the broker
   * sets it to true.
   */
  readonly retainsFromDue?: boolean;
  readonly attributes: readonly MessageAttribute[];
  readonly traceHeader?: string;
  /** 1 to 128 characters. Required for FIFO queues. */
  readonly groupId?: string;
  /** 1 to 128 characters. Messages with the same id are stored only once, in both FIFO and standard queues. */
  readonly deduplicationId?: string;
  /** Lets a FIFO queue accept the message without a deduplication id. The SQS API requires one, as Amazon SQS does. */
  readonly isKeyOptional?: true;
  readonly job?: JobOptions | undefined;
  /** Set by the broker when it has resolved `job.parent`. */
  readonly place?: Place;
  /** Set by the broker for a child that is sent again, and must therefore not replace a newer message in its slot. */
  readonly needsFreeSlot?: true;
  /** Set by the broker if the message cannot have its fan-in options. Validation then fails with this error. */
  readonly refusal?: KQueueyError;
}

/** The result for one sent message. */
export type SendResult =
  | {
      readonly ok: true;
      readonly messageId: string;
      /** The message's position in its queue. A duplicate reports the position of the original. */
      readonly sequence: number;
      /** FIFO queues only: 20 digits. */
      readonly sequenceNumber?: string;
      /** Set if nothing was stored, because another message had the same deduplication id. See duplicates.ts. */
      readonly duplicate?: true;
      /** Set if the message has replaced the waiting message of its slot. */
      readonly replaced?: true;
      /** For a publish, the number of subscriptions that matched the message in this attempt of the call. */
      readonly matched?: number | undefined;
      /** For a child, the indexes of the failed places that have no holder after this send. See child-repairs.ts. */
      readonly unrepaired?: readonly number[];
      /** Set if the message was stored but may expire before a consumer can process it. */
      readonly warning?: string;
    }
  | { readonly ok: false; readonly error: KQueueyError };
