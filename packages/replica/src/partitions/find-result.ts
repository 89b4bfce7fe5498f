/**
 * Looks up the result of a message in a partitioned queue. The id does not reveal its partition, so all are asked. The
 * long poll then goes to the one that has the message. A dead letter can return to a newer generation than the one that
 * it left, so the newest partition that recognises the id has the answer.
 */
import type { Partition, ResultView } from "@kqueuey/queue";
import type { EngineReply, ResultRequest } from "../api/engine-request.ts";
import { METADATA_GROUP } from "../layout/layout.ts";
import { isPending } from "../results/result-waits.ts";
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

interface Lookup {
  readonly call: PartitionedCall;
  readonly request: ResultRequest;
  /** Returns false once the node has ended its long polls. */
  readonly mayWait: () => boolean;
}

/** What a lookup has learnt so far. */
interface Progress {
  /** The newest generation that has recognised the id, or -1. */
  readonly generation: number;
  readonly result: ResultView;
  /** Set if the message has ended during the wait. A later deletion of the queue then does not change the result. */
  readonly hasSeenEnd?: boolean;
  /** Set if a partition of the current list did not exist when it was asked. Its messages may be in any newer one. */
  readonly hasMissedPartition?: boolean;
}

/** Whether a message with this status may have become a dead letter, and have returned to a newer partition since. */
export function mayHaveReturned({ status }: Pick<ResultView, "status">): boolean {
  return status === "dead" || status === "expired" || status === "unknown";
}

/** Ends `call` with the result from the message's partition. Other partitions need not be available for that. */
export function findResult(
  deps: PartitionDeps,
  call: PartitionedCall,
  request: ResultRequest,
  mayWait: Lookup["mayWait"],
): void {
  const lookup = { call, request, mayWait };
  const { queueId } = request;
  findNewerList({ deps, calls: call.inner }, { queueId, known: undefined }, (found) => {
    if ("list" in found) ask(lookup, found.list, { generation: -1, result: UNKNOWN });
    else call.end(isRejected(found.reply, "queue-not-found") ? NO_QUEUE : found.reply);
  });
}

/**
 * Asks overloaded partitions again as long as others respond. A retry by the caller would ask all of them, and the same
 * ones could take the capacity of a shared leader every time.
 */
function ask(
  lookup: Lookup,
  list: PartitionList,
  progress: Progress,
  partitions = list.partitions.filter(({ generation }) => generation > progress.generation),
): void {
  const { call, request } = lookup;
  const refused: Partition[] = [];
  let left = partitions.length;
  let failed: EngineReply | undefined;
  let isRecognised = false;
  let known = progress;
  if (left === 0) askNewer(lookup, list, progress);
  for (const partition of partitions) {
    if (isRecognised) return;
    const shortPoll = { ...request, queueId: partition.queueId, waitMs: 0 };
    call.inner.call(partition.group, shortPoll, (reply) => {
      left -= 1;
      const isRefused = reply.kind === "failed" && reply.reason === "overloaded";
      if (isRefused) refused.push(partition);
      const mayRepeat = isRefused && refused.length < partitions.length;
      if (reply.kind !== "result" && !mayRepeat) failed ??= naming(partition, reply);
      const result = (reply.kind === "result" ? reply.result : undefined) ?? UNKNOWN;
      if (reply.kind === "result" && reply.result === undefined)
        known = { ...known, hasMissedPartition: true };
      // The caller must learn that a partition has given up its search.
      if (known.result.status === "unknown" && result.failure !== "") known = { ...known, result };
      if (result.sequence > 0 || result.status !== "unknown") {
        isRecognised = true;
        // The newer generations are asked again, because the message may have arrived after their replies.
        call.inner.cancelAll();
        if (mayHaveReturned(result))
          ask(lookup, list, { generation: partition.generation, result });
        else if (isPending(result) && request.waitMs > 0 && lookup.mayWait())
          waitAt(lookup, list, partition);
        else call.end(reply);
      } else if (left === 0 && failed !== undefined) call.end(failed);
      else if (left === 0 && refused.length > 0) ask(lookup, list, known, refused);
      else if (left === 0) askNewer(lookup, list, known);
    });
  }
}

/** Makes the long poll at the partition that has the message. */
function waitAt(lookup: Lookup, list: PartitionList, partition: Partition): void {
  const { call, request } = lookup;
  const { group, queueId, generation } = partition;
  call.inner.call(group, { ...request, queueId }, (reply) => {
    if (reply.kind !== "result") call.end(naming(partition, reply));
    else if (reply.result === undefined) ask(lookup, list, { generation, result: UNKNOWN });
    else if (mayHaveReturned(reply.result))
      ask(lookup, list, { generation, result: reply.result, hasSeenEnd: true });
    else call.end(reply);
  });
}

/**
 * No further partition in the list knows the message. That is final unless group 0 lists a further partition,
 * or has any newer list after a partition was missing. A change of partitions creates many other lists, one for each
 * of its stages, and asking again for each of them would delay the response until the change has ended.
 */
function askNewer(lookup: Lookup, known: PartitionList, progress: Progress): void {
  const { call, request } = lookup;
  call.inner.call(METADATA_GROUP, { kind: "locate", queueId: request.queueId }, (reply) => {
    const list = reply.kind === "found" ? listOf(reply.entry) : undefined;
    if (reply.kind !== "found") call.end(reply);
    else if (list === undefined && progress.hasSeenEnd !== true) call.end(NO_QUEUE);
    else if (list !== undefined && mustAskAgain(list, known, progress))
      ask(lookup, list, { ...progress, hasMissedPartition: false });
    else call.end({ kind: "result", result: progress.result });
  });
}

function mustAskAgain(list: PartitionList, known: PartitionList, progress: Progress): boolean {
  if (list.placement <= known.placement) return false;
  const isKnown = ({ queueId }: Partition): boolean =>
    known.partitions.some((each) => each.queueId === queueId);
  return progress.hasMissedPartition === true || !list.partitions.every(isKnown);
}
