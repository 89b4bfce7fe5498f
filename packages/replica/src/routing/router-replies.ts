/** The replies that the router makes itself, and its rules for the replies of leaders. */
import { type EngineReply, failure } from "../api/engine-request.ts";
import { encodeReply } from "../wire/reply.ts";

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
);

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
  return failure(
    "UNAVAILABLE",
    `${reply.message}; an earlier attempt may have been executed: retry with the same request id`,
  );
}
