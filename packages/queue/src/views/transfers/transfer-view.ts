/** The read-only view of outboxes and streams, from which the courier builds its commands. */

import { ByteReader, type GroupId, type LogIndex, logIndex, must } from "@kqueuey/base";
import { originFor } from "../../apply/dead-letters/dead-letter.ts";
import { type RoomRequest, roomRequests } from "../../apply/moves/destination-room.ts";
import { COMMAND_HEADER_BYTES, requestIdBytes } from "../../format/commands/command.ts";
import type { DeliveredOutcome } from "../../format/commands/outcome.ts";
import { type QueueId, queueId } from "../../format/ids.ts";
import type { Key } from "../../format/keys.ts";
import { KEY_WORDS, readKey } from "../../format/keys.ts";
import { sizeOfClass } from "../../format/messages/size-class.ts";
import type { Partition } from "../../format/partitions/partition.ts";
import { isDeletedTopicName } from "../../format/queues/topic-names.ts";
import {
  type Envelope,
  type OutboxItem,
  readShipmentId,
} from "../../format/transfers/transfer-commands.ts";
import type { Core } from "../../state/core.ts";
import type { Located } from "../../state/message-location.ts";
import { findInOutbox, isShipped, messagesOf, purposeOf } from "../../state/outbox-messages.ts";
import { OUTAGE_MS_MIN } from "../../state/retention-clock.ts";
import { envelopeOfCopy } from "../../state/topics/copy-tag.ts";
import type { ShippedItem } from "../../state/transfers/transfer-state.ts";
import { LaneCursor } from "./lane-cursor.ts";

const QUEUE_ID_BYTES = 6;

/** The outbox messages of one source queue that are addressed to one target queue. */
export interface Lane {
  readonly source: number;
  readonly target: number;
}

/** A message in an outbox. */
export interface OutboxMessage extends OutboxItem {
  readonly isShipped: boolean;
  /** With `offset`, the location of the body record in the Raft log. */
  readonly entry: LogIndex;
  readonly offset: number;
  /** An upper bound of the size of the body record. */
  readonly bytes: number;
  /** Equal for the messages that must arrive in order. Undefined if the message need not wait for any other. */
  readonly orderKey: string | undefined;
  readonly envelope: Envelope;
}

/** Where the catalogue says that a queue is. "unknown" means that this copy of the catalogue is too old to tell. */
export type QueueWhereabouts = GroupId | "gone" | "unknown";

/** What the catalogue says about a queue to which messages are addressed. */
export interface TransferTarget {
  readonly isFifo: boolean;
  readonly partitions: readonly Partition[] | undefined;
}

/** The transfers of one state machine. */
export class TransferView {
  readonly #core: Core;

  constructor(core: Core) {
    this.#core = core;
  }

  /** Whether all outboxes are empty and no shipment is in flight. */
  get isIdle(): boolean {
    const { lanes, inFlight } = this.#core.transfers;
    return lanes.size === 0 && inFlight.size === 0;
  }

  /** A counter that increases when a lane opens or a shipment begins or ends. */
  get changes(): number {
    return this.#core.transfers.changes;
  }

  /** The non-empty lanes, in no particular order. */
  get lanes(): Iterable<Lane> {
    return this.#core.transfers.lanes;
  }

  /** The target groups that have a shipment in flight. */
  get inFlight(): ReadonlySet<GroupId> {
    return this.#core.transfers.inFlight;
  }

