/** The calls of a consumer that handles its own leases, through the client or through the SQS API. */
import { must } from "@kqueuey/base";
import type { Application, Received } from "./ports.ts";
import type { WorkloadContext } from "./workload-context.ts";

/** The calls on one queue. */
export interface ConsumerApi {
  receive(): Promise<Received[]>;
  /** Resolves to whether each message is deleted, or to undefined where the response leaves that open. */
  acknowledge(
    messages: readonly Received[],
    hasLease: () => boolean,
  ): Promise<(boolean | undefined)[]>;
  release(message: Received, delayMs: number): Promise<unknown>;
  extend(message: Received, leaseMs: number): Promise<unknown>;
}

/** The SQS error codes for a handle whose lease has ended. */
export const STALE_HANDLE_CODES = ["InvalidParameterValue", "MessageNotInflight"];
const POLL_SECONDS = 1;
const SQS_RECEIVE_MAX = 10;

/** Returns the calls of the client. */
export function nativeConsumer(context: WorkloadContext, app: Application): ConsumerApi {
  const handle = app.client.queue(context.names.queue);
  const queue = app.queue?.(handle.name) ?? handle;
  return {
    receive: () =>
      queue.receive({ maxMessages: context.plan.concurrency, waitMs: POLL_SECONDS * 1_000 }),
    acknowledge: async (messages) =>
      (await queue.tombstone(messages)).map((each) =>
        each.outcome === "error"
          ? void context.failed("an acknowledgement", each.error)
          : each.outcome === "effective",
      ),
    release: (message, delayMs) => queue.release([message], { delayMs }),
    extend: (message, leaseMs) => handle.extend([message], leaseMs),
  };
}

/** Returns the calls of the SQS API. */
export function sqsConsumer(context: WorkloadContext, app: Application): ConsumerApi {
  const aws = must(app.aws, "the AWS ports");
  const QueueUrl = aws.queueUrl(context.names.queue);
  const hide = ({ receiptHandle: ReceiptHandle }: Received, ms: number) =>
    aws.sqs.changeMessageVisibility({
      QueueUrl,
      ReceiptHandle,
      VisibilityTimeout: Math.ceil(ms / 1_000),
    });
  return {
    receive: async () => {
      const { Messages = [] } = await aws.sqs.receiveMessage({
        QueueUrl,
        MaxNumberOfMessages: Math.min(SQS_RECEIVE_MAX, context.plan.concurrency),
        WaitTimeSeconds: POLL_SECONDS,
        MessageSystemAttributeNames: ["All"],
      });
      if (Messages.length > 0) context.findings.add("sqsConsumers");
      return Messages.map((each) => ({
        id: each.MessageId ?? "",
        text: each.Body ?? "",
        receiptHandle: each.ReceiptHandle ?? "",
        attempt: Number(each.Attributes?.ApproximateReceiveCount),
      }));
    },
    acknowledge: async (messages, hasLease) => {
      const Entries = messages.map((each, at) => ({
        Id: `${at}`,
        ReceiptHandle: each.receiptHandle,
      }));
      const { Successful = [], Failed } = await aws.sqs.deleteMessageBatch({ QueueUrl, Entries });
      context.entriesFailed("an SQS delete", Failed, hasLease() ? [] : STALE_HANDLE_CODES);
      // The SQS API does not report whether a delete took effect, but it must have if the lease is still valid.
      return Entries.map(
        ({ Id }) => (hasLease() && Successful.some((each) => each.Id === Id)) || undefined,
      );
    },
    release: hide,
    extend: hide,
  };
}
