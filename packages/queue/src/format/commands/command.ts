/**
 * The commands of the state machine and their common layout. The API layer encodes a command once (see
 * command-encoders.ts); the same bytes are then forwarded to the leader, stored in the Raft log and applied. A command
 * is self-delimiting and little-endian:
 *
 *     u8 kind · u32 length of what follows · request id · u48 queue id · fields of the kind
 *     request id: u8 0 | u8 1, 16 bytes of hash
 *
 * The format version is stored in the entry (see entry.ts). command-table.ts declares the properties of each kind.
 */

import type { GroupId, WallTimeMs } from "@kqueuey/base";
import type { RedrivePlan } from "../dead-letters/redrive-plan.ts";
import type { FencingToken, QueueId, Sequence } from "../ids.ts";
import { KEY_BYTES } from "../keys.ts";
import type { BodyRecord } from "../messages/body-record.ts";
import type {
  QueueAttributeChanges,
  QueueAttributes,
  TextChanges,
  Texts,
} from "../queues/attributes.ts";
import type { SubscribedQueues } from "./subscribed-queues.ts";

/** The kind byte of each command. These numbers are persisted and must never be reused. */
export const COMMAND = {
  send: 1,
  receive: 2,
  tombstone: 3,
  extend: 4,
  release: 5,
  undelivered: 6,
  createQueue: 7,
  setQueue: 8,
  deleteQueue: 9,
  purgeQueue: 10,
  reserveQueue: 11,
  confirmQueue: 12,
  markDeleting: 13,
  forgetQueue: 14,
  initCluster: 16,
  // 15, 17 and 18 are reserved. Earlier versions define them, but never wrote them.
  startMove: 19,
  cancelMove: 20,
  sendFifo: 21,
  sendGrouped: 22,
  fail: 23,
  raiseLevel: 24,
  setLayout: 25,
  syncQueue: 26,
  confirmSync: 27,
  ship: 28,
  deliver: 29,
  settleShipment: 30,
  recall: 31,
  freeze: 32,
  endFreeze: 33,
  recoverGroup: 34,
  partitionQueue: 35,
  advancePartition: 36,
  sendJobs: 37,
  sendFifoJobs: 38,
  extendJobs: 39,
  releaseJobs: 40,
  complete: 41,
  changeMessage: 42,
  putSchedule: 43,
  changeSchedule: 44,
  fireSchedule: 45,
  holdGroups: 52,
  claimKey: 53,
  // The commands of the schedule registry need feature level 6.
  storeRuns: 56,
  settleRuns: 57,
  adoptSchedules: 58,
  dropSchedules: 59,
  reportRoom: 62,
  limitMemory: 80,
  storeExcerpts: 70,
  storeTraces: 71,
  putSubscription: 100,
  removeSubscription: 101,
  deleteTopic: 102,
  forgetSubscriptions: 103,
  archiveCounts: 104,
  publish: 110,
  publishFifo: 111,
  discardCopies: 112,
  tombstoneRanges: 120,
  sendBatch: 121,
  tombstoneEarlier: 122,
  removeMessages: 123,
  sendKeyed: 124,
  publishKeyed: 125,
  reportChildren: 126,
  clearReports: 127,
  completeBatch: 128,
  changeGroups: 129,
  holdGroupsInOrder: 131,
  cancelMatching: 133,
  claimPlace: 134,
  closeParents: 135,
} as const;

/** The name of a command. */
export type CommandKind = keyof typeof COMMAND;

