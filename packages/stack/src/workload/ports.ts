/** What the job workload needs from its surroundings, which are either simulated or real. */
import type {
  BodyMessage,
  ClusterClient,
  Message,
  ReceiptOutcome,
  SendBatchResult,
} from "@kqueuey/client";
import type { Violation } from "@kqueuey/sim";
import type { LeaseObserver } from "../checks/attempts.ts";

/** The clock, the processes and optional observers. */
export interface WorkloadPorts {
  /** Returns monotonic time. */
  nowMs(): number;
  sleep(ms: number): Promise<void>;
  start(name: string): Application;
  /** Replaces a sender's random pause after the send of `count` jobs that it began at `calledAtMs`. */
  pace?(calledAtMs: number, count: number): Promise<void>;
  /** Called for each confirmed send. */
  confirmed?(latencyMs: number): void;
  /** Called for each failed call, including those that a fault explains. */
  onError?(error: unknown): void;
  onViolation?(violation: Violation): void;
  log?(text: string): void;
  /** Enables the check that only failed runs use attempts. */
  readonly leases?: LeaseObserver;
}

/** One process of the application. The workload closes its client. */
export interface Application {
  readonly client: ClusterClient;
  /** Replaces `client.queue` in `client` senders and `receive` workers, for example with plain HTTP calls. */
  queue?(name: string): QueuePorts;
  /** Needed only by senders and workers that use the AWS APIs. */
  readonly aws?: AwsPorts;
  /** Waits on a timer of this process. */
  sleep(ms: number): Promise<void>;
  /** Ends the process, so that none of its code runs any more. Without it, a worker stops gracefully instead. */
  kill?(): void;
  /** Ends the process after a graceful shutdown. */
  exit?(): void;
  freeze?(ms: number): void;
  /** Blocks the main thread, but not the renewal thread. */
  block?(ms: number): void;
}

/** A message as a worker gets it. The checks skip what is absent. */
export type Received = Pick<Message, "id" | "text" | "receiptHandle"> &
  Partial<Pick<Message, "attempt" | "fencingToken" | "attributes" | "traceHeader">>;

/** The plain calls of a queue handle. */
export interface QueuePorts {
  sendBatch(
    messages: BodyMessage[],
    options: { ids: true; failures: "return" },
  ): Promise<Pick<SendBatchResult, "ids" | "failures">>;
  receive(options: { maxMessages: number; waitMs: number }): Promise<Received[]>;
  tombstone(messages: readonly Received[]): Promise<ReceiptOutcome[]>;
  release(messages: readonly Received[], options: { delayMs: number }): Promise<unknown>;
}

/** The SQS and SNS calls, in the shape of the AWS SDK's classes `SQS` and `SNS`, which includes their errors. */
export interface AwsPorts {
  queueUrl(name: string): string;
  topicArn(name: string): string;
  readonly sqs: {
    sendMessageBatch(input: {
      QueueUrl: string;
      Entries: ({ Id: string; MessageBody: string } & AwsOptions)[];
    }): Promise<BatchOutput>;
    receiveMessage(input: {
      QueueUrl: string;
      MaxNumberOfMessages: number;
      WaitTimeSeconds: number;
      MessageSystemAttributeNames: "All"[];
    }): Promise<{ Messages?: SqsMessage[] | undefined }>;
    deleteMessageBatch(input: {
      QueueUrl: string;
      Entries: { Id: string; ReceiptHandle: string }[];
    }): Promise<BatchOutput>;
    changeMessageVisibility(input: {
      QueueUrl: string;
      ReceiptHandle: string;
      VisibilityTimeout: number;
    }): Promise<unknown>;
  };
  readonly sns: {
    publish(input: { TopicArn: string; Message: string } & AwsOptions): Promise<unknown>;
  };
}

type Fields<Name extends string> = { [Key in Name]?: string | undefined };
type AwsOptions = Fields<"MessageGroupId" | "MessageDeduplicationId">;

interface SqsMessage extends Fields<"MessageId" | "ReceiptHandle" | "Body"> {
  Attributes?: Fields<"ApproximateReceiveCount"> | undefined;
}

interface BatchOutput {
  Successful?: Fields<"Id" | "MessageId">[] | undefined;
  Failed?: Fields<"Code" | "Message">[] | undefined;
}
