/**
 * Decides which messages of a send were dropped as duplicates. A message is reported only if that is certain,
 * because a retried call must not report the messages of its own earlier attempt as duplicates. Only the command of a
 * keyed batch records which messages preceded the first attempt. Without that command, a retry reports only the
 * repeats within its own batch.
 */

import { assert, ByteWriter, NODE_CAPS, RecentMap } from "@kqueuey/base";
import type { LeaseReference, QueueId, RequestId, SentOutcome } from "@kqueuey/queue";
import {
  encodeDiscardCopies,
  encodeTombstone,
  fencingToken,
  hashAtPartition,
  ID_END,
  isTopicName,
  keyReleaseOf,
  routeOfKey,
  routeOfSlot,
  type StoredMessage,
  sequence,
  withContent,
} from "@kqueuey/queue";
import type { SentMessage } from "@kqueuey/replica";
import type { CallContext, NewMessage, SendResult } from "../broker.ts";
import { callEngine } from "../calls/engine-call.ts";
import { type Holder, holdersOf, holdersOnRoute } from "../calls/holders.ts";
import { inspect, unexpectedResponse } from "../calls/message-finder.ts";
import type { MessageCalls } from "../calls/queue-calls.ts";
import type { QueueLocation } from "../calls/queue-directory.ts";
import { deduplicationRequestId } from "../calls/request-ids.ts";

/** One attempt of a send call. */
export interface SendCall {
  readonly context: CallContext;
  /** The name of the queue, or the stored name of a topic. */
  readonly queue: string;
  readonly location: QueueLocation;
  readonly requestId: RequestId;
}

/** No message ever has this sequence number, so acknowledging it changes nothing. */
export const NO_LEASE: LeaseReference = { sequence: sequence(ID_END - 1), token: fencingToken(1) };
/** Distinguishes the request id of a call's marker from that of its messages without a key. */
const MARKER_CONTENT = 0x6b72616d;

/** Collects what a node needs to tell duplicates from retries. */
export class DuplicateDetector {
  readonly #calls: MessageCalls;
  readonly #returned = new RecentMap<QueueId, number>(NODE_CAPS.returnedSequences);

  constructor(calls: MessageCalls) {
    this.#calls = calls;
  }

  /** Returns a sequence number below which every message of the queue is known to be stored already. */
  storedBelow({ group, queueId, partitions }: QueueLocation): number {
    if (partitions !== undefined) return 0;
    const local = this.#calls.engine.replica(group)?.machine.nextSequence(queueId) ?? 0;
    return Math.max(local, (this.#returned.get(queueId) ?? 0) + 1);
  }

  /** Remembers the sequence numbers of a send, because the replica of a follower may apply them only later. */
  observe({ queueId, firstSequence, count, sequences }: SentOutcome): void {
    const highest = sequences === undefined ? firstSequence + count - 1 : Math.max(...sequences);
    if (highest > (this.#returned.get(queueId) ?? 0)) this.#returned.set(queueId, highest);
  }

  /**
   * Resolves with true if no earlier attempt of a call to a standard queue was executed. The commands of keyed messages
   * do not carry the call's request id, so a marker does: a command without effect. The
   * caller must propose the messages after calling this, so that they follow the marker in the log.
   */
  async isFirstAttempt(call: SendCall, messages: readonly NewMessage[]): Promise<boolean> {
    const { context, queue, location } = call;
    if (context.requestId === undefined) return true;
    const marker = markerOf(call);
    const answers = holdersOfMarker(location, messages).map(({ group, queueId }) => {
      const writer = new ByteWriter(64);
      const hash = hashAtPartition(marker, location.queueId, queueId);
      const header = { requestId: { kind: "hash", hash }, queueId } as const;
      if (isTopicName(queue))
        encodeDiscardCopies(writer, { subscription: 0, before: 0, ...header });
      else encodeTombstone(writer, { leases: [NO_LEASE], ...header });
      // If the marker fails, the messages report their own errors or results.
      return this.#calls.command(context, { group, queue }, writer.view()).then(
        (outcome) => (outcome.kind === "settled" || outcome.kind === "done") && !outcome.replayed,
        () => false,
      );
    });
    return !(await Promise.all(answers)).includes(false);
  }

  /**
   * Takes the earlier messages that have the keys of a call to a standard queue. Releases the keys of those that were
   * cancelled before the call began, and resolves with these messages.
   */
  async releaseCancelledKeys(
    call: SendCall,
    originals: readonly SentMessage[],
  ): Promise<readonly StoredMessage[]> {
    const calls = this.#calls;
    const { context, queue, location } = call;
    const marker = markerOf(call);
    const known = new Set(holdersOf(location).map(({ queueId }) => queueId));
    const isCurrent = originals.every(({ queueId }) => known.has(queueId));
    const current = isCurrent
      ? location
      : await calls.directory.findAtLeader(queue, context.signal);
    const released = holdersOf(current).map(async ({ group, queueId }) => {
      const among = originals
        .filter((each) => each.queueId === queueId)
        .map((each) => each.original ?? each);
      if (among.length === 0) return [];
      const callHash = hashAtPartition(marker, location.queueId, queueId);
      const response = await inspect(
        calls,
        context,
        { group },
        { kind: "cancelled", among, callHash },
      );
      if (response.kind !== "results") throw unexpectedResponse(response, queue);
      const releases = response.messages.map((each) =>
        callEngine(calls.engine, group, {
          kind: "command",
          command: keyReleaseOf(queueId, each),
          caller: context.signal,
        }),
      );
      await Promise.all(releases);
      return response.messages;
    });
    return (await Promise.all(released)).flat();
  }
}

/** Returns the request id hash of a call's marker. */
export function markerOf({ requestId }: SendCall): Uint8Array {
  assert(requestId.kind === "hash", "the broker gives every send a hashed request id");
  return withContent(requestId.hash, MARKER_CONTENT);
}

/**
 * A marker goes only to partitions that the call needs anyway: that of its first key, and those of the slots of its
 * keyed messages, which compare it with their cancellations.
 */
function holdersOfMarker(
  location: QueueLocation,
  messages: readonly NewMessage[],
): readonly Holder[] {
  if (location.partitions === undefined) return [location];
  const keyed = messages.filter((each) => each.deduplicationId !== undefined);
  const { hash } = deduplicationRequestId(location.queueId, keyed[0]?.deduplicationId ?? "");
  const isByGroup = location.partitions.at(-1)?.isByGroup === true;
  const slots = keyed.flatMap(({ job, groupId }) =>
    isByGroup && groupId !== undefined ? [] : (job?.uniqueSlot ?? job?.slot ?? []),
  );
  const routes = [routeOfKey(hash), ...slots.map(routeOfSlot)];
  return [...new Set(routes.flatMap((route) => holdersOnRoute(location, route)))];
}

/** Marks each result that has the id of an earlier result, unless that one is a duplicate itself. */
export function markRepeats(results: readonly SendResult[]): readonly SendResult[] {
  if (results.length === 1) return results;
  const seen = new Set<string>();
  return results.map((result) => {
    if (!result.ok || result.duplicate === true) return result;
    if (seen.has(result.messageId)) {
      const { replaced: _replaced, ...original } = result;
      return { duplicate: true, ...original };
    }
    seen.add(result.messageId);
    return result;
  });
}
