/**
 * Looks up the result of a message in a partitioned queue. The id does not reveal its partition, so all are asked. Only
 * the one to which the message was sent recognises the id and holds the long poll. The others reply at once.
 */
import type { ResultView } from "@kqueuey/queue";
import type { EngineReply, ResultRequest } from "../api/engine-request.ts";
import { METADATA_GROUP } from "../placement/layout.ts";
import { findNewerList, listOf, type PartitionList } from "./partition-list.ts";
import {
  isRejected,
  naming,
  type PartitionDeps,
  type PartitionedCall,
} from "./partitioned-call.ts";

const NO_QUEUE: EngineReply = { kind: "result", result: undefined };
const UNKNOWN: ResultView = {
  status: "unknown",
  sequence: 0,
  keepsResult: false,
  value: new Uint8Array(0),
  progress: "",
  failure: "",
};

/** Ends `call` with the result from the message's partition. Other partitions need not be available for that. */
export function findResult(
  deps: PartitionDeps,
  call: PartitionedCall,
  request: ResultRequest,
): void {
  const { queueId } = request;
  findNewerList({ deps, calls: call.inner }, { queueId, known: undefined }, (found) => {
    if ("list" in found) ask(call, request, found.list);
    else call.end(isRejected(found.reply, "queue-not-found") ? NO_QUEUE : found.reply);
  });
}

function ask(call: PartitionedCall, request: ResultRequest, list: PartitionList): void {
  let left = list.partitions.length;
  let failed: EngineReply | undefined;
  for (const partition of list.partitions) {
    if (call.isEnded) return;
    call.inner.call(partition.group, { ...request, queueId: partition.queueId }, (reply) => {
      left -= 1;
      if (reply.kind !== "result") failed ??= naming(partition, reply);
      if (reply.kind === "result" && (reply.result?.sequence ?? 0) > 0) call.end(reply);
      else if (left === 0 && failed !== undefined) call.end(failed);
      else if (left === 0) askNewer(call, request, list);
    });
  }
}

/** No partition in the list knows the message. That is final only if group 0 has no newer list. */
function askNewer(call: PartitionedCall, request: ResultRequest, known: PartitionList): void {
  call.inner.call(METADATA_GROUP, { kind: "locate", queueId: request.queueId }, (reply) => {
    const list = reply.kind === "found" ? listOf(reply.entry) : undefined;
    if (reply.kind !== "found") call.end(reply);
    else if (list === undefined) call.end(NO_QUEUE);
    else if (list.placement > known.placement) ask(call, request, list);
    else call.end({ kind: "result", result: UNKNOWN });
  });
}
