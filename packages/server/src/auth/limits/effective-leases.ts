/** Finds the leases on which a call has taken effect. They refill the lease allowance of a rate-limited key. */
import { RECEIPT_PART_BYTES } from "@kqueuey/queue";
import type { ReceiptResult, ReceiptRun } from "../../broker/broker.ts";
import type { CompletionResult } from "../../broker/job-api.ts";

/** The forms in which the broker's calls name their leases. */
export type LeaseEntry = string | { readonly receiptHandle: string } | ReceiptRun;

/** Yields a text that identifies each effective lease. `results` has one element for each lease, in order. */
export function* effectiveLeases(
  entries: readonly LeaseEntry[],
  results: readonly (ReceiptResult | CompletionResult)[],
): Generator<string> {
  let position = 0;
  for (const entry of entries) {
    for (const lease of leasesIn(entry)) {
      const result = results[position++] ?? {};
      if ("effective" in result && result.effective === true) yield lease;
      else if ("outcome" in result && result.outcome === "effective") yield lease;
    }
  }
}

function* leasesIn(entry: LeaseEntry): Generator<string> {
  if (typeof entry === "string") yield entry;
  else if ("receiptHandle" in entry) yield entry.receiptHandle;
  else {
    for (let at = 0; at < entry.parts.length; at += RECEIPT_PART_BYTES) {
      const part = entry.parts.subarray(at, at + RECEIPT_PART_BYTES);
      yield Buffer.concat([entry.head, part]).toString("base64url");
    }
  }
}
