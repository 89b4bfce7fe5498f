/**
 * The errors of SQS and SNS as Amazon's published service models define them. Each has a type name ("shape") for the
 * JSON protocol, an HTTP status, and a code for the Query protocol, which JSON clients also compare against.
 */

interface AwsErrorSpec {
  /** The part of `__type` before "#". */
  readonly namespace: "com.amazonaws.sqs" | "com.amazonaws.sns" | "com.amazon.coral.service";
  readonly shape: string;
  readonly status: number;
  /** The Query protocol's error code, also used in the `x-amzn-query-error` header and in batch results. */
  readonly code: string;
}

const MODELLED = "com.amazonaws.sqs";
const GENERIC = "com.amazon.coral.service";

function modelled(shape: string, code: string, status = 400): AwsErrorSpec {
  return { namespace: MODELLED, shape, status, code };
}

/** A modelled error whose Query protocol code has the prefix "AWS.SimpleQueueService.". */
function simple(shape: string, status = 400): AwsErrorSpec {
  return modelled(shape, `AWS.SimpleQueueService.${shape}`, status);
}

function generic(shape: string, code: string, status = 400): AwsErrorSpec {
  return { namespace: GENERIC, shape, status, code };
}

function sns(code: string, status = 400): AwsErrorSpec {
  return { namespace: "com.amazonaws.sns", shape: code, status, code };
}

/** The internal name of an error. It starts with `Sns` if SQS has an error of the same name with another code. */
export type AwsErrorName =
  | "QueueDoesNotExist"
  | "QueueNameExists"
  | "QueueDeletedRecently"
  | "PurgeQueueInProgress"
  | "ReceiptHandleIsInvalid"
  | "InvalidMessageContents"
  | "InvalidAttributeName"
  | "InvalidAttributeValue"
  | "EmptyBatchRequest"
  | "TooManyEntriesInBatchRequest"
  | "BatchEntryIdsNotDistinct"
  | "InvalidBatchEntryId"
  | "BatchRequestTooLong"
  | "OverLimit"
  | "UnsupportedOperation"
  | "RequestThrottled"
  | "ResourceNotFound"
  | "InvalidParameterValue"
  | "MissingParameter"
  | "EmptyValue"
  | "UnknownOperation"
  | "NoAction"
  | "MalformedInput"
  | "RequestTooLarge"
  | "AccessDenied"
  | "IncompleteSignature"
  | "InvalidClientTokenId"
  | "SignatureDoesNotMatch"
  | "InternalFailure"
  | "ServiceUnavailable"
  | "InvalidParameter"
  | "ParameterValueInvalid"
  | "ValidationError"
  | "TagLimitExceeded"
  | "SnsEmptyBatchRequest"
  | "SnsTooManyEntriesInBatchRequest"
  | "SnsBatchEntryIdsNotDistinct"
  | "SnsInvalidBatchEntryId"
  | "SnsBatchRequestTooLong"
  | "AuthorizationError"
  | "TopicLimitExceeded"
  | "SubscriptionLimitExceeded"
  | "FilterPolicyLimitExceeded"
  | "NotFound"
  | "SnsResourceNotFound"
  | "Throttling";

