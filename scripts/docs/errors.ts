/** The tables of error codes and their reasons. */
import type { ErrorReason } from "../../packages/contract/src/error-reasons.ts";
import { ERRORS } from "../../packages/contract/src/errors.ts";
import { code, table } from "./markdown.ts";

/** The type makes the compiler reject a new reason that has no description. */
const REASONS: Readonly<Record<ErrorReason, string>> = {
  "ambiguous-name": "The name could mean a queue's own dead letters, or those that it holds.",
  "backlog-full": "The backlog of a matching subscription is at its limit.",
  "batch-changed": "A [batch key](native.md#batch-keys) was used for a different batch.",
  "batch-expired":
    "A batch key is more than 23 hours old. An earlier attempt may have stored the batch.",
  "children-incomplete": "The call would have released a parent whose children are not all done.",
  "content-changed":
    "An earlier attempt with this request id stored other messages, or only some of these.",
  "deduplication-id-required": "The FIFO queue needs a deduplication id for each message.",
  "deduplication-scope":
    "A FIFO queue with partitions needs the deduplication scope `messageGroup`.",
  "group-stopped": "A stopped Raft group prevents the backup.",
  "partition-unavailable": "One partition of the queue is unavailable. The others may still work.",
  "place-unrepaired": "A repair could not send a failed child again.",
  "removal-pending": "The removal of a node continues in the background.",
  "transfer-failed": "The chosen node did not become leader. The client does not retry.",
  "slot-occupied": "A redrive or a schedule's manual run collides with the job in its slot.",
};

/** The generated part of the page on error codes. */
export const ERROR_TABLES: string = [
  "## Retryable errors",
  codeTable(true),
  "## Other errors",
  codeTable(false),
  "## Reasons",
  table(
    ["`details.reason`", "Meaning"],
    Object.entries(REASONS).map(([reason, meaning]) => [code(reason), meaning]),
  ),
].join("\n\n");

function codeTable(isRetryable: boolean): string {
  return table(
    ["Code", "HTTP and gRPC status", "Meaning"],
    Object.entries(ERRORS)
      .filter(([, { retryable }]) => retryable === isRetryable)
      .map(([name, { http, rpc, doc }]) => [code(name), `${http} ${code(rpc)}`, doc]),
  );
}