  /** Yields the messages of a lane in the order in which they entered the outbox, after the first `skipped`. */
  *messages({ source, target }: Lane, nowMs = 0, skipped = 0): Iterable<OutboxMessage> {
    const lane = this.#core.outboxOwner(source)?.lanes?.get(target);
    if (lane === undefined) return;
    let position = 0;
    for (const message of messagesOf(this.#core, lane))
      if (position++ >= skipped) yield this.#view(message, nowMs);
  }

  /** Whether the first message of a lane belongs to a move task. */
  startsWithMove({ source, target }: Lane): boolean {
    const lane = this.#core.outboxOwner(source)?.lanes?.get(target);
    const [first] = lane === undefined ? [] : messagesOf(this.#core, lane);
    return first !== undefined && purposeOf(first) === "move";
  }

  /** Returns a lane unless it is empty. It is the same object until the lane has been emptied. */
  lane(source: number, target: number): Lane | undefined {
    return this.#core.outboxOwner(source)?.lanes?.get(target);
  }

  /** Returns a cursor before the first message of a lane. */
  cursor({ source, target }: Lane): LaneCursor {
    return new LaneCursor(this.#core.outboxOwner(source), target);
  }

  /** Returns a message that is known to be in a lane. */
  message({ source: queue, target }: Lane, sequence: number): OutboxMessage {
    const message = findInOutbox(this.#core, { queue, sequence, target });
    return this.#view(must(message, "an outbox message"));
  }

  /** The id of the first topic that the cluster has had. Raft group 0 only. */
  get firstTopicId(): number | undefined {
    return this.#core.catalogue.firstTopicId;
  }

  /** Returns the items of the shipment in flight to a group. */
  items(group: GroupId): readonly ShippedItem[] {
    return this.#core.transfers.outgoing.get(group)?.items ?? [];
  }

  /** Lists the destinations whose room move tasks need to know. */
  roomRequests(): readonly RoomRequest[] {
    return roomRequests(this.#core);
  }

  /** Whether a move task of the queue has ended while a destination may still store some of its messages. */
  hasUnsettledMoves(source: number): boolean {
    const { moves, transfers } = this.#core;
    return moves.of(source)?.running === undefined && transfers.hasShippedMoves(source);
  }

  /** Lists the deleted queues that still have messages in transit, in no particular order. */
  remnants(): readonly {
    readonly id: QueueId;
    readonly name: string;
    readonly messages: number;
  }[] {
    return [...this.#core.remnants.values()]
      .filter(({ topic }) => topic === undefined)
      .map(({ id, name, outbox }) => ({
        id,
        name,
        messages: outbox,
      }));
  }

  /** Returns the number of the last shipment to a group, or 0. */
  lastNumber(group: GroupId): number {
    return this.#core.transfers.outgoing.get(group)?.number ?? 0;
  }

  /**
   * Returns the messages of the shipment in flight to a group. A message that must no longer be delivered is undefined,
   * because it was purged or its move task has ended.
   */
  shipment(group: GroupId, nowMs = 0): readonly (OutboxMessage | undefined)[] {
    return this.items(group).map((item) => {
      if (item.purpose === "move" && !this.#core.moves.of(item.queue)?.running) return undefined;
      const message = findInOutbox(this.#core, item);
      return message && this.#view(message, nowMs);
    });
  }

  /** Lists the follow-up messages of the shipment in flight to a group. */
  shippedFollowUps(group: GroupId): readonly (OutboxItem & { readonly position: number })[] {
    const found: (OutboxItem & { readonly position: number })[] = [];
    this.#core.transfers.outgoing.get(group)?.items.forEach((item, position) => {
      if (item.purpose === "follow-up") found.push({ position, ...item });
    });
    return found;
  }

  /** Returns the outcome of a validated `deliver` if its shipment is the last one that was applied from its source. */
  outcomeOf(deliver: Uint8Array): DeliveredOutcome | undefined {
    const fields = COMMAND_HEADER_BYTES + (requestIdBytes(deliver)?.length ?? 1) + QUEUE_ID_BYTES;
    const { group, number } = readShipmentId(new ByteReader(deliver, fields));
    const last = this.#core.transfers.incoming.get(group);
    if (last?.number !== number) return undefined;
    const { results, occupants: originals } = last;
    return {
      kind: "delivered",
      results: results.slice(),
      ...(originals.length > 0 && { originals }),
    };
  }

  /**
   * Looks up a queue in the catalogue. Raft group 0 only. Queue ids are assigned in order and never reused, so a
   * missing entry proves a deletion only if this copy has seen the id being assigned.
   */
  locate(queue: number): QueueWhereabouts {
    const { catalogue } = this.#core;
    const entry = catalogue.byId(queueId(queue));
    if (entry === undefined) return queue < catalogue.nextQueueId ? "gone" : "unknown";
    if (entry.state === "reserved") return "unknown";
    return entry.state === "deleting" || isDeletedTopicName(entry.name) ? "gone" : entry.group;
  }

  /** Returns the partitions of a queue and whether it is a FIFO queue. Raft group 0 only. */
  target(queue: number): TransferTarget | undefined {
    const record = this.#core.catalogue.byId(queueId(queue));
    const attributes = (record?.remote?.definition ?? this.#core.queues.get(queue))?.attributes;
    return attributes && { isFifo: attributes.fifo !== undefined, partitions: record?.partitions };
  }

  /** The time of the state machine stands still between entries, so ages need the leader's cluster time, `nowMs`. */
  #view(message: Located, nowMs = 0): OutboxMessage {
    const { page, position } = message;
    const { queue } = page;
    const envelope = this.#envelope(message, Math.max(nowMs, this.#core.now));
    const group = envelope.job?.followUp ? envelope.groupKey?.join() : page.group(position);
    return {
      queue: queue.id,
      sequence: page.firstSequence + position,
      target: envelope.target,
      isShipped: isShipped(message),
      entry: logIndex(page.entry(position)),
      offset: page.offset(position),
      bytes: sizeOfClass(page.sizeClass(position)),
      orderKey: envelope.isFifo ? `${queue.id}/${envelope.target}/${group}` : undefined,
      envelope,
    };
  }

  /** A dead letter keeps its history. Any other message arrives like a new one, but keeps its id. */
  #envelope(message: Located, nowMs: number): Envelope {
    const { page, position } = message;
    if (page.queue.topic !== undefined) return envelopeOfCopy(message, nowMs);
    const origin = originFor(page, position);
    const keepsHistory = purposeOf(message) === "dead-letter";
    const job = page.job(position);
    const followUp = job?.followUp;
    const ageMs = keepsHistory
      ? this.#retainedMs(message, nowMs)
      : nowMs - page.visibleAt(position);
    return {
      ...(job !== undefined && { job }),
      ...(origin.notification && { notification: origin.notification }),
      ...(purposeOf(message) === "retry" && { isRetry: true }),
      target: page.targetQueue(position),
      isFifo: followUp?.isFifo ?? page.queue.fifo !== undefined,
      originQueue: origin.queue,
      originSequence: origin.sequence,
      groupKey: followUp === undefined ? origin.groupKey : wordsOf(followUp.options.groupKey),
      sourceQueue: keepsHistory ? origin.source : 0,
      receiveCount: keepsHistory ? origin.countOnArrival : 0,
      firstReceivedMs: keepsHistory ? page.firstReceived(position) : 0,
      ageMs: keepsHistory || followUp ? Math.max(0, ageMs) : 0,
      failure: keepsHistory ? page.failure(position) : "",
    };
  }

  /** Returns how much of its retention period a message has used. Its target may not have had the same outages. */
  #retainedMs({ page, position }: Located, nowMs: number): number {
    if (!this.#core.isUnderRetention(page, position)) return 0;
    const enqueuedSecond = page.enqueuedSecond(position);
    const { now, retentionClock, rules } = this.#core;
    // The courier can run before the entry that ends an outage has been applied.
    const untilMs = rules.retentionSkipsOutages && nowMs - now >= OUTAGE_MS_MIN ? now : nowMs;
    return untilMs - (enqueuedSecond + retentionClock.skippedSince(enqueuedSecond)) * 1_000;
  }
}

function wordsOf(bytes: Uint8Array | undefined): Key | undefined {
  if (bytes === undefined) return undefined;
  const key = new Uint32Array(KEY_WORDS);
  readKey(bytes, 0, key);
  return key;
}
