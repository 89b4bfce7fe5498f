/** Sends the message of the send form, and deduplicates repeated submissions. */
import { isFifoQueueName, RELAXED_LIMITS, toDelayFields } from "@kqueuey/contract";
import { newRequestId } from "../api/changes.ts";
import { queueApi } from "../api/clients.ts";
import { optionalDurationIn, textIn } from "../components/form.tsx";
import { sentence } from "../text/format.ts";
import { jobOptionsIn, type NewJobOptions } from "./job-options.tsx";
import { attributesOf, type TextAttribute } from "./message-attributes.ts";

interface NewMessage {
  readonly body: { readonly case: "text"; readonly value: string };
  readonly attributes: TextAttribute[];
  readonly delayMs?: number;
  readonly longDelayMs?: bigint;
  readonly groupId?: string;
  readonly job?: NewJobOptions;
}

/** Submits the form and returns the message id, or an error message. */
export type SendForm = (
  form: FormData,
) => Promise<
  { readonly messageId: string; readonly duplicate?: true } | { readonly error: string }
>;

/**
 * Returns the submit function for one message. All attempts share a request id, so a retry after a lost response is not
 * stored twice.
 */
export function createSender(queue: string): SendForm {
  const requestId = newRequestId();
  return async (form) => {
    const message = messageIn(form, isFifoQueueName(queue));
    if (typeof message === "string") return { error: message };
    const { results } = await queueApi.send({ queue, messages: [message], requestId });
    const [result] = results;
    if (result?.messageId !== undefined)
      return { messageId: result.messageId, ...(result.duplicate && { duplicate: true }) };
    return { error: sentence(result?.error?.message ?? "the message was rejected") };
  };
}

/** Returns the message that the form describes, or an error message. */
function messageIn(form: FormData, isFifo: boolean): NewMessage | string {
  const text = textIn(form, "body");
  if (text === "") return "The body must not be empty.";
  const attributes = attributesOf(textIn(form, "attributes"));
  if (typeof attributes === "string") return attributes;
  const options = jobOptionsIn(form);
  if (typeof options === "string") return options;
  const message = { body: { case: "text", value: text }, attributes, ...options } as const;
  if (isFifo) return message;
  // Always send the delay: otherwise the queue's default would apply even if the user typed 0.
  const delayMs =
    optionalDurationIn(form, "delay", "Delay", RELAXED_LIMITS.messageDelayMs) ??
    "Enter a delay, such as 0.";
  return typeof delayMs === "string" ? delayMs : { ...message, ...toDelayFields(delayMs) };
}
