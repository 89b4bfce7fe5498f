/** Shows the last error of a dead letter as message attributes, because SQS has no field for it. */
import { encodeUtf8 } from "@kqueuey/base";
import { RELAXED_LIMITS } from "@kqueuey/contract";
import { type UndeliverableCause, undeliverableCauseOf } from "@kqueuey/queue";
import type { MessageAttribute, ReceivedMessage } from "../../broker/broker.ts";
import { AWS_ERRORS, type AwsErrorName } from "../aws/aws-error.ts";
import { replaceForbidden } from "../aws/xml.ts";

/** The error that a send to the subscribed queue would have had. */
const SEND_ERRORS: Readonly<Record<UndeliverableCause, AwsErrorName>> = {
  "target-gone": "QueueDoesNotExist",
  discarded: "OverLimit",
  forbidden: "AccessDenied",
  full: "OverLimit",
  unsuitable: "InvalidParameterValue",
};

/** Returns the attributes of a message, followed by those that say why it is a dead letter. */
export function withReason(message: ReceivedMessage): readonly MessageAttribute[] {
  const { attributes, lastFailure } = message;
  if (lastFailure === undefined) return attributes;
  const added = Object.entries(reasonTexts(message, lastFailure))
    .filter(([name]) => attributes.every((own) => own.name !== name))
    .map(([name, text]) => ({ name, type: "String", value: encodeUtf8(replaceForbidden(text)) }));
  // A message that is within the attribute limit stays within it, so that it can be sent again as it was received.
  const room = RELAXED_LIMITS.attributesPerMessage.max - attributes.length;
  return [...attributes, ...(room < 0 ? added : added.slice(0, room))];
}

/** The dead letter of a subscription has no source queue, and gets the attributes that Amazon SNS adds. */
function reasonTexts(
  { deadLetterSource, messageId }: ReceivedMessage,
  reason: string,
): Readonly<Record<string, string>> {
  if (deadLetterSource !== undefined) return { DeadLetterReason: reason };
  const cause = undeliverableCauseOf(reason);
  if (cause === undefined) return {};
  const { code } = AWS_ERRORS[SEND_ERRORS[cause]];
  return { ErrorCode: code, ErrorMessage: reason, RequestID: messageId };
}
