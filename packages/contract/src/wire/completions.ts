/** Hand-written codecs for the client's side of `Complete` and `CompleteBatch`. */

import { decodeErrorPayload } from "../error-detail.ts";
import type { KQueueyError } from "../errors.ts";
import { WireReader } from "./reader.ts";
import { encodeNewMessage, type HotNewMessageInput } from "./send.ts";
import type { WireWriter } from "./writer.ts";

/** The completion of one delivery. */
export interface HotCompletion {
  readonly receiptHandle: string;
  readonly result: string | Uint8Array | undefined;
  /** Why the job has no result. It is sent only if `result` is undefined. */
  readonly omissionReason?: string | undefined;
  readonly followUps: readonly {
    readonly kind: "queue" | "topic";
    readonly name: string;
    readonly message: HotNewMessageInput;
  }[];
  readonly requestId: string;
}

/** Writes a CompleteRequest. */
export function encodeCompleteRequest(
  writer: WireWriter,
  queue: string,
  completion: HotCompletion,
): void {
  writer.textFieldUnlessEmpty(1, queue);
  encodeCompletion(writer, completion);
}

/** Writes a CompleteBatchRequest. */
export function encodeCompleteBatchRequest(
  writer: WireWriter,
  queue: string,
  completions: readonly HotCompletion[],
  requestId = "",
): void {
  writer.textFieldUnlessEmpty(1, queue);
  for (const completion of completions) {
    const mark = writer.begin(
      2,
      100 + (completion.result?.length ?? 0) + 100 * completion.followUps.length,
    );
    encodeCompletion(writer, completion);
    writer.end(mark);
  }
  writer.textFieldUnlessEmpty(15, requestId);
}

/** Reads the outcome of a CompleteResponse from `start` on. Throws MALFORMED_REQUEST. */
export function decodeCompleteResponse(bytes: Uint8Array, start: number): string | KQueueyError {
  return decodeOutcome(new WireReader(bytes, start));
}

/** Reads the outcome or error of each entry of a CompleteBatchResponse from `start` on. Throws MALFORMED_REQUEST. */
export function decodeCompleteBatchResponse(
  bytes: Uint8Array,
  start: number,
): (string | KQueueyError)[] {
  const reader = new WireReader(bytes, start);
  const outcomes: (string | KQueueyError)[] = [];
  while (reader.next()) {
    if (reader.field === 1) {
      const outer = reader.enter();
      outcomes.push(decodeOutcome(reader));
      reader.leave(outer);
    } else reader.skip();
  }
  return outcomes;
}

/** Writes the fields that a CompleteRequest and a CompleteEntry have in common. */
function encodeCompletion(writer: WireWriter, completion: HotCompletion): void {
  const { receiptHandle, result, omissionReason, followUps, requestId } = completion;
  writer.textFieldUnlessEmpty(2, receiptHandle);
  if (typeof result === "string") writer.textField(3, result);
  else if (result !== undefined) writer.bytesField(4, result);
  else if (omissionReason !== undefined) writer.textField(6, omissionReason);
  for (const { kind, name, message } of followUps) {
    const mark = writer.begin(5, name.length + message.body.length + 8);
    writer.textField(kind === "queue" ? 1 : 3, name);
    // The message is field 2 of a FollowUpMessage, as it is of a SendRequest.
    encodeNewMessage(writer, message);
    writer.end(mark);
  }
  writer.textFieldUnlessEmpty(15, requestId);
}

function decodeOutcome(reader: WireReader): string | KQueueyError {
  let outcome = "";
  let error: KQueueyError | undefined;
  while (reader.next()) {
    if (reader.field === 1) outcome = reader.text();
    else if (reader.field === 3) error = decodeErrorPayload(reader.data());
    else reader.skip();
  }
  return error ?? outcome;
}
