/** Compares an existing queue with a create request, which makes queue creation idempotent. */

import { differingAttributes } from "@kqueuey/contract";
import type { QueueAttributeChanges, QueueView } from "@kqueuey/queue";
import { differingJobAttributes, fromStored } from "../attributes/stored-attributes.ts";

/** Returns the first attribute whose requested value differs from the queue's, or undefined if all match. */
export function differingAttribute(
  { attributes, extra }: QueueView,
  requested: {
    readonly changes: QueueAttributeChanges;
    readonly extra: ReadonlyMap<string, string>;
  },
): string | undefined {
  const { fifo = null, fairness, deadLetter, jobs, ...scalars } = requested.changes;
  const current = { ...attributes, jobs: fromStored(attributes.jobs) };
  const target = deadLetter && {
    queueId: deadLetter.queueId,
    maximumReceives: deadLetter.maximumReceives,
  };
  return [
    ...differingAttributes(current, { fifo, fairness }),
    ...differingAttributes(current, { ...scalars, deadLetter: target }),
    ...[...requested.extra].filter(([key, text]) => extra.get(key) !== text).map(([key]) => key),
    ...differingJobAttributes(current, jobs).map((name) => `jobs.${name}`),
  ][0];
}