/** A u32 sentinel in place of a duration: use the queue's default. */
export const QUEUE_DEFAULT = 0xffff_ffff;
/** A flag in the duration of an extension: the extension also applies to a lease that has already expired. */
export const EXTEND_REVIVES = 0x8000_0000;
/** A u32 sentinel in place of a failed message's delay: dead-letter it now if the queue has a dead-letter queue. */
export const DEAD_LETTER_NOW = 0xffff_ffff;
/** A flag in the limit of a receive: a u32 limit on in-flight messages follows. */
export const RECEIVE_BOUNDED = 0x8000;
/** A flag in the limit of a receive: a text that identifies the worker follows. */
export const RECEIVE_WORKER = 0x4000;
/** With `RECEIVE_WORKER`, says that the text is a name that the worker gave itself. */
export const RECEIVE_NAMED = 0x2000;
/** The maximum size of that text in UTF-8. Its length has one byte. */
export const WORKER_BYTES_MAX = 100;
/** In the limit of a receive, this flag marks the leases as a worker's. For a count of leases, see lease-flags.ts. */
export const WORKER_FLAGS = 0x1000;
/** The values of the optional last byte of a `setQueue`. */
export const PAUSE_FLAG = { pause: 1, resume: 2 } as const;
/** The size of the kind and length fields, which precede the request id. */
export const COMMAND_HEADER_BYTES = 5;
/** The request id tag for a command without an id. */
export const REQUEST_NONE = 0;
/** The request id tag for a 16-byte hash. The tag 2 is reserved, and no release wrote it. */
export const REQUEST_HASH = 1;
/** The size of a hashed request id, including its tag. */
const REQUEST_ID_BYTES = 17;
const QUEUE_ID_BYTES = 6;

/** Identifies a request so that its retries are deduplicated. */
export type RequestId =
  | { readonly kind: "none" }
  /** A 16-byte hash of (principal, action, queue, request id), kept for the deduplication window. */
  | { readonly kind: "hash"; readonly hash: Uint8Array };

/** The request id of a command that is never deduplicated. */
export const NO_REQUEST_ID: RequestId = { kind: "none" };

/** Returns a view of a validated command's request id, including its tag, or undefined if it has none. */
export function requestIdBytes(command: Uint8Array): Uint8Array | undefined {
  const tag = command[COMMAND_HEADER_BYTES];
  if (tag !== REQUEST_HASH) return undefined;
  return command.subarray(COMMAND_HEADER_BYTES, COMMAND_HEADER_BYTES + REQUEST_ID_BYTES);
}

/** Returns the offset of the fields of the validated command at `start`. They follow its queue id. */
export function fieldsOffset(bytes: Uint8Array, start = 0): number {
  const tagAt = start + COMMAND_HEADER_BYTES;
  return tagAt + (bytes[tagAt] === REQUEST_NONE ? 1 : REQUEST_ID_BYTES) + QUEUE_ID_BYTES;
}

/** Returns the limit of a validated receive together with its flags. */
export function receiveFlags(command: Uint8Array): number {
  const at = fieldsOffset(command);
  return (command[at] ?? 0) | ((command[at + 1] ?? 0) << 8);
}

/** Returns a copy of a validated receive with a lower limit. The copy has the same request id. */
export function withReceiveLimit(command: Uint8Array, limit: number): Uint8Array {
  const flags = RECEIVE_BOUNDED | RECEIVE_WORKER | RECEIVE_NAMED | WORKER_FLAGS;
  const word = (receiveFlags(command) & flags) | limit;
  const copy = new Uint8Array(command);
  copy.set([word & 0xff, word >> 8], fieldsOffset(command));
  return copy;
}

/** Returns a validated receive with `leaseMs` in place of the queue's visibility timeout, if it uses that. */
export function withDefaultLease(command: Uint8Array, leaseMs: number): Uint8Array {
  const copy = new Uint8Array(command);
  // The length of the lease follows the limits on messages and bytes.
  const lease = new DataView(copy.buffer, fieldsOffset(command) + 6);
  if (lease.getUint32(0, true) === QUEUE_DEFAULT) lease.setUint32(0, leaseMs, true);
  return copy;
}

/** Returns the offset at which a validated receive has its worker, or would have it. */
export function workerOffset(command: Uint8Array): number {
  return fieldsOffset(command) + ((receiveFlags(command) & RECEIVE_BOUNDED) === 0 ? 10 : 14);
}

/** Returns a view of a validated receive's attempt key, or undefined if it has none. */
export function attemptKeyBytes(command: Uint8Array): Uint8Array | undefined {
  const at = workerOffset(command);
  const key = (receiveFlags(command) & RECEIVE_WORKER) === 0 ? at : at + 1 + (command[at] ?? 0);
  return command.length < key + KEY_BYTES ? undefined : command.subarray(key, key + KEY_BYTES);
}

