/**
 * Turns a grant (the leases that one receive created) into a `Delivery`: the messages with their receipts, and a way to
 * undo the leases if the response never reaches the client.
 */
import type { ClusterTimeMs, Crc32, GroupId } from "@kqueuey/base";
import { must } from "@kqueuey/base";
import { KQueueyError } from "@kqueuey/contract";
import type { BodyRecord, GrantedOutcome, QueueId, Sequence } from "@kqueuey/queue";
import {
  BatchRecord,
  earliestDeadline,
  isFifoTopic,
  isIntactBodyRecord,
  LAST_ATTEMPT,
  MESSAGE_ID_BYTES,
  messageId,
  queueId,
  RESULT_DEMAND,
  readBodyRecord,
  sequence,
  sequenceNumberOf,
  withEnvelope,
  writeMessageId,
} from "@kqueuey/queue";
import { type Granted, isFreshGrant, responseBytesOf } from "@kqueuey/replica";
import type { Delivery, PackedMessages, ReceivedMessage } from "../broker.ts";
import type { Receipts } from "../calls/receipts.ts";
import { withPending } from "../messages/child-counts.ts";
import { RecordColumns } from "./record-columns.ts";

/** A worker takes a shorter lease for an unusable visibility timeout, and requests short leases from then on. */
const REPLAYED_LEASE_MS_MIN = 500;

/** What a delivery needs from the broker. */
export interface DeliveryContext {
  readonly group: GroupId;
  readonly isFifo: boolean;
  readonly discardsStacks?: boolean;
  readonly hasShortLeases?: boolean;
  readonly claimsLastAttempts?: boolean;
  readonly secret: Uint8Array;
  readonly receipts: Receipts;
  readonly usesSqsHandles?: boolean;
  /** True if the caller gave no id with which a retry could get the same leases. */
  readonly isSoleAttempt?: boolean;
  readonly crc32: Crc32;
  /** The best available estimate of the group's cluster time, or undefined before the group is open. */
  clusterNow(): ClusterTimeMs | undefined;
  nameOf(queue: QueueId): string | undefined;
  /** Undoes the grant. */
  undo(grant: GrantedOutcome): void;
  /** Called when the grant's body buffers are no longer needed. */
  released(records: readonly Uint8Array[]): void;
}

/**
 * Creates the delivery for a grant. `packed` and `messages` throw INTERNAL if a body fails its checksum. The grant is
 * then undone, because no response can be built.
 */
export function makeDelivery(granted: Granted, context: DeliveryContext): Delivery {
  return new GrantDelivery(granted, context);
}

class GrantDelivery implements Delivery {
  #granted: Granted;
  readonly #context: DeliveryContext;
  #messages: readonly ReceivedMessage[] | undefined;
  #settled = false;

  constructor(granted: Granted, context: DeliveryContext) {
    this.#granted = granted;
    this.#context = context;
  }

  get count(): number {
    return this.#granted.grant.count;
  }

