/** The SQS DeleteMessageBatch action. */

import type { SqsAction } from "../call.ts";
import { queueNameOf } from "../queue-url.ts";
import { requiredString } from "../validation/input.ts";
import { batchResult, performEach, readEach, readEntries, receiptOutcomes } from "./batch.ts";
import { deletionErrorMapper } from "./delete-message.ts";

/** Deletes several messages, with one result per entry. */
export const deleteMessageBatch: SqsAction = async (call, input) => {
  const queue = queueNameOf(input);
  const entries = readEntries(input, "DeleteMessageBatchRequestEntry", call.limits);
  const items = readEach(entries, (entry) => requiredString(entry, "ReceiptHandle"));
  const outcomes = await performEach({ call, queue }, items, async (handles) => {
    const results = await call.broker.tombstone(call.context, queue, handles);
    return receiptOutcomes(handles, results, deletionErrorMapper(queue));
  });
  return batchResult(entries, outcomes);
};
