/**
 * The SQS errors as Amazon's published service model defines them. Each has a type name ("shape") for the JSON
 * protocol, an HTTP status, and a code for the older Query protocol, which clients still compare against.
 */
import { echo } from "../../http/echo.ts";

interface SqsErrorSpec {
  /** The part of `__type` before "#". */
  readonly namespace: "com.amazonaws.sqs" | "com.amazon.coral.service";
  readonly shape: string;
  readonly status: number;
  /** The Query protocol's error code, also used in the `x-amzn-query-error` header and in batch results. */
  readonly code: string;
}

const MODELLED = "com.amazonaws.sqs";
const GENERIC = "com.amazon.coral.service";

function modelled(shape: string, code: string, status = 400): SqsErrorSpec {
  return { namespace: MODELLED, shape, status, code };
}

/** A modelled error whose Query protocol code has the prefix "AWS.SimpleQueueService.". */
function simple(shape: string, status = 400): SqsErrorSpec {
  return modelled(shape, `AWS.SimpleQueueService.${shape}`, status);
}

function generic(shape: string, code: string, status = 400): SqsErrorSpec {
  return { namespace: GENERIC, shape, status, code };
}

/** The internal name of an SQS error. */
export type SqsErrorName =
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
  | "ServiceUnavailable";

/** Every SQS error that this server returns, by internal name. */
export const SQS_ERRORS: Readonly<Record<SqsErrorName, SqsErrorSpec>> = {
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
};

/** The error of an SQS request or batch entry. It is thrown and caught only within the SQS API. */
export class SqsError extends Error {
  override readonly name: string = "SqsError";
  readonly kind: SqsErrorName;

  constructor(kind: SqsErrorName, message: string) {
    super(message);
    this.kind = kind;
  }

  get status(): number {
    return SQS_ERRORS[this.kind].status;
  }

  get code(): string {
    return SQS_ERRORS[this.kind].code;
  }

  /** The `__type` field of the JSON protocol. */
  get type(): string {
    const { namespace, shape } = SQS_ERRORS[this.kind];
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
    return this.status < 500 && this.kind !== "RequestThrottled";
  }
}

/** Creates an error of the form "Value 11 for parameter MaxNumberOfMessages is invalid. Reason: …". */
export function invalidParameter(name: string, value: string | number, reason: string): SqsError {
  const text = `Value ${echo(String(value))} for parameter ${name} is invalid. Reason: ${reason}`;
  return new SqsError("InvalidParameterValue", text);
}

/** Creates the error for a missing required parameter. */
export function missingParameter(name: string): SqsError {
  return new SqsError("MissingParameter", `The request must contain the parameter ${name}.`);
}

/** Creates the error for an unknown queue attribute. */
export function unknownAttribute(name: string): SqsError {
  return new SqsError("InvalidAttributeName", `Unknown Attribute ${echo(name)}.`);
}

/** Creates the error for an invalid value of a queue attribute. */
export function invalidAttributeValue(name: string): SqsError {
  return new SqsError("InvalidAttributeValue", `Invalid value for the parameter ${name}.`);
}

/** Creates the error for an invalid value of a queue attribute that Amazon SQS does not validate in this way. */
export function invalidValueBecause(name: string, reason: string): SqsError {
  const text = `Invalid value for the parameter ${name}. Reason: ${reason}`;
  return new SqsError("InvalidAttributeValue", text);
}

/** Creates the error for a missing queue. */
export function queueDoesNotExist(): SqsError {
  return new SqsError("QueueDoesNotExist", "The specified queue does not exist.");
}

/** Creates the error for a malformed receipt handle. */
export function receiptHandleIsInvalid(handle: string): SqsError {
  const text = `The input receipt handle "${echo(handle)}" is not a valid receipt handle.`;
  return new SqsError("ReceiptHandleIsInvalid", text);
}
