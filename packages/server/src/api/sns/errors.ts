/** Creates SNS errors, and converts the errors of the broker and of the validators that SNS shares with SQS. */
import { type ErrorCode, hasReason, KQueueyError } from "@kqueuey/contract";
import { AwsError, type AwsErrorName } from "../aws/aws-error.ts";
import { sqsErrorOf } from "../sqs/broker-errors.ts";

/** The SNS error for each SQS error that SNS does not have. */
const KINDS: Readonly<Partial<Record<AwsErrorName, AwsErrorName>>> = {
  AccessDenied: "AuthorizationError",
  RequestThrottled: "Throttling",
  EmptyBatchRequest: "SnsEmptyBatchRequest",
  TooManyEntriesInBatchRequest: "SnsTooManyEntriesInBatchRequest",
  BatchEntryIdsNotDistinct: "SnsBatchEntryIdsNotDistinct",
  InvalidBatchEntryId: "SnsInvalidBatchEntryId",
  BatchRequestTooLong: "SnsBatchRequestTooLong",
  InvalidAttributeValue: "InvalidParameter",
  InvalidMessageContents: "InvalidParameter",
  InvalidParameterValue: "InvalidParameter",
  MalformedInput: "InvalidParameter",
  MissingParameter: "InvalidParameter",
  OverLimit: "InvalidParameter",
  UnsupportedOperation: "InvalidParameter",
};

/** The error for each value of the detail `limit` of LIMIT_REACHED. */
const LIMIT_KINDS: ReadonlyMap<unknown, AwsErrorName> = new Map([
  ["topics", "TopicLimitExceeded"],
  ["subscriptions", "SubscriptionLimitExceeded"],
  ["filters", "FilterPolicyLimitExceeded"],
  ["tags", "TagLimitExceeded"],
]);

/** The SNS parameter for each value of the detail `attribute`. Attributes that are merely stored keep their names. */
const PARAMETERS: ReadonlyMap<unknown, string> = new Map([
  ["contentBasedDeduplication", "ContentBasedDeduplication"],
  ["deadLetterQueue", "RedrivePolicy"],
  ["deduplicationScope", "FifoThroughputScope"],
  ["filter", "FilterPolicy"],
  ["filterScope", "FilterPolicyScope"],
  ["isRaw", "RawMessageDelivery"],
  ["partitions", "Partitions"],
  ["queue", "Endpoint"],
  ["tags", "Tags"],
]);

/** Creates an error of the form "Invalid parameter: TopicArn Reason: …". */
export function invalidParameter(name: string, reason: string): AwsError {
  return new AwsError("InvalidParameter", `Invalid parameter: ${name} Reason: ${reason}`);
}

/** Converts any thrown value into the error that an SNS client receives. */
export function snsErrorOf(error: unknown): AwsError {
  const converted = (KQueueyError.is(error) ? topicErrorOf(error) : undefined) ?? sqsErrorOf(error);
  const kind = KINDS[converted.kind];
  if (kind === undefined) return converted;
  const prefix = kind === "InvalidParameter" ? "Invalid parameter: " : "";
  return new AwsError(kind, prefix + converted.message);
}

function topicErrorOf(error: KQueueyError): AwsError | undefined {
  const { code, message, details } = error;
  if (code === "TOPIC_NOT_FOUND") return new AwsError("NotFound", "Topic does not exist");
  if (code === "SUBSCRIPTION_NOT_FOUND")
    return new AwsError("NotFound", "Subscription does not exist");
  if (hasReason(error, "deduplication-id-required")) {
    return invalidParameter(
      "MessageDeduplicationId",
      "It is required unless the topic has ContentBasedDeduplication.",
    );
  }
  const limitKind = LIMIT_KINDS.get(details["limit"]);
  if (code === "LIMIT_REACHED" && limitKind !== undefined) return new AwsError(limitKind, message);
  const { attribute } = details;
  if (attribute === undefined) return undefined;
  const name = PARAMETERS.get(attribute) ?? String(attribute);
  // MassTransit looks for the word "exists", and then updates the subscription.
  if (code === "TOPIC_EXISTS" || code === "SUBSCRIPTION_EXISTS") {
    const start = `${code === "TOPIC_EXISTS" ? "Topic" : "Subscription"} already exists with different`;
    if (name === "Tags") return invalidParameter(name, `${start} tags`);
    return invalidParameter("Attributes", `${start} attributes: ${name}`);
  }
  return new AwsError(
    "InvalidParameter",
    `Invalid parameter: ${name}: ${message.replace(/^filter: /, "")}`,
  );
}

/** Resolves with undefined if `call` fails with `code`. */
export async function unlessFailing<T>(code: ErrorCode, call: Promise<T>): Promise<T | undefined> {
  try {
    return await call;
  } catch (error) {
    if (KQueueyError.is(error) && error.code === code) return undefined;
    throw error;
  }
}
