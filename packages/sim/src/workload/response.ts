/** Converts the engine's replies into the responses that the client history records. */
import { decodeUtf8 } from "@kqueuey/base";
import type {
  BodyRecord,
  ClaimResult,
  GrantedOutcome,
  Outcome,
  QueueView,
  ResultView,
  StoredMessage,
} from "@kqueuey/queue";
import { decodeBodyRecord, expandRecords, isIntactBodyRecord, PLACE } from "@kqueuey/queue";
import type { EngineReply, Granted } from "@kqueuey/replica";
import { crc32 } from "../digests.ts";
import {
  type AttributeValues,
  type ClaimOutcome,
  type ClientResponse,
  describeScan,
  type GrantedMessage,
  type MessageId,
  type Settled,
} from "../history/event.ts";

/** The character with which bodies are padded. */
export const PADDING = ".";
/** The placeholder body of a record that is corrupt. */
export const CORRUPT_BODY = "(corrupt)";

const SETTLED_NAMES: readonly Settled[] = [
  "ok",
  "gone",
  "stale",
  "not-in-flight",
  "too-long",
  "cancelled",
];

const PLACE_NAMES = {
  [PLACE.pending]: "pending",
  [PLACE.failed]: "failed",
  [PLACE.done]: "done",
} as const;

/** Builds a message id from the message's original queue or partition and its sequence number there. */
export function messageIdOf(queue: number, sequence: number): MessageId {
  return `${queue}/${sequence}`;
}

/** Converts a reply. If `triedBefore`, an earlier attempt may have succeeded, so a failure is indeterminate. */
export function responseOf(reply: EngineReply, triedBefore: boolean): ClientResponse {
  switch (reply.kind) {
    case "outcome":
      return responseOfOutcome(reply.outcome);
    case "granted":
      return { kind: "granted", messages: messagesOf(reply.grant, recordsOf(reply)) };
    case "described":
      return reply.view === undefined
        ? { kind: "rejected", reason: "queue-not-found" }
        : describedResponse(reply.view);
    case "found":
      return { kind: "found", exists: reply.entry?.state === "active" };
    case "listed":
      return { kind: "listed", queues: reply.names };
    case "sentEach": {
      const ids = reply.messages.map((each) => idOf(each.original ?? each));
      return { kind: "sent", messageIds: ids };
    }
    case "result":
      return reply.result === undefined
        ? { kind: "rejected", reason: "queue-not-found" }
        : resultResponse(reply.result);
    case "results": {
      // The reply may have only the result of the message's companion.
      const own = reply.found.find(({ index }) => index === 0);
      return own ? responseOf({ kind: "result", result: own.result }, false) : { kind: "unknown" };
    }
    case "tasks":
    case "watched":
    case "applied":
    case "drained":
    case "known":
    case "schedules":
    case "inspected":
      return { kind: "done", changed: false };
    case "failed":
      return triedBefore ? { kind: "unknown" } : { kind: "rejected", reason: reply.code };
    case "not-leader":
      return { kind: "unknown" };
  }
}

function resultResponse(result: ResultView): ClientResponse {
  const { status, value, progress, failure, owner, children, waitingAt, places } = result;
  return {
    kind: "result",
    status,
    value: decodeUtf8(value) ?? "",
    progress,
    failure,
    owner,
    ...(children && { children }),
    ...(waitingAt && { isWaitingParent: true }),
    ...(places && { places: { isClosed: places.isClosed, sentTotal: places.sentTotal } }),
  };
}

