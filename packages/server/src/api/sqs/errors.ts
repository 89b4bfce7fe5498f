/** Creates the SQS errors whose messages imitate those of Amazon SQS. */
import { echo } from "../../http/echo.ts";
import { AwsError } from "../aws/aws-error.ts";

/** Creates an error of the form "Value 11 for parameter MaxNumberOfMessages is invalid. Reason: …". */
export function invalidParameter(name: string, value: string | number, reason: string): AwsError {
  const text = `Value ${echo(String(value))} for parameter ${name} is invalid. Reason: ${reason}`;
  return new AwsError("InvalidParameterValue", text);
}

/** Creates the error for an unknown queue attribute. */
export function unknownAttribute(name: string): AwsError {
  return new AwsError("InvalidAttributeName", `Unknown Attribute ${echo(name)}.`);
}

/** Creates the error for an invalid value of a queue attribute. */
export function invalidAttributeValue(name: string): AwsError {
  return new AwsError("InvalidAttributeValue", `Invalid value for the parameter ${name}.`);
}

/** Creates the error for an invalid value of a queue attribute that Amazon SQS does not validate in this way. */
export function invalidValueBecause(name: string, reason: string): AwsError {
  const text = `Invalid value for the parameter ${name}. Reason: ${reason}`;
  return new AwsError("InvalidAttributeValue", text);
}

/** Creates the error for a missing queue. */
export function queueDoesNotExist(): AwsError {
  return new AwsError("QueueDoesNotExist", "The specified queue does not exist.");
}

/** Creates the error for a malformed receipt handle. */
export function receiptHandleIsInvalid(handle: string): AwsError {
  const text = `The input receipt handle "${echo(handle)}" is not a valid receipt handle.`;
  return new AwsError("ReceiptHandleIsInvalid", text);
}