/** The fields common to all commands that address a queue. */
export interface QueueCommand {
  readonly requestId: RequestId;
  readonly queueId: QueueId;
}

/** A message to send. */
export interface SendMessage extends BodyRecord {
  /** 0 to 31,536,000,000. Defaults to the queue's delay at the time the command is applied. */
  readonly delayMs?: number | undefined;
}

/** Sends 1 to 1,000 messages to a standard queue. */
export interface SendCommand extends QueueCommand {
  readonly messages: readonly SendMessage[];
}

/** A message for a standard queue that may belong to a message group. */
export interface GroupedMessage extends SendMessage {
  /** A 16-byte hash of the message group id. Absent if the message has no group. */
  readonly groupKey?: Uint8Array | undefined;
}

/** Sends 1 to 1,000 messages with optional message groups to a standard queue. */
export interface SendGroupedCommand extends QueueCommand {
  readonly messages: readonly GroupedMessage[];
}

/** A message to send to a FIFO queue. */
export interface FifoMessage extends BodyRecord {
  /** A 16-byte hash of the message group id. */
  readonly groupKey: Uint8Array;
  /** A 16-byte hash of the deduplication id. */
  readonly deduplicationKey: Uint8Array;
}

/** Sends 1 to 1,000 messages to a FIFO queue, in the given order. */
export interface SendFifoCommand extends QueueCommand {
  readonly messages: readonly FifoMessage[];
}

/** Leases available messages to a consumer. */
export interface ReceiveCommand extends QueueCommand {
  /** The maximum number of messages: 1 to 1,000. */
  readonly limit: number;
  /** The maximum total size of the body records, each rounded up by at most 1/8. The first message may exceed it. */
  readonly maxBytes: number;
  /**
   * 0 to 43,200,000. Defaults to the queue's timeout at the time the command is applied. With 0, the messages get
   * fencing tokens but stay visible.
   */
  readonly visibilityTimeoutMs?: number | undefined;
  /** The maximum number of in-flight messages in the queue, including those of this receive. Unlimited if absent. */
  readonly inFlightMax?: number | undefined;
  /** For FIFO queues, a 16-byte hash of the receive request attempt id. */
  readonly attemptKey?: Uint8Array | undefined;
  /** Identifies the worker in at most 100 bytes. It needs feature level 6. */
  readonly worker?: { readonly text: string; readonly isName: boolean } | undefined;
  /** Marks the leases as those of a worker that claims its last attempts. It needs feature level 9. */
  readonly claimsLastAttempts?: boolean | undefined;
}

/** The optional flag of a lease in an extension, a release or a failure. */
export interface LeaseFlag {
  /** An extension then claims the lease, and the other commands report a crash. It needs feature level 9. */
  readonly isFlagged?: boolean | undefined;
}

/** Identifies a lease, as decoded from its receipt handle. */
export interface LeaseReference {
  readonly sequence: Sequence;
  readonly token: FencingToken;
}

/** The arguments of `tombstone` and `undelivered`: 1 to 1,000 leases. */
export interface LeasesCommand extends QueueCommand {
  readonly leases: readonly LeaseReference[];
}

/**
 * The arguments of `extend` and `release`: 1 to 1,000 leases. An extended lease lasts `ms` from now, and 0 releases it.
 * A released message becomes available after `ms`.
 */
export interface TimedLeasesCommand extends QueueCommand {
  /** For `extend` only: also extend an expired lease, provided that the message has not been leased again. */
  readonly revives?: boolean | undefined;
  readonly leases: readonly (LeaseReference & LeaseFlag & { readonly ms: number })[];
}

/** Creates a queue in its Raft group, under an id that the catalogue has reserved. */
export interface CreateQueueCommand extends QueueCommand {
  readonly name: string;
  /** The catalogue's version number for the assignment of this queue to a Raft group. It starts at 1. */
  readonly placement: number;
  readonly attributes: QueueAttributes;
  readonly extra: Texts;
  readonly tags: Texts;
}

