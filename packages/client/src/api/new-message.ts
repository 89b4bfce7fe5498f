/** Public types for messages to send. */

/** The value of a message attribute: a string, bytes, or a value with an explicit Amazon SQS data type. */
export type AttributeValue =
  string | Uint8Array | { readonly type: string; readonly value: string | Uint8Array };

/** The properties of a new message other than its body. */
export interface MessageOptions extends JobOptions, FanInOptions {
  /**
   * How long the message waits before it can be received. The delay may be up to 366 days, and the queue's retention
   * period starts when it ends. Default: the queue's `delayMs`.
   */
  readonly delayMs?: number | undefined;
  /**
   * The earliest delivery time, by the clock of this machine or of the test cluster. Use either this option or
   * `delayMs`. A date that has passed through JSON, as ISO 8601 text or as epoch milliseconds, is accepted at run time.
   */
  readonly at?: Date | undefined;
  /** Up to 10 message attributes. */
  readonly attributes?: Readonly<Record<string, AttributeValue>> | undefined;
  /** A tracing header of up to 1,024 characters that is delivered with the message. */
  readonly traceHeader?: string | undefined;
  /**
   * The message group, as 1 to 128 characters without control characters. FIFO queues require it and deliver the
   * messages of a group in order.
   */
  readonly groupId?: string | undefined;
  /**
   * A deduplication key of 1 to 128 characters without control characters. For 24 hours, another send with the same
   * key stores nothing and returns the id of the first message, even if that message has since been acknowledged.
   * Each key uses 30 bytes of memory on every node that stores the queue. On a FIFO queue the key is the SQS
   * deduplication id, which lasts five minutes. Cancelling or purging the message frees its key.
   */
  readonly key?: string | undefined;
}

/** A message whose body is a string or bytes. */
export interface BodyMessage<Data = unknown> extends Omit<MessageOptions, "children"> {
  /** The body, which must not be empty. */
  readonly body: string | Uint8Array;
  /** Only a received message that is sent on as it is may have `data` besides its body. */
  readonly data?: Data | undefined;
  /** See {@link FanInOptions.children}. Only a received message has counts here, and they are not sent on. */
  readonly children?: number | ChildCounts | undefined;
}

/** The options of any message that a program passes, before they have been validated. */
export type GivenOptions = Omit<BodyMessage, "body" | "data">;

/** A message whose body is a value serialised as JSON. */
export interface DataMessage<Data> extends MessageOptions {
  /**
   * Any JSON-serialisable value. Consumers read it as `message.data`, where a `Date` is a string. The send throws if
   * JSON would lose a value, such as a `Set`, a `Map`, an `Error` or `NaN`.
   */
  readonly data: Data;
  readonly body?: undefined;
}

/** A raw message, which is neither serialised nor validated. */
export type RawMessage<Data = unknown> = string | Uint8Array | BodyMessage<Data>;

/**
 * A message to send: a bare body, or an object with a body or data and options. A queue handle with a schema accepts
 * only `{ data }`.
 */
export type NewMessage<Data = unknown, Raw = RawMessage<Data>> = DataMessage<Data> | Raw;

/** The priority of a message. */
export type Priority = "high" | "normal" | "low";

/** The job control options of a new message. */
export interface JobOptions {
  /** Messages of a higher priority are delivered first. Standard queues only. Default: `"normal"`. */
  readonly priority?: Priority | undefined;
  /**
   * The time to live, counted from when the message first becomes available. No delivery starts after it has ended, but
   * a running handler may finish.
   */
  readonly ttlMs?: number | undefined;
  /**
   * What each delivery takes from a rate with `unit: "cost"`, such as the tokens that the job will use: an integer from
   * 1 to 1,000,000. Other limits ignore it. Default: 1.
   */
  readonly cost?: number | undefined;
  /**
   * A name of 1 to 128 characters without control characters. The message replaces the waiting message of this
   * slot, and is not delivered while another message of the slot is in flight. Standard queues only.
   */
  readonly slot?: string | undefined;
  /**
   * With `slot`: `false` makes the job unique until it ends. While the slot has a waiting, retrying or running message,
   * the send stores nothing, and returns that message's id with `duplicate: true`. Default: `true`.
   */
  readonly replace?: boolean | undefined;
  /** With `slot`: the longest time by which later sends may postpone the delivery, counted from the first send. */
  readonly maxDelayMs?: number | undefined;
  /** Keeps the result of the message for this long after the message has ended, from 1 to 86,400,000 ms. */
  readonly keepResultMs?: number | undefined;
}

/** The options that make a message a parent or a child. {@link ClusterClient.fanOut} sets `children` and `parent`. */
export interface FanInOptions {
  /**
   * Makes the message a parent, which is not delivered until this many children are done, from 0 to 100,000. A parent
   * cannot have a slot or a delay, be a follow-up message, or be in a FIFO queue.
   */
  readonly children?: number | undefined;
  /**
   * With `children`: the parent is delivered as soon as no child is pending, even if some have failed. By default it
   * waits until the failed children have been redriven and are done.
   */
  readonly allowFailures?: boolean | undefined;
  /**
   * Makes the message a child. It is deduplicated by its parent and its index, so it may have a `key` only if it is
   * itself a parent. The send fails with `PARENT_NOT_WAITING` if the parent has been released or has ended.
   */
  readonly parent?: ParentRef | undefined;
  /**
   * For one follow-up message of a child: the parent waits for this message in place of the child. It has no effect if
   * the acknowledged message has no parent. The message cannot have a `key` or `replace: false`.
   */
  readonly inheritsParent?: boolean | undefined;
  /**
   * With `children` and `key`: the running job, or its receipt handle, whose own parent must also wait for this parent.
   * The key is then private to that job's place. In the handler of a child, it defaults to the handler's job, and
   * `false` sends an independent parent. Batch handlers and receive loops must name the job themselves.
   */
  readonly joins?: { readonly receiptHandle: string } | string | false | undefined;
}

/** The place of a child in its parent. */
export interface ParentRef {
  /** The name of the parent's queue. */
  readonly queue: string;
  /** The parent's message id. */
  readonly id: string;
  /** The number of the child, from 0 to the parent's `children` minus 1. */
  readonly index: number;
  /**
   * Sends a failed child again, however often that has been done before. The send fails with `UNSAFE` if the child
   * cannot be stored. Default: `false`, which sends a failed child again only once.
   */
  readonly repair?: boolean | undefined;
  /** Refuses the child unless its parent was sent with this number of children. */
  readonly children?: number | undefined;
}

/** The progress of a parent's children. `done`, `failed` and `pending` add up to `total`. */
export interface ChildCounts {
  readonly total: number;
  /** The children that have been acknowledged. */
  readonly done: number;
  /** The children that have ended in any other way. A dead letter can still become done after a redrive. */
  readonly failed: number;
  /** The children that have not ended, including those that have not been sent yet. */
  readonly pending: number;
  /** The indexes of at most 100 failed children. */
  readonly failedIndexes: readonly number[];
}
