/** The SQS DeleteMessageBatch action. */

import { requiredString } from "../../aws/input.ts";
import type { SqsAction } from "../call.ts";
import { queueNameOf } from "../queue-url.ts";
import {
  batchResult,
  type EntryOutcome,
  performEach,
  readEach,
  readEntries,
  receiptOutcomes,
} from "./batch.ts";
import { performInParts } from "./batch-parts.ts";
import { cancelSlot, deletionErrorMapper, namesSlot } from "./delete-message.ts";

/** Deletes several messages, with one result per entry. */
export const deleteMessageBatch: SqsAction = async (call, input) => {
  const queue = queueNameOf(input);
  const entries = readEntries(input, "DeleteMessageBatchRequestEntry", call.limits);
  const items = readEach(entries, (entry) => requiredString(entry, "ReceiptHandle"));
  /** Deletes the messages of receipt handles, or cancels the one slot that all the handles name. */
  const perform = async (handles: readonly string[]): Promise<readonly EntryOutcome[]> => {
    const [first = ""] = handles;
    if (namesSlot(first)) {
      await cancelSlot(call, queue, first);
      return handles.map(() => ({}));
    }
    const results = await call.broker.tombstone(call.context, queue, handles, {
      acceptsEarlier: true,
    });
    return receiptOutcomes(handles, results, deletionErrorMapper(queue));
  };
  const outcomes = await performEach({ call, queue }, items, (handles) =>
    handles.some(namesSlot)
      ? performInParts(handles, { keyOf: slotKeyOf, perform, isOrdered: false })
      : perform(handles),
  );
  return batchResult(entries, outcomes);
};

function slotKeyOf(handle: string): string | undefined {
  return namesSlot(handle) ? handle : undefined;
}
