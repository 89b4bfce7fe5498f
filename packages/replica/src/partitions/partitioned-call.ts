/** One call to a partitioned queue, which makes several calls to Raft groups and ends them all when it ends itself. */
import type { GroupId, NodeId } from "@kqueuey/base";
import { describeUnavailablePartition } from "@kqueuey/contract";
import type { CatalogueEntry, Partition, QueueId, RejectionReason } from "@kqueuey/queue";
import type { EmptyReceiveEvents } from "../api/empty-receive.ts";
import type { EngineReply, RequestHandle, TracedRequest } from "../api/engine-request.ts";
import { failure } from "../api/engine-request.ts";
import type { ReportedDuplicates } from "./reported-duplicates.ts";

/** What the routing of partitioned queues needs from its node. */
export interface PartitionDeps extends EmptyReceiveEvents {
  readonly id: NodeId;
  /** Sends a request to a group's leader. `done` is called once unless the call is cancelled, possibly synchronously. */
  call(group: GroupId, request: TracedRequest, done: (reply: EngineReply) => void): RequestHandle;
  cancel(handle: RequestHandle): void;
  /** Returns a group's leader, or 0 if it is unknown. */
  leaderOf(group: GroupId): NodeId | 0;
  /** Returns true if calls to the group should leave this node. See isolation.ts. */
  isCutOffFrom(group: GroupId): boolean;
  /** Looks a queue up in this node's copy of group 0, which may be stale. */
  localEntry(queueId: QueueId): CatalogueEntry | undefined;
  readonly duplicates: ReportedDuplicates;
  /** Asks for another engine run. */
  wake(): void;
}

/** A set of calls in flight that can be cancelled together. */
export class CallSet {
  readonly #deps: Pick<PartitionDeps, "call" | "cancel">;
  readonly #handles = new Set<RequestHandle>();

  constructor(deps: Pick<PartitionDeps, "call" | "cancel">) {
    this.#deps = deps;
  }

  /** Starts a call. `done` may be called synchronously. */
  call(group: GroupId, request: TracedRequest, done: (reply: EngineReply) => void): void {
    let handle: RequestHandle | undefined;
    let isDone = false;
    handle = this.#deps.call(group, request, (reply) => {
      isDone = true;
      if (handle !== undefined) this.#handles.delete(handle);
      done(reply);
    });
    if (!isDone) this.#handles.add(handle);
  }

  /** Cancels the calls in flight. Their callbacks are not called. */
  cancelAll(): void {
    for (const handle of this.#handles) this.#deps.cancel(handle);
    this.#handles.clear();
  }
}

/** A call to a partitioned queue. */
export class PartitionedCall {
  readonly inner: CallSet;
  readonly #done: (reply: EngineReply | undefined) => void;
  #isEnded = false;

  /** `done` is called once: with the reply, or with undefined if the call is cancelled. */
  constructor(
    deps: Pick<PartitionDeps, "call" | "cancel">,
    done: (reply: EngineReply | undefined) => void,
  ) {
    this.inner = new CallSet(deps);
    this.#done = done;
  }

  get isEnded(): boolean {
    return this.#isEnded;
  }

  /** Ends the call with a reply, or without one if its caller has gone. */
  end(reply: EngineReply | undefined): void {
    if (this.#isEnded) return;
    this.#isEnded = true;
    this.inner.cancelAll();
    this.#done(reply);
  }

  /** Makes one call for each partition, and passes the replies to `done` in the same order. */
  callEach(
    partitions: readonly Partition[],
    requestFor: (partition: Partition) => TracedRequest,
    done: (replies: readonly EngineReply[]) => void,
  ): void {
    const replies: EngineReply[] = [];
    let left = partitions.length;
    if (left === 0) done(replies);
    for (const [at, partition] of partitions.entries()) {
      this.inner.call(partition.group, requestFor(partition), (reply) => {
        replies[at] = naming(partition, reply);
        left -= 1;
        if (left === 0) done(replies);
      });
    }
  }
}

/** Returns true if a reply is the rejection of a command for this reason. */
export function isRejected(reply: EngineReply, reason: RejectionReason): boolean {
  return (
    reply.kind === "outcome" && reply.outcome.kind === "rejected" && reply.outcome.reason === reason
  );
}

/** Builds the rejection of a command. */
export function rejected(reason: RejectionReason): EngineReply {
  return { kind: "outcome", outcome: { kind: "rejected", reason } };
}

/** Adds the partition to the text of a failure that says it is unavailable. */
export function naming(partition: Partition, reply: EngineReply): EngineReply {
  if (reply.kind !== "failed" || reply.code !== "UNAVAILABLE") return reply;
  const message = describeUnavailablePartition(partition, reply.message);
  const reason = reply.reason === "no-quorum" ? "partition-no-quorum" : "partition-unavailable";
  return failure("UNAVAILABLE", message, reason);
}