function responseOfOutcome(outcome: Exclude<Outcome, GrantedOutcome>): ClientResponse {
  switch (outcome.kind) {
    case "sent": {
      const { queueId, firstSequence, count, sequences } = outcome;
      const ids = Array.from({ length: count }, (_, i) =>
        messageIdOf(queueId, sequences?.[i] ?? firstSequence + i),
      );
      for (const occupant of outcome.occupants ?? []) ids[occupant.position] = idOf(occupant);
      return { kind: "sent", messageIds: ids };
    }
    case "settled":
      return { kind: "settled", results: Array.from(outcome.results, (each) => settledName(each)) };
    case "done":
      return { kind: "done", changed: outcome.changed };
    case "rejected":
      return { kind: "rejected", reason: outcome.reason };
    case "reserved":
      return { kind: "done", changed: outcome.created };
    case "move":
      return { kind: "task", moved: outcome.moved };
    case "job": {
      // The outcome of a retry lists a position for the leader's own use, which no client sees.
      const isRetry = outcome.result === "retried" || outcome.result === "slot-conflict";
      const ids = isRetry ? [] : outcome.messages.map(idOf);
      return { kind: "job", result: outcome.result, messageIds: ids };
    }
    case "scanned":
      return { kind: "job", result: describeScan(outcome), messageIds: [], next: outcome.next };
    case "claimed": {
      const claimed = claimOutcomeOf(outcome.result);
      return { kind: "job", result: claimed.result, messageIds: [], claimed };
    }
    case "closed":
      return { kind: "job", result: "closed", messageIds: [], isClosed: outcome.isClosed };
    case "keyed":
    case "frozen":
    case "delivered":
      return { kind: "done", changed: true };
  }
}

function claimOutcomeOf(claim: ClaimResult): ClaimOutcome {
  if (claim.kind !== "added" && claim.kind !== "found") return { result: claim.kind };
  const state = claim.kind === "added" ? "pending" : PLACE_NAMES[claim.state];
  return { result: claim.kind, place: { index: claim.index, state } };
}

function idOf({ queueId, sequence }: StoredMessage): MessageId {
  return messageIdOf(queueId, sequence);
}

function settledName(result: number): Settled {
  return SETTLED_NAMES[result] ?? "gone";
}

/** Returns one record for each message. A corrupt batch record is not expanded, which would give it new checksums. */
export function recordsOf({ records }: Granted): Uint8Array[] {
  return records.flatMap((record) =>
    isIntactBodyRecord(record, crc32) ? expandRecords([record], crc32) : [record],
  );
}

function messagesOf(grant: GrantedOutcome, records: readonly Uint8Array[]): GrantedMessage[] {
  return Array.from({ length: grant.count }, (_, i) => {
    const originQueue = grant.originQueues?.[i] ?? 0;
    const sequence = grant.sequences[i] ?? 0;
    const bytes = records[i];
    const record = bytes && decodeBodyRecord(bytes, crc32);
    return {
      body: textOf(record),
      sender: record?.sender,
      messageId:
        originQueue === 0
          ? messageIdOf(grant.queueId, sequence)
          : messageIdOf(originQueue, grant.originSequences?.[i] ?? 0),
      token: grant.tokens[i] ?? 0,
      receiveCount: grant.receiveCounts[i] ?? 0,
      ...(grant.failures === undefined ? {} : { failure: grant.failures[i] ?? "" }),
      ...(grant.requiresClaims && { lastAttempt: grant.isLastAttempt?.[i] ?? 0 }),
      // A replayed response carries the time of the retry, not of the grant.
      ...(grant.replayed ? {} : { grantedAt: grant.nowMs }),
      deadline: grant.deadlines[i] ?? 0,
      ...(grant.children && { children: grant.children[i] }),
      ...(grant.hasPlace?.[i] === 1 && { hasPlace: true }),
    };
  });
}

/** Returns the text of an intact body record, without its padding. A trace header must repeat that text. */
function textOf(record: BodyRecord | undefined): string {
  const text = record === undefined ? undefined : decodeUtf8(record.body);
  if (text === undefined) return CORRUPT_BODY;
  const end = text.indexOf(PADDING);
  const body = end < 0 ? text : text.slice(0, end);
  return (record?.traceHeader ?? body) === body ? body : CORRUPT_BODY;
}

function describedResponse(view: QueueView): ClientResponse {
  const { available, inFlight, delayed, noisyGroups, availableQuiet } = view;
  return {
    kind: "described",
    attributes: attributeValues(view.attributes),
    counters: { available, inFlight, delayed },
    fairness: { noisyGroups, availableQuiet },
  };
}

/** Returns the numeric attributes of a queue. */
export function attributeValues(attributes: QueueView["attributes"]): AttributeValues {
  const { visibilityTimeoutMs, delayMs, retentionMs, maximumMessageBytes, receiveWaitMs } =
    attributes;
  return { visibilityTimeoutMs, delayMs, retentionMs, maximumMessageBytes, receiveWaitMs };
}
