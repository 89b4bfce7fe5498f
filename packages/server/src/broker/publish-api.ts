/** The broker's operation that publishes messages to a topic. */
import type { CallContext } from "./call-context.ts";
import type { NewMessage, SendResult } from "./new-message.ts";

/** A message to be published. Slots and results are refused, and a FIFO topic takes no delay or job option. */
export interface PublishedMessage extends NewMessage {
  /** Only the SNS envelope shows the subject. */
  readonly subject?: string | undefined;
}

/** How the SNS envelope refers to a topic and to this cluster. */
export interface TopicAddress {
  readonly topicArn: string;
  /** The scheme, host and port, without a trailing slash. */
  readonly baseUrl: string;
}

/** The options of `publish`. */
export interface PublishOptions {
  /** Defaults to the configured region and account and the node's client URL. */
  readonly address?: TopicAddress | undefined;
  /** If true, one invalid message fails the whole call, as it always does on a FIFO topic. */
  readonly isAllOrNothing?: boolean | undefined;
  /** The size of an SNS call as SNS counts it. Above the topic's limit, the call fails with MESSAGE_TOO_LARGE. */
  readonly snsBytes?: number | undefined;
}

/** Publishing to topics. */
export interface PublishApi {
  /**
   * Stores a copy of each message for every subscription that it matches, and returns one result per message. The call
   * fails with TOPIC_NOT_FOUND, or with THROTTLED if the backlog of a matching subscription is full.
   */
  publish(
    context: CallContext,
    topic: string,
    messages: readonly PublishedMessage[],
    options?: PublishOptions,
  ): Promise<readonly SendResult[]>;
}
