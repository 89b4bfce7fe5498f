/**
 * Shared logic of the message move task actions: resolving ARNs, validating parameters, encoding task handles and
 * formatting tasks.
 */
import { decodeUtf8 } from "@kqueuey/base";
import type { MoveTask, QueueDescription } from "../../../broker/broker.ts";
import { isJsonRecord } from "../../../http/json.ts";
import { AwsError } from "../../aws/aws-error.ts";
import { decodeBase64 } from "../../aws/base64.ts";
import { type Members, optionalInteger, requiredString } from "../../aws/input.ts";
import { withPrefixOf } from "../../aws/written-arns.ts";
import type { SqsCall, SqsIdentity } from "../call.ts";
import { isFifoQueueName, queueArn, queueNameOfArn } from "../queue-url.ts";
import { findQueue } from "../validation/queue-attributes.ts";

const MESSAGES_PER_SECOND_MAX = 500;

/** Resolves the ARN in `member` to a queue. Throws InvalidParameterValue or ResourceNotFoundException. */
export async function readQueueArn(
  call: SqsCall,
  input: Members,
  member: "SourceArn" | "DestinationArn",
): Promise<QueueDescription> {
  const name = queueNameOfArn(requiredString(input, member));
  if (name === undefined) {
    throw new AwsError(
      "InvalidParameterValue",
      `You must use this format to specify the ${member}: arn:<partition>:<service>:<region>:<account-id>:<resource-id>`,
    );
  }
  const queue = await findQueue(call, name);
  if (queue !== undefined) return queue;
  throw resourceNotFound(member);
}

/** Creates the error for an ARN whose queue does not exist. */
export function resourceNotFound(member: "SourceArn" | "DestinationArn"): AwsError {
  return new AwsError(
    "ResourceNotFound",
    `The resource that you specified for the ${member} parameter doesn't exist.`,
  );
}

/** Reads `MaxNumberOfMessagesPerSecond` (1 to 500). Undefined means that the task chooses its own rate. */
export function readMessagesPerSecond(input: Members): number | undefined {
  const rate = optionalInteger(input, "MaxNumberOfMessagesPerSecond");
  if (rate === undefined || (rate >= 1 && rate <= MESSAGES_PER_SECOND_MAX)) return rate;
  throw numberOutOfRange("MaxNumberOfMessagesPerSecond", MESSAGES_PER_SECOND_MAX);
}

/** Creates the error that the move task actions of Amazon SQS return for a number outside 1 to `max`. */
export function numberOutOfRange(name: string, max: number): AwsError {
  return new AwsError(
    "InvalidParameterValue",
    `Value for parameter ${name} is invalid. Reason: You must enter a number that's between 1 and ${max}.`,
  );
}

/** Throws InvalidParameterValue unless messages of `source` can be moved to `destination`. */
export function checkDestination(source: QueueDescription, destination: QueueDescription): void {
  if (source.name === destination.name) {
    const text = "Source queue arn and destination queue arn cannot be the same.";
    throw new AwsError("InvalidParameterValue", text);
  }
  if (isFifoQueueName(source.name) === isFifoQueueName(destination.name)) return;
  const text = "The source queue and destination queue must be of the same queue type.";
  throw new AwsError("InvalidParameterValue", text);
}

/** The decoded content of a task handle. */
export interface TaskHandle {
  readonly taskId: string;
  /** The name of the queue that the task moves messages from. */
  readonly source: string;
}

/** Encodes a task handle in the same format as Amazon SQS. */
export function writeTaskHandle(taskId: string, sourceArn: string): string {
  return Buffer.from(JSON.stringify({ taskId, sourceArn })).toString("base64");
}

const STATUSES = {
  running: "RUNNING",
  completed: "COMPLETED",
  cancelled: "CANCELLED",
  failed: "FAILED",
} as const;

const FAILURES = {
  "no-source": "CouldNotDetermineMessageSource",
  "queue-gone": "AWS.SimpleQueueService.NonExistentQueue",
  "too-long": "TimedOut",
} as const;

/** Formats a task for ListMessageMoveTasks. As in AWS, its destination has the region and account of its source. */
export function formatTask(identity: SqsIdentity, sourceArn: string, task: MoveTask): Members {
  const { status, failure, destination, messagesPerSecond, taskId, skipped } = task;
  return {
    ...(status === "running" ? { TaskHandle: writeTaskHandle(taskId, sourceArn) } : {}),
    Status: STATUSES[status],
    SourceArn: sourceArn,
    ...(destination === undefined
      ? {}
      : { DestinationArn: withPrefixOf(sourceArn, queueArn(identity, destination)) }),
    ...(messagesPerSecond === undefined ? {} : { MaxNumberOfMessagesPerSecond: messagesPerSecond }),
    ApproximateNumberOfMessagesMoved: task.moved,
    ApproximateNumberOfMessagesToMove: task.toMove,
    // SQS has no member for this count, and its SDKs drop the members that they do not know.
    ...(skipped === undefined ? {} : { FailureReason: `SlotConflict: ${skipped} skipped` }),
    ...(failure === undefined ? {} : { FailureReason: FAILURES[failure] }),
    StartedTimestamp: task.startedAtMs,
  };
}

/** Far more than any valid handle needs. A longer string is not parsed. */
const HANDLE_CHARACTERS_MAX = 4_096;

/** Reads and decodes `TaskHandle`. Throws InvalidParameterValue if it is malformed. */
export function readTaskHandle(input: Members): TaskHandle {
  const encoded = requiredString(input, "TaskHandle");
  const bytes = encoded.length > HANDLE_CHARACTERS_MAX ? undefined : decodeBase64(encoded);
  const text = bytes === undefined ? undefined : decodeUtf8(bytes);
  const handle = text === undefined ? undefined : parseHandle(text);
  if (handle !== undefined) return handle;
  throw new AwsError("InvalidParameterValue", "Value for parameter TaskHandle is invalid.");
}

function parseHandle(text: string): TaskHandle | undefined {
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch {
    return undefined;
  }
  if (!isJsonRecord(value)) return undefined;
  const { taskId, sourceArn } = value;
  if (typeof taskId !== "string" || typeof sourceArn !== "string") return undefined;
  const isUuid = /^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/i.test(taskId);
  const source = queueNameOfArn(sourceArn);
  return isUuid && source !== undefined ? { taskId, source } : undefined;
}