  get bytes(): number {
    return responseBytesOf(this.#granted.records);
  }

  get pacing(): Delivery["pacing"] {
    return this.#granted.grant.pacing;
  }

  get lastAttempts(): Uint32Array | undefined {
    return indexesFrom(this.#granted.grant.isLastAttempt, LAST_ATTEMPT.yes);
  }

  get suspects(): Uint32Array | undefined {
    return indexesFrom(this.#granted.grant.isLastAttempt, LAST_ATTEMPT.suspect);
  }

  get crashedTwice(): Uint32Array | undefined {
    return indexesFrom(this.#granted.grant.crashedTwice, 1);
  }

  get requiresClaims(): boolean {
    const { count, requiresClaims } = this.#granted.grant;
    return (count === 0 ? this.#context.claimsLastAttempts : requiresClaims) === true;
  }

  get discardsStacks(): boolean {
    return this.count > 0 && this.#context.discardsStacks === true;
  }

  get hasShortLeases(): boolean {
    return this.#context.hasShortLeases === true;
  }

  get isEndAwaited(): boolean {
    return this.#granted.grant.isEndAwaited === true;
  }

  get messages(): readonly ReceivedMessage[] {
    this.#messages ??= this.#read(readMessages);
    return this.#messages;
  }

  packed(withMetadata = false): PackedMessages | undefined {
    return this.#read((granted, context) => packMessages(granted, context, withMetadata));
  }

  #read<T>(read: (granted: Granted, context: DeliveryContext) => T): T {
    try {
      return read(this.#granted, this.#context);
    } catch (error) {
      this.undelivered();
      throw error;
    }
  }

  stillFresh(statesRemainingTime = false): boolean {
    const { grant } = this.#granted;
    const now = this.#context.clusterNow();
    if (isFreshGrant(grant, now)) return true;
    if (!statesRemainingTime || !grant.replayed || now === undefined) return false;
    return earliestDeadline(grant) - now >= REPLAYED_LEASE_MS_MIN;
  }

  releaseBodies(): void {
    const { records } = this.#granted;
    this.#granted = { ...this.#granted, records: [] };
    this.#messages = undefined;
    this.#context.released(records);
  }

  written(): void {
    this.#settled = true;
    this.#context.released(this.#granted.records);
  }

  undelivered(): void {
    const { grant, records } = this.#granted;
    this.#context.released(records);
    // A grant that is returned again for a retry is not undone, because an earlier attempt may have delivered it. Its
    // leases are left to expire.
    const mayBeDelivered = grant.replayed && this.#context.isSoleAttempt !== true;
    if (this.#settled || grant.count === 0 || mayBeDelivered) return;
    this.#settled = true;
    this.#context.undo(grant);
  }
}

/** Returns the indexes of the values that are at least `least`, or undefined if there are none. */
function indexesFrom(column: Uint8Array | undefined, least: number): Uint32Array | undefined {
  if (column === undefined) return undefined;
  const indexes: number[] = [];
  for (let i = 0; i < column.length; i++) if ((column[i] ?? 0) >= least) indexes.push(i);
  return indexes.length === 0 ? undefined : new Uint32Array(indexes);
}

/**
 * Returns the columnar form of a grant. Returns undefined for a retry, if a message is missing, is a dead letter
 * or has an envelope or a batch cap, if one is a parent or a child, if a sender wants a result, or if a record has a
 * field that the form lacks. Attributes, trace headers and different senders need `withMetadata`.
 */
function packMessages(
  { grant, records, checked }: Granted,
  context: DeliveryContext,
  withMetadata: boolean,
): PackedMessages | undefined {
  const { count } = grant;
  if (count === 0 || grant.replayed || grant.envelopes !== undefined) return undefined;
  if (grant.sourceQueues?.some((source) => source !== 0) === true) return undefined;
  if (grant.keepsResult !== undefined || grant.batchCaps !== undefined) return undefined;
  if (grant.children !== undefined || grant.hasPlace !== undefined) return undefined;
  // The packed form carries only the first fencing token, so the tokens must be consecutive.
  if (grant.failures !== undefined || count !== grant.grantCount) return undefined;
  const columns = new RecordColumns(count);
  for (const record of records) {
    if (!checked && !isIntactBodyRecord(record, context.crc32)) throw corruptBodyError();
    if (!columns.add(record) || (columns.needsMetadata && !withMetadata)) return undefined;
  }
  if (columns.count !== count) throw corruptBodyError();
  const sent = relativeTo(columns.sentAt, count);
  const received = relativeTo(grant.firstReceived, count);
  if (sent === undefined || received === undefined) return undefined;
  const now = context.clusterNow() ?? grant.nowMs;
  return {
    bodyLengths: columns.bodyLengths,
    bodyBytes: columns.bodyBytes,
    bodySlices: columns.bodySlices,
    metadata: columns.metadata,
    messageIds: messageIds(grant, context.secret),
    receipts: context.receipts.pack(context.group, grant),
    fencingToken: valueAt(grant.tokens, 0),
    sender: columns.sender,
    senders: columns.senders,
    sentAtMs: sent.base,
    sentAfterMs: sent.after,
    firstReceivedAtMs: received.base,
    firstReceivedAfterMs: received.after,
    receiveCounts: grant.receiveCounts.subarray(0, count),
    leaseRemainingMs: Math.max(0, valueAt(grant.deadlines, 0) - now),
  };
}

function corruptBodyError(): KQueueyError {
  return new KQueueyError(
    "INTERNAL",
    "a message body is corrupt (checksum mismatch), so no messages were delivered: try again",
  );
}

/** Returns 0 if the grant has no such column. */
function valueAt(column: Float64Array | Uint32Array | undefined, at: number): number {
  return column?.[at] ?? 0;
}

function messageIds(grant: GrantedOutcome, secret: Uint8Array): Uint8Array {
  const bytes = new Uint8Array(grant.count * MESSAGE_ID_BYTES);
  for (let i = 0; i < grant.count; i++) {
    const origin = valueAt(grant.originQueues, i);
    const sequences = origin === 0 ? grant.sequences : grant.originSequences;
    const to = { sequence: valueAt(sequences, i), bytes, at: i * MESSAGE_ID_BYTES };
    writeMessageId(secret, origin || grant.queueId, to);
  }
  return bytes;
}

/** Encodes times as their minimum plus offsets. Returns undefined if an offset does not fit in 32 bits. */
function relativeTo(
  times: Float64Array,
  count: number,
): { readonly base: number; readonly after: Uint32Array } | undefined {
  let base = Number.POSITIVE_INFINITY;
  let last = 0;
  for (let i = 0; i < count; i++) {
    const time = times[i] ?? 0;
    base = Math.min(base, time);
    last = Math.max(last, time);
  }
  if (last - base > 0xffff_ffff) return undefined;
  const after = new Uint32Array(count);
  for (let i = 0; i < count; i++) after[i] = (times[i] ?? 0) - base;
  return { base, after };
}

function readMessages(granted: Granted, context: DeliveryContext): ReceivedMessage[] {
  const { grant } = granted;
  if (grant.count === 0) return [];
  const records = decodeRecords(granted, context.crc32);
  const handles = context.receipts.make(context.group, grant, context.usesSqsHandles);
  const now = context.clusterNow() ?? grant.nowMs;
  const messages: ReceivedMessage[] = [];
  for (let i = 0; i < grant.count; i++) {
    const stored = must(records[i], "a record for each message");
    const envelope = grant.envelopes?.[i];
    const record = envelope === undefined ? stored : withEnvelope(stored, envelope, context.secret);
    const source = valueAt(grant.sourceQueues, i);
    const [originQueue, originSequence] = originOf(grant, i);
    const id = messageId(context.secret, originQueue, originSequence);
    const children = grant.children?.[i];
    messages.push({
      messageId: id,
      receiptHandle: handles[i] ?? "",
      body: record.body,
      bodyMd5: hasDigest(record.bodyMd5) ? record.bodyMd5 : undefined,
      attributes: record.attributes,
      traceHeader: record.traceHeader,
      ...groupingOf(record, {
        sequence: valueAt(grant.sequences, i),
        id,
        isDeadLetter: source !== 0,
        isFifo: context.isFifo,
      }),
      sender: record.sender,
      sentAtMs: record.sentAtMs,
      firstReceivedAtMs: valueAt(grant.firstReceived, i),
      receiveCount: valueAt(grant.receiveCounts, i),
      fencingToken: valueAt(grant.tokens, i),
      leaseRemainingMs: Math.max(0, valueAt(grant.deadlines, i) - now),
      deadLetterSource: source === 0 ? undefined : context.nameOf(queueId(source)),
      ...(grant.failures?.[i] ? { lastFailure: grant.failures[i] } : {}),
      ...(grant.keepsResult?.[i] ? { keepsResult: true } : {}),
      ...(grant.keepsResult?.[i] === RESULT_DEMAND.optional && { isResultOptional: true }),
      ...(grant.batchCaps?.[i] ? { batchCap: grant.batchCaps[i] } : {}),
      ...(children !== undefined && { children: withPending(children) }),
      ...(grant.hasPlace?.[i] === 1 && { hasParent: true }),
    });
  }
  return messages;
}

/** Returns one decoded record for each message of the grant. */
function decodeRecords({ grant, records, checked }: Granted, crc32: Crc32): BodyRecord[] {
  const decoded: BodyRecord[] = [];
  for (const bytes of records) {
    if (!checked && !isIntactBodyRecord(bytes, crc32)) throw corruptBodyError();
    const read = BatchRecord.read(bytes)?.decode() ?? readBodyRecord(bytes);
    if (read === undefined) throw corruptBodyError();
    if (Array.isArray(read)) decoded.push(...read);
    else decoded.push(read);
  }
  if (decoded.length !== grant.count) throw corruptBodyError();
  return decoded;
}

/** Returns the queue and sequence from which the message id is derived. A moved message keeps its original id. */
function originOf(grant: GrantedOutcome, i: number): [QueueId, Sequence] {
  const queue = valueAt(grant.originQueues, i);
  if (queue === 0) return [grant.queueId, sequence(valueAt(grant.sequences, i))];
  return [queueId(queue), sequence(valueAt(grant.originSequences, i))];
}

/**
 * Returns the FIFO fields of a message. A dead letter uses its message id as deduplication id, as in Amazon SQS.
 * So does a message that a schedule or an acknowledgement has sent without a deduplication id. Only a FIFO queue
 * shows the sequence number, by which consumers recognise its messages.
 */
function groupingOf(
  record: BodyRecord,
  of: {
    readonly sequence: number;
    readonly id: string;
    readonly isDeadLetter: boolean;
    readonly isFifo: boolean;
  },
): Pick<ReceivedMessage, "groupId" | "deduplicationId" | "sequenceNumber" | "isFromFifoTopic"> {
  const { groupId, deduplicationId, topic } = record;
  if (topic !== undefined && !of.isFifo && isFifoTopic(topic))
    return { groupId, isFromFifoTopic: true };
  if (deduplicationId === undefined && !of.isFifo) return { groupId };
  return {
    groupId,
    deduplicationId: of.isDeadLetter ? of.id : (deduplicationId ?? of.id),
    sequenceNumber: of.isFifo ? sequenceNumberOf(of.sequence) : undefined,
  };
}

/** All zeroes mean that no digest was computed at send time. */
function hasDigest(md5: Uint8Array): boolean {
  for (const byte of md5) if (byte !== 0) return true;
  return false;
}
