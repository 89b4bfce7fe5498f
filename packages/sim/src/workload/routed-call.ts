/**
 * Makes one attempt of a send, a receive or a description of a queue that may have partitions, as the broker of a real
 * node does. The node's own copy of the catalogue says where the queue is. If that copy is out of date, the queue's
 * former location turns the call away or no longer has the queue, and the call goes on to the partitions.
 */
import type { GroupId, Prng } from "@kqueuey/base";
import {
  claimedFingerprint,
  isKeyHash,
  MOVED_SEQUENCE,
  PARTITIONED,
  type QueueId,
  requestIdBytes,
} from "@kqueuey/queue";
import type { EngineReply, EngineRequest } from "@kqueuey/replica";
import { GROUP } from "../cluster/cluster.ts";
import type { EngineEndpoint } from "../cluster/node-process.ts";
import { crc32 } from "../digests.ts";

/** One attempt of a routed call. */
export interface RoutedAttempt {
  readonly request: EngineRequest;
  readonly queueId: QueueId;
  /** Where the queue was created. It is used if the node has not heard of the queue. */
  readonly createdIn: GroupId;
  /** Makes the node act as if its copy of the catalogue were as old as the queue, which faults rarely achieve. */
  readonly isOutdated: boolean;
  /** Undefined if the caller gave no request id. */
  readonly route: number | undefined;
  readonly isFirstTry: boolean;
}

/**
 * Returns the hash of the caller's request id. Callers that repeat a deduplication key have different request ids, so
 * the route of such a send is random.
 */
export function routeOf(request: EngineRequest, random: Prng): number | undefined {
  const hash = "command" in request ? requestIdBytes(request.command)?.subarray(1) : undefined;
  return hash && (isKeyHash(hash) ? random.nextU32() : crc32(hash));
}

/**
 * Starts the attempt and returns the function that cancels it. `done` gets the reply and the group that produced it,
 * which is `PARTITIONED` if several may have. A paused node may still deliver a reply after the cancellation.
 */
export function callRouted(
  engine: EngineEndpoint,
  attempt: RoutedAttempt,
  done: (reply: EngineReply, group: GroupId) => void,
): () => void {
  const { queueId, createdIn } = attempt;
  const handles: number[] = [];
  let isCancelled = false;
  const callPartitions = (isFirstTry = attempt.isFirstTry): void => {
    const end = (reply: EngineReply): void =>
      done(reply, (reply.kind === "granted" ? reply.group : undefined) ?? PARTITIONED);
    handles.push(
      engine.call(PARTITIONED, requestFor({ ...attempt, isFirstTry }, PARTITIONED), end),
    );
  };
  const entry = attempt.isOutdated
    ? undefined
    : engine.replica(GROUP)?.machine.catalogueEntry(queueId);
  const group = entry?.group ?? createdIn;
  const onPlainReply = (reply: EngineReply): void => {
    if (isCancelled || !(wasTurnedAway(reply) || isMissing(reply))) done(reply, group);
    // The former location has stored a part of the send, and therefore knows its request id.
    else if (reply.kind === "outcome" && reply.outcome.kind === "sent") callPartitions(false);
    else if (wasTurnedAway(reply)) callPartitions();
    else {
      const onFound = (found: EngineReply): void => {
        if (isCancelled || found.kind !== "found") done(found, group);
        else if (found.entry?.group === PARTITIONED) callPartitions();
        // The queue may have had partitions before it was deleted.
        else done(reply, found.entry === undefined ? PARTITIONED : group);
      };
      handles.push(engine.call(GROUP, { kind: "locate", queueId }, onFound));
    }
  };
  if (group === PARTITIONED) callPartitions();
  else handles.push(engine.call(group, requestFor(attempt, group), onPlainReply));
  return () => {
    isCancelled = true;
    for (const handle of handles) engine.cancel(handle);
  };
}

function requestFor({ request, route, isFirstTry }: RoutedAttempt, group: GroupId): EngineRequest {
  if (request.kind !== "command" && request.kind !== "receive") return request;
  if (group !== PARTITIONED) return { ...request, isFirstTry: isFirstTry && group !== GROUP };
  return { ...request, isFirstTry, route, mayBeRetry: route !== undefined && !isFirstTry };
}

/** Whether the reply comes from a sealed partition, and is therefore incomplete. */
function wasTurnedAway(reply: EngineReply): boolean {
  if (reply.kind === "described") return reply.view?.isSealed === true;
  if (reply.kind !== "outcome") return false;
  const { outcome } = reply;
  if (outcome.kind === "rejected") return outcome.reason === "moved";
  if (claimedFingerprint(outcome) !== undefined) return true;
  return outcome.kind === "sent" && outcome.sequences?.includes(MOVED_SEQUENCE) === true;
}

function isMissing(reply: EngineReply): boolean {
  if (reply.kind === "described") return reply.view === undefined;
  if (reply.kind !== "outcome") return false;
  return reply.outcome.kind === "rejected" && reply.outcome.reason === "queue-not-found";
}
