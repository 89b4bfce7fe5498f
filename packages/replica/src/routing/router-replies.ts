/** The replies that the router makes itself, and its rules for requests and for the replies of leaders. */
import type { GroupId } from "@kqueuey/base";
import { COMMAND } from "@kqueuey/queue";
import {
  type EngineReply,
  type EngineRequest,
  failure,
  uncertainFailure,
} from "../api/engine-request.ts";
import type { Urgency } from "../api/ports.ts";
import { isUndoGrant } from "../receives/undo-grant.ts";
import { encodeReply } from "../wire/reply.ts";

/** A larger frame has low priority and may be rejected, so that it cannot block other frames. */
export const URGENT_BYTES_MAX: number = 64 * 1_024;

/** Encoded once, because a broken connection may leave thousands of requests without a response. */
export const RETRY_REPLY: Uint8Array = encodeReply({ kind: "not-leader", leader: 0 });

/** Replaces a reply that does not fit into the connection or the backlog. */
export const BUSY: EngineReply = failure(
  "THROTTLED",
  "too many large messages are in flight between two nodes: retry shortly",
);

/** The reply of a node that fails the metadata lag check. */
export const METADATA_BEHIND: EngineReply = failure(
  "UNAVAILABLE",
  "this node has not caught up with the cluster's metadata: retry shortly or on another node",
  "no-quorum",
);

/** Answers a query that the leader does not know. */
export const UNSUPPORTED: EngineReply = { kind: "inspected", result: { kind: "unsupported" } };

/** Explains why a call to a stopped group fails. */
export function whyStopped(group: GroupId): string {
  return `data group ${group}, which stores this queue, has stopped after an internal error and needs an operator: run kqueuey doctor`;
}

/** Returns the priority of the frame of a request or a reply. */
export function urgencyOf(frame: readonly Uint8Array[]): Urgency {
  let length = 0;
  for (const chunk of frame) length += chunk.length;
  return length > URGENT_BYTES_MAX ? "deferrable" : "urgent";
}

/** Whether a request undoes a grant that did not reach its caller. */
export function isUndo(request: EngineRequest): boolean {
  return request.kind === "command" && isUndoGrant(request.command);
}

/**
 * Whether a request delivers a shipment or a report of children. It is exempt from the limits on calls, because the
 * calls that have reached a limit may all be waiting for it. Each pair of groups has only one of each in flight.
 */
export function isDelivery(request: EngineRequest): boolean {
  const kind = request.kind === "command" ? request.command[0] : undefined;
  return kind === COMMAND.deliver || kind === COMMAND.reportChildren;
}

/** Returns true if a reply is the result of an executed request rather than a failure or a redirect. */
export function isResult(reply: EngineReply | undefined): reply is EngineReply {
  return reply !== undefined && reply.kind !== "failed" && reply.kind !== "not-leader";
}

/**
 * Turns a rejection into UNAVAILABLE. A rejection promises that nothing was executed, which is not certain if an
 * earlier attempt may have run. Likewise, a replayed send may be the result of that attempt rather than a duplicate.
 */
export function asUncertain(reply: EngineReply): EngineReply {
  if (reply.kind === "outcome" && reply.outcome.kind === "sent" && reply.outcome.replayed) {
    return { wasResent: true, ...reply };
  }
  if (reply.kind !== "failed") return reply;
  if (reply.code === "UNAVAILABLE" || reply.code === "MALFORMED_REQUEST") return reply;
  return uncertainFailure(
    reply,
    `${reply.message}; an earlier attempt may have been executed: retry with the same request id`,
  );
}