/** Every error that this server returns, by internal name. */
export const AWS_ERRORS: Readonly<Record<AwsErrorName, AwsErrorSpec>> = {
  QueueDoesNotExist: modelled("QueueDoesNotExist", "AWS.SimpleQueueService.NonExistentQueue"),
  QueueNameExists: modelled("QueueNameExists", "QueueAlreadyExists"),
  QueueDeletedRecently: simple("QueueDeletedRecently"),
  PurgeQueueInProgress: simple("PurgeQueueInProgress", 403),
  ReceiptHandleIsInvalid: modelled("ReceiptHandleIsInvalid", "ReceiptHandleIsInvalid", 404),
  InvalidMessageContents: modelled("InvalidMessageContents", "InvalidMessageContents"),
  InvalidAttributeName: modelled("InvalidAttributeName", "InvalidAttributeName"),
  InvalidAttributeValue: modelled("InvalidAttributeValue", "InvalidAttributeValue"),
  EmptyBatchRequest: simple("EmptyBatchRequest"),
  TooManyEntriesInBatchRequest: simple("TooManyEntriesInBatchRequest"),
  BatchEntryIdsNotDistinct: simple("BatchEntryIdsNotDistinct"),
  InvalidBatchEntryId: simple("InvalidBatchEntryId"),
  BatchRequestTooLong: simple("BatchRequestTooLong"),
  OverLimit: modelled("OverLimit", "OverLimit", 403),
  UnsupportedOperation: simple("UnsupportedOperation"),
  RequestThrottled: modelled("RequestThrottled", "RequestThrottled", 403),
  ResourceNotFound: modelled("ResourceNotFoundException", "ResourceNotFoundException", 404),
  InvalidParameterValue: generic("InvalidParameterValueException", "InvalidParameterValue"),
  MissingParameter: generic("MissingRequiredParameterException", "MissingParameter"),
  EmptyValue: generic("EmptyValueException", "EmptyValue"),
  UnknownOperation: generic("UnknownOperationException", "InvalidAction"),
  NoAction: generic("UnknownOperationException", "InvalidAction", 404),
  MalformedInput: generic("SerializationException", "MalformedInput"),
  RequestTooLarge: generic("RequestEntityTooLargeException", "RequestEntityTooLarge", 413),
  AccessDenied: generic("AccessDeniedException", "AccessDenied", 403),
  IncompleteSignature: generic("IncompleteSignatureException", "IncompleteSignature"),
  InvalidClientTokenId: generic("UnrecognizedClientException", "InvalidClientTokenId", 403),
  SignatureDoesNotMatch: generic("InvalidSignatureException", "SignatureDoesNotMatch", 403),
  InternalFailure: generic("InternalFailure", "InternalError", 500),
  ServiceUnavailable: generic("ServiceUnavailableException", "ServiceUnavailable", 503),
  InvalidParameter: sns("InvalidParameter"),
  ParameterValueInvalid: sns("ParameterValueInvalid"),
  ValidationError: sns("ValidationError"),
  TagLimitExceeded: sns("TagLimitExceeded"),
  SnsEmptyBatchRequest: sns("EmptyBatchRequest"),
  SnsTooManyEntriesInBatchRequest: sns("TooManyEntriesInBatchRequest"),
  SnsBatchEntryIdsNotDistinct: sns("BatchEntryIdsNotDistinct"),
  SnsInvalidBatchEntryId: sns("InvalidBatchEntryId"),
  SnsBatchRequestTooLong: sns("BatchRequestTooLong"),
  AuthorizationError: sns("AuthorizationError", 403),
  TopicLimitExceeded: sns("TopicLimitExceeded", 403),
  SubscriptionLimitExceeded: sns("SubscriptionLimitExceeded", 403),
  FilterPolicyLimitExceeded: sns("FilterPolicyLimitExceeded", 403),
  NotFound: sns("NotFound", 404),
  SnsResourceNotFound: sns("ResourceNotFound", 404),
  // The model has `Throttled`, which several SDKs do not retry. This is the error of Amazon's own rate limits.
  Throttling: sns("Throttling"),
};

/** The error of a request or batch entry. It is thrown and caught only within the SQS and SNS APIs. */
export class AwsError extends Error {
  override readonly name: string = "AwsError";
  readonly kind: AwsErrorName;

  constructor(kind: AwsErrorName, message: string) {
    super(message);
    this.kind = kind;
  }

  get status(): number {
    return AWS_ERRORS[this.kind].status;
  }

  get code(): string {
    return AWS_ERRORS[this.kind].code;
  }

  /** The `__type` field of the JSON protocol. */
  get type(): string {
    const { namespace, shape } = AWS_ERRORS[this.kind];
    return `${namespace}#${shape}`;
  }

  /** The message for the Query protocol, which differs only for QueueDoesNotExist. */
  get queryMessage(): string {
    return this.kind === "QueueDoesNotExist"
      ? "The specified queue does not exist for this wsdl version."
      : this.message;
  }

  /** Whether the request itself is at fault. If not, a retry may succeed. */
  get senderFault(): boolean {
    return this.status < 500 && this.kind !== "RequestThrottled" && this.kind !== "Throttling";
  }
}

/** Creates the error for a missing required parameter. */
export function missingParameter(name: string): AwsError {
  return new AwsError("MissingParameter", `The request must contain the parameter ${name}.`);
}
