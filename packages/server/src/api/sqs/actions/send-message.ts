/** The SQS SendMessage action. */
import { must } from "@kqueuey/base";
import type { SqsAction } from "../call.ts";
import { queueNameOf } from "../queue-url.ts";
import {
  readOutgoingMessage,
  rejectedMessageError,
  sentMessage,
} from "../validation/outgoing-message.ts";
import { sendCompleting } from "./completing-send.ts";

/** Sends one message and returns its id and digests. */
export const sendMessage: SqsAction = async (call, input) => {
  const queue = queueNameOf(input);
  const { message, bytes, digests, completes } = readOutgoingMessage(call, input, queue);
  if (bytes > call.limits.messageBytes.max) {
    throw await rejectedMessageError(call, queue, { error: "too-large", inBatch: false });
  }
  const results = await (completes === undefined
    ? call.broker.send(call.context, queue, [message])
    : sendCompleting({ call, queue }, completes, [message]));
  const result = must(results[0], "a send has a result");
  if (!result.ok) {
    throw await rejectedMessageError(call, queue, { error: result.error, inBatch: false });
  }
  return { output: sentMessage(result, digests) };
};
