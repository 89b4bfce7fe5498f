/** The SQS ChangeMessageVisibilityBatch action. */

import type { SqsAction } from "../call.ts";
import { queueNameOf } from "../queue-url.ts";
import {
  REVIVES,
  readVisibilityChange,
  visibilityChangeError,
} from "../validation/visibility-timeout.ts";
import { batchResult, performEach, readEach, readEntries, receiptOutcomes } from "./batch.ts";

/** Changes the visibility timeouts of several messages, with one result per entry. */
export const changeMessageVisibilityBatch: SqsAction = async (call, input) => {
  const queue = queueNameOf(input);
  const entries = readEntries(input, "ChangeMessageVisibilityBatchRequestEntry", call.limits);
  const items = readEach(entries, (entry) => readVisibilityChange(call.limits, entry));
  const outcomes = await performEach({ call, queue }, items, async (changes) => {
    const results = await call.broker.extend(call.context, queue, changes, REVIVES);
    return receiptOutcomes(changes, results, (change, result) =>
      visibilityChangeError(call.limits, change, result),
    );
  });
  return batchResult(entries, outcomes);
};
