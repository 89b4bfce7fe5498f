/** Renders an error for the terminal: its code, its message and the next step. */
import type { ErrorCode } from "@kqueuey/contract";
import { ERRORS, type KQueueyError } from "@kqueuey/contract";

/** Next steps that are specific to the command line. Other codes use the text of the error table. */
const NEXT_STEPS: Partial<Readonly<Record<ErrorCode, string>>> = {
  QUEUE_NOT_FOUND:
    "Create it with `kqueuey queue create NAME`, or see which there are: `kqueuey queue list`.",
  QUEUE_EXISTS:
    "See how it differs: `kqueuey queue show NAME`; change it: `kqueuey queue set NAME`.",
  UNAVAILABLE:
    "Is a cluster running there? `kqueuey dev` starts one on this machine; --endpoint names another.",
  DEADLINE_EXCEEDED:
    "It may have taken effect. See how the cluster is: `kqueuey cluster status`; --timeout gives more time.",
  // Running the command again uses a new request id, so the retry is not deduplicated.
  OUTCOME_UNKNOWN: "It may have taken effect: look before you try again.",
  RECEIPT_INVALID: "Pass a receipt as `kqueuey poll` printed it, with the same queue.",
  // The messages of these errors already include the next step.
  CONFIG_INVALID: "",
  UNSAFE: "",
  CANCELLED: "",
};

/** Renders the error and the next step, plus the request id if there is one to search the nodes' logs for. */
export function renderError(error: KQueueyError): string {
  // The advice about clusters does not apply to an error from a backup repository.
  const isOfPlace = error.details["place"] !== undefined;
  const step = isOfPlace ? "" : (NEXT_STEPS[error.code] ?? ERRORS[error.code].doc);
  const next = step === "" ? "" : `\n  ${step}`;
  const { requestId } = error.details;
  const found =
    requestId === undefined ? "" : `\n  The nodes' logs have it as request ${requestId}.`;
  return `kqueuey: ${error.code}: ${error.message}${next}${found}\n`;
}
