/** Renders an error for the terminal: its code, its message and the next step. */
import type { ErrorCode } from "@kqueuey/contract";
import { ERRORS, escapeDisplayControls, hasReason, type KQueueyError } from "@kqueuey/contract";

/** Next steps that are specific to the command line. Other codes use the text of the error table. */
const NEXT_STEPS: Partial<Readonly<Record<ErrorCode, string>>> = {
  QUEUE_NOT_FOUND:
    "Create it with `kqueuey queue create NAME`, or list the queues with `kqueuey queue list`.",
  QUEUE_EXISTS:
    "Compare it with `kqueuey queue show NAME`, or change it with `kqueuey queue set NAME`.",
  TOPIC_NOT_FOUND:
    "See `kqueuey topic list` and `kqueuey topic create NAME`. To send to a queue, use `kqueuey send`.",
  TOPIC_EXISTS:
    "Compare it with `kqueuey topic show NAME`, or change it with `kqueuey topic set NAME`.",
  SUBSCRIPTION_NOT_FOUND: "See `kqueuey topic show NAME`.",
  SCHEDULE_NOT_FOUND: "See `kqueuey schedule list`.",
  QUEUE_FULL: "To raise it, run `kqueuey queue set NAME --max-messages COUNT`.",
  UNAVAILABLE:
    "Check that the cluster is running. `kqueuey dev` starts a local one; --endpoint selects another.",
  DEADLINE_EXCEEDED:
    "The request may have taken effect. Check `kqueuey cluster status`, or raise --timeout.",
  // Running the command again uses a new request id, so the retry is not deduplicated.
  OUTCOME_UNKNOWN: "The request may have taken effect: check before you retry.",
  RECEIPT_INVALID: "Pass a receipt exactly as `kqueuey receive` printed it, with the same queue.",
  // The messages of these errors already include the next step.
  INVALID_ARGUMENT: "",
  INVALID_ATTRIBUTE: "",
  INVALID_MESSAGE: "",
  CONFIG_INVALID: "",
  UNSAFE: "",
  CANCELLED: "",
};

/** Renders the error and the next step, plus the correlation id if there is one to search the logs for. */
export function renderError(error: KQueueyError, nextStep?: string): string {
  // The general advice about clusters does not apply to an error from a backup repository, TLS or a stopped group.
  const isSpecific =
    (error.details["place"] ?? error.details["tls"]) !== undefined ||
    hasReason(error, "group-stopped");
  const usual = hasReason(error, "children-incomplete")
    ? "To run it although its children are not all done, add --accept-incomplete."
    : (NEXT_STEPS[error.code] ?? ERRORS[error.code].doc);
  const step = isSpecific ? "" : (nextStep ?? usual);
  const next = step === "" ? "" : `\n  ${step}`;
  const { requestId } = error.details;
  const logHint =
    requestId === undefined ? "" : `\n  Search the nodes' logs for request ${requestId}.`;
  return `kqueuey: ${error.code}: ${escapeDisplayControls(error.message)}${next}${logHint}\n`;
}