/** Updates the attributes, extra attributes and tags of a queue. */
export interface SetQueueCommand extends QueueCommand {
  readonly attributes: QueueAttributeChanges;
  readonly extra: TextChanges;
  readonly tags: TextChanges;
  /** Makes the update conditional on these values of `extra`. An undefined value requires the entry to be absent. */
  readonly expected?: TextChanges | undefined;
  /** Pauses or resumes a queue in a data group. The update is rejected if the queue is already in that state. */
  readonly isPaused?: boolean | undefined;
}

/** Deletes all messages of a queue. */
export interface PurgeQueueCommand extends QueueCommand {
  /** 1 to 43,200,000. The purge is rejected if another purge with an interval ran less than this long ago. */
  readonly intervalMs?: number | undefined;
}

/**
 * For Raft group 0: assigns a queue id to a name and stores the queue's settings, so that any node can finish the
 * creation.
 */
export interface ReserveQueueCommand {
  readonly requestId: RequestId;
  readonly name: string;
  /** The Raft group that will hold the queue, unless there are candidates. */
  readonly group: GroupId;
  /** The data groups that may hold the queue. The one with the fewest queues is chosen. */
  readonly candidates?: readonly GroupId[] | undefined;
  /** 2 to 64. It requires candidates. A FIFO queue must deduplicate per message group. */
  readonly partitions?: number | undefined;
  readonly attributes: QueueAttributes;
  readonly extra: Texts;
  readonly tags: Texts;
}

/** Reports failed processing. Each message is redelivered after a delay or dead-lettered, and keeps the reason. */
export interface FailCommand extends QueueCommand {
  readonly leases: readonly (LeaseReference &
    LeaseFlag & {
      /** The retry delay: 0 to 43,200,000, or `DEAD_LETTER_NOW`. */
      readonly ms: number;
      /** The reason, at most 256 bytes of UTF-8. Empty if unknown. */
      readonly failure: string;
    })[];
}

/** Starts a move task for the messages that are in the queue now. */
export interface StartMoveCommand extends QueueCommand {
  /** The 16-byte id of the task. */
  readonly taskId: Uint8Array;
  /** The destination queue. If absent, each message returns to the queue that dead-lettered it. */
  readonly destination?: QueueId | undefined;
  /** Messages per second: 1 to 100,000. Defaults to `MOVE_RATE_DEFAULT`. */
  readonly perSecond?: number | undefined;
  /** The number of partitions that share the rate equally: 2 to 256. */
  readonly shares?: number | undefined;
  /** If set, only the dead letters of this queue are moved. It needs feature level 6. */
  readonly source?: QueueId | undefined;
  /** The queues that count as the sources of the dead letters of subscriptions. It is not empty, and needs level 6. */
  readonly subscribedQueues?: SubscribedQueues | undefined;
  /**
   * Takes the place of `source` and `subscribedQueues`, and needs level 11. If `destination` is set too, the routes
   * must name no other queue, and the task fails if that one refuses a message.
   */
  readonly plan?: RedrivePlan | undefined;
}

/** Cancels a running move task. Messages that were already moved stay in their destination. */
export interface CancelMoveCommand extends QueueCommand {
  readonly taskId: Uint8Array;
}

/** The placement of data groups, in an encoding that the replica package defines. */
export interface StoredLayout {
  /** 1 to 2^32 - 1. */
  readonly version: number;
  readonly bytes: Uint8Array;
}

/** A send of plain bodies that are concatenated in one buffer, which avoids an object per message. */
export interface PackedSendCommand {
  readonly requestId: RequestId;
  readonly queueId: QueueId;
  readonly bodies: Uint8Array;
  /** The length of each body. */
  readonly lengths: Uint32Array;
  readonly sentAtMs: WallTimeMs;
  readonly sender: string;
}

/** The receipts from one receive, in the form that `packReceipts` produces. */
export interface LeaseRun {
  readonly grantFirst: FencingToken;
  readonly parts: Uint8Array;
}
