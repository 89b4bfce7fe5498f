/**
 * Answers a send whose deduplication key was claimed for a message with another slot or message group. This send is a
 * duplicate, and its own routes do not lead to the original, so every partition is asked for that.
 */
import { commandForPartition, hashAtPartition, type KeyClaim, queueIdOf } from "@kqueuey/queue";
import { failure } from "../api/engine-request.ts";
import { METADATA_GROUP } from "../placement/layout.ts";
import { listOf } from "./partition-list.ts";
import { naming, type PartitionedCall, rejected } from "./partitioned-call.ts";

const UNFINISHED = failure(
  "UNAVAILABLE",
  "a send with this deduplication id and another slot or message group has begun but not finished: retry the request, or repeat that send if it has failed",
);

/** Ends `call` with the outcome of the send that has claimed the key. */
export function replayClaimedSend(call: PartitionedCall, { send, sendHash }: KeyClaim): void {
  const parent = queueIdOf(send);
  call.inner.call(METADATA_GROUP, { kind: "locate", queueId: parent }, (found) => {
    const list = found.kind === "found" ? listOf(found.entry) : undefined;
    if (list === undefined) {
      call.end(found.kind === "found" ? rejected("queue-not-found") : found);
      return;
    }
    call.callEach(
      list.partitions,
      ({ queueId }) => ({ kind: "isKnown", hash: hashAtPartition(sendHash, parent, queueId) }),
      (replies) => {
        const holder =
          list.partitions[replies.findIndex((each) => each.kind === "known" && each.isKnown)];
        if (holder === undefined) {
          call.end(replies.find(({ kind }) => kind !== "known") ?? UNFINISHED);
          return;
        }
        const command = commandForPartition(send, holder.queueId);
        call.inner.call(holder.group, { kind: "command", command }, (reply) =>
          call.end(naming(holder, reply)),
        );
      },
    );
  });
}
