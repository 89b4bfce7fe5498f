/**
 * Chooses the request ids of a keyed batch for a queue. Release 1.0.0 stores all messages without a key as one run with
 * the request id of the call. A divided batch gives that id only to its first run, so attempts of the two kinds
 * recognise each other only in the partitions of the first run. Below feature level 8, a batch therefore has one run if
 * its queue is partitioned or its first run is invalid. A retry keeps the division of an earlier attempt at any level.
 */
import { isBatchKey } from "@kqueuey/contract";
import { keyRouteIn, usablePartitions, withContent } from "@kqueuey/queue";
import type { NewMessage } from "../broker.ts";
import { hasReached } from "../calls/call-engine.ts";
import { type Holder, routeOf } from "../calls/holders.ts";
import type { MessageCalls } from "../calls/queue-calls.ts";
import { deduplicationRequestId } from "../calls/request-ids.ts";
import type { Validation } from "../messages/batch-validation.ts";
import { keyOf } from "../messages/fifo-messages.ts";
import { storedOptionsOf } from "../messages/job-options.ts";
import { divideBatch, type Part } from "./batch-parts.ts";
import type { SendCall } from "./duplicates.ts";

/** Distinguishes the request ids of a batch's later runs. It must never change. */
const RUN_CONTENT = 0x7572_0000;

/** Returns the call with the request id of one of its parts. The first run has that of the call itself. */
export function callOfPart(call: SendCall, { key, offset }: Part): SendCall {
  const { requestId, location } = call;
  if (key !== undefined)
    return { ...call, requestId: deduplicationRequestId(location.queueId, key) };
  if (offset === 0 || requestId.kind !== "hash") return call;
  return {
    ...call,
    requestId: { kind: "hash", hash: withContent(requestId.hash, RUN_CONTENT + offset) },
  };
}

/** Whether this attempt must store all messages without a key as one run. */
export function needsOneRun(
  calls: MessageCalls,
  call: SendCall,
  messages: readonly NewMessage[],
  invalid: Validation["messageErrors"],
): boolean | Promise<boolean> {
  const { context, location } = call;
  if (isBatchKey(context.requestId)) return true;
  if (location.partitions === undefined && invalid === undefined) return false;
  const route = routeOf(context);
  if (route === undefined) return false;
  const [first, ...later] = divideBatch(messages, false).filter(({ key }) => key === undefined);
  if (first === undefined || later.length === 0) return false;
  const holdersOfRun = (run: Part): readonly Holder[] => {
    const valid = run.positions.flatMap((at) => (invalid?.has(at) ? [] : (messages[at] ?? [])));
    return holdersOfMessages(call, valid, route);
  };
  const isKnown = (run: Part, holders: readonly Holder[]): Promise<boolean> => {
    const partitions = location.partitions?.filter((each) => holders.includes(each));
    const narrowed = partitions === undefined ? location : { ...location, partitions };
    return calls.isRetry(context, narrowed, callOfPart(call, run).requestId, true);
  };
  const ofFirst = holdersOfRun(first);
  const others = later.flatMap(holdersOfRun).filter((holder) => !ofFirst.includes(holder));
  if (others.length === 0 && location.partitions === undefined) return false;
  if (hasReached(calls.engine, "hasKeyedBatches")) return isKnown(first, others);
  // An earlier attempt may have seen a higher level than this node does, or fewer partitions.
  const answers = later.map((run) => isKnown(run, holdersOfRun(run)));
  return Promise.all(answers).then((known) => !known.includes(true));
}

/** Returns the partitions of all generations to which messages go. Those without a routing key take `route`. */
function holdersOfMessages(
  { location }: SendCall,
  messages: readonly NewMessage[],
  route: number,
): readonly Holder[] {
  if (location.partitions === undefined) return messages.length === 0 ? [] : [location];
  const keys = messages.map((message) => ({
    slot: storedOptionsOf(message).slot,
    groupKey: message.groupId === undefined ? undefined : keyOf(message.groupId),
  }));
  return usablePartitions(location.partitions).filter((partition) =>
    keys.some(
      (each) => (keyRouteIn(partition, each) ?? route) % partition.count === partition.index,
    ),
  );
}
