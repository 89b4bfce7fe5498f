/**
 * The courier, which runs at a group's leader and empties the group's outboxes. For each target group it logs a
 * shipment, delivers it until the target responds, and logs the target's results. See docs/internals/groups/courier.md.
 *
 * Everything that matters for safety is in the two state machines. The courier keeps only timers and the steps that it
 * has begun, so a new leader continues from the replicated state alone.
 */

import { ByteWriter, type GroupId, type MonotonicMs, monotonic } from "@kqueuey/base";
import type {
  Lane,
  OutboxMessage,
  Partition,
  QueueMachine,
  QueueWhereabouts,
  TransferTarget,
} from "@kqueuey/queue";
import {
  DELIVERY,
  encodeRecall,
  encodeSettleShipment,
  encodeShip,
  PARTITIONED,
  SHIPMENT_MESSAGES_MAX,
  UNIFORM_LEVEL,
} from "@kqueuey/queue";
import type { BodyRef, StoreFailure } from "@kqueuey/storage";
import type { EngineReply, EngineRequest } from "../api/engine-request.ts";
import type { PendingCommand } from "../leader/proposals.ts";
import type { BudgetedRead } from "../receives/response-budget.ts";
import type { BodyStatus } from "../repair/lost-bodies.ts";
import { Destinations } from "./destinations.ts";
import type { DroppedDuplicates } from "./dropped-duplicates.ts";
import { FullLanes } from "./full-lanes.ts";
import { KeyedSender } from "./keyed-sender.ts";
import { RetryPauses } from "./retry-pauses.ts";
import { RoomReporter } from "./room-reporter.ts";
import { encodeDelivery, planKeyedSends, planShipment } from "./shipment-plan.ts";

/** While an outbox is not empty, the courier looks at it at least this often. */
const POLL_EVERY_MS = 100;

/** What the courier needs from its node. */
export interface CourierNode {
  readonly readResponseBodies: BudgetedRead;
  released(records: readonly Uint8Array[]): void;
  later(task: () => void): void;
  /** Sends a request to a group's leader. `done` is called once. */
  call(group: GroupId, request: EngineRequest, done: (reply: EngineReply) => void): void;
  /** Returns the node's copy of group 0, which may be stale. */
  metadata(): Pick<QueueMachine, "transfers"> | undefined;
}

/** The collaborators of {@link Courier}. */
export interface CourierDeps {
  readonly group: GroupId;
  readonly node: CourierNode;
  readonly duplicates: DroppedDuplicates;
  machine(): Pick<QueueMachine, "transfers" | "level">;
  propose(command: Uint8Array, operations: number, pending: PendingCommand): void;
  /** Returns a function that tells which bodies are lost now. */
  bodyStatuses(): (ref: BodyRef) => BodyStatus;
  failed(failure: StoreFailure): void;
}

/** The partition that a delivery names for one message, "queue" if the target has none, or "omitted". */
type Offer = Partition | "queue" | "omitted";

/** The courier of one period of leadership. */
export class Courier {
  readonly #deps: CourierDeps;
  /** The target groups for which a command, a read or a call is in progress. */
  readonly #busy = new Set<GroupId>();
  /** When the shipment to a group may be delivered again. */
  readonly #groupPauses = new RetryPauses();
  /** When messages may be shipped to a queue again. */
  readonly #queuePauses = new RetryPauses();
  readonly #rooms: RoomReporter;
  readonly #keyed: KeyedSender;
  readonly #fullLanes = new FullLanes();
  readonly #destinations = new Destinations();
  /** For each shipment in flight that this leader began, its number and the partitions that all its copies name. */
  readonly #offers = new Map<GroupId, { readonly number: number; partitions?: readonly Offer[] }>();
  /** The number of `ship` commands that are proposed but not applied. */
  #shipsPending = 0;
  #isRecalling = false;
  #isStopped = false;
  #seenChanges = -1;
  #nextPollMs = 0;
  #nowMs: MonotonicMs = monotonic(0);

  constructor(deps: CourierDeps) {
    this.#deps = deps;
    this.#keyed = new KeyedSender({
      node: deps.node,
      duplicates: deps.duplicates,
      isStopped: () => this.#isStopped,
      partitionsOf: (queue) => this.#target(queue)?.partitions,
      call: (group, request, done) => this.#call(group, request, done),
      propose: (command, operations, ended) => this.#propose(command, operations, ended),
      pause: (queue) => this.#queuePauses.record(queue, this.#nowMs),
      failed: (failure) => deps.failed(failure),
    });
    this.#rooms = new RoomReporter({
      catalogue: () => deps.node.metadata()?.transfers,
      call: (group, request, done) => this.#call(group, request, done),
      propose: (command, ended) => this.#propose(command, 1, ended),
    });
  }

  /** Begins the steps that are due. The leader calls it after applying entries, and at least once per tick. */
  run(nowMs: MonotonicMs): void {
    const { transfers } = this.#deps.machine();
    this.#rooms.run(transfers.roomRequests());
    if (transfers.isIdle) {
      this.#destinations.forget();
      return;
    }
    this.#nowMs = nowMs;
    if (transfers.changes === this.#seenChanges && nowMs < this.#nextPollMs) return;
    this.#seenChanges = transfers.changes;
    this.#nextPollMs = nowMs + POLL_EVERY_MS;
    this.#groupPauses.prune(nowMs);
    this.#queuePauses.prune(nowMs);
    for (const group of transfers.inFlight) {
      if (!this.#busy.has(group) && !this.#groupPauses.isPaused(group, nowMs)) this.#deliver(group);
    }
    this.#sendKeyed();
    for (const [where, lanes] of this.#sortLanes()) {
      if (where === "gone") this.#recall("target-gone", this.#waitingIn(lanes));
      else if (where !== "unknown") this.#ship(where, lanes);
    }
  }

  /** Ends the courier after a step-down. It ignores the completion of the steps that it has begun. */
  stop(): void {
    this.#isStopped = true;
  }

  /** Starts the sends of the lanes that begin with keyed follow-up messages. */
  #sendKeyed(): void {
    const { transfers } = this.#deps.machine();
    const statusOf = this.#deps.bodyStatuses();
    for (const lane of transfers.lanes) {
      if (this.#keyed.isBusy(lane) || this.#queuePauses.isPaused(lane.target, this.#nowMs))
        continue;
      const isByGroup =
        this.#target(lane.target)?.partitions?.some((each) => each.isByGroup === true) === true;
      const messages = planKeyedSends(transfers.messages(lane), statusOf, isByGroup);
      const where = this.#deps.node.metadata()?.transfers.locate(lane.target);
      if (messages.length > 0 && typeof where === "number")
        this.#keyed.start(lane, where, messages);
    }
  }

  /** Groups the lanes by where their target queues are. */
  #sortLanes(): ReadonlyMap<QueueWhereabouts, readonly Lane[]> {
    const catalogue = this.#deps.node.metadata()?.transfers;
    const sorted = new Map<QueueWhereabouts, Lane[]>();
    for (const lane of this.#deps.machine().transfers.lanes) {
      if (
        this.#keyed.isBusy(lane) ||
        this.#queuePauses.isPaused(lane.target, this.#nowMs) ||
        this.#fullLanes.isPaused(lane, this.#nowMs)
      )
        continue;
      const located = catalogue?.locate(lane.target) ?? "unknown";
      for (const where of located === PARTITIONED ? this.#groupsFor(lane) : [located]) {
        const lanes = sorted.get(where);
        if (lanes === undefined) sorted.set(where, [lane]);
        else lanes.push(lane);
      }
    }
    return sorted;
  }

  #groupsFor({ target }: Lane): readonly GroupId[] {
    return this.#destinations.groupsFor(this.#target(target)?.partitions ?? []);
  }

  #target(queue: number): TransferTarget | undefined {
    return this.#deps.node.metadata()?.transfers.target(queue);
  }

  #offerOf(group: GroupId, message: OutboxMessage | undefined): Offer {
    if (message === undefined) return "omitted";
    const partitions = this.#target(message.target)?.partitions;
    if (partitions === undefined) return "queue";
    // A copy of the catalogue that is older than the message cannot tell whether it was sent to a newer generation.
    const catalogue = this.#deps.node.metadata()?.transfers;
    if (catalogue?.locate(message.envelope.originQueue) === "unknown") return "omitted";
    return this.#destinations.partitionIn(group, partitions, message) ?? "omitted";
  }

  /** Returns the first messages of the lanes. A lane with a shipped message waits for that message's result. */
  #waitingIn(lanes: readonly Lane[]): readonly OutboxMessage[] {
    const waiting: OutboxMessage[] = [];
    for (const lane of this.#isRecalling ? [] : lanes) {
      for (const message of this.#deps.machine().transfers.messages(lane)) {
        if (message.isShipped) break;
        if (waiting.push(message) === SHIPMENT_MESSAGES_MAX) return waiting;
      }
    }
    return waiting;
  }

  #recall(reason: "target-gone" | "discarded", messages: readonly OutboxMessage[]): void {
    if (this.#isRecalling || messages.length === 0) return;
    this.#isRecalling = true;
    const items = messages.slice(0, SHIPMENT_MESSAGES_MAX);
    const writer = new ByteWriter();
    encodeRecall(writer, { reason, items });
    this.#propose(writer.take(), items.length, () => {
      this.#isRecalling = false;
    });
  }

  #ship(group: GroupId, all: readonly Lane[]): void {
    const { transfers } = this.#deps.machine();
    if (this.#busy.has(group) || transfers.inFlight.has(group)) return;
    // A pending shipment's messages still appear to wait. If their partition has changed since, a later message of the
    // same FIFO group could be shipped ahead of them.
    const lanes = all.filter(
      ({ target }) => this.#shipsPending === 0 || this.#target(target)?.partitions === undefined,
    );
    if (lanes.length === 0) return;
    const number = transfers.lastNumber(group) + 1;
    const { messages, discarded } = planShipment(transfers, lanes, {
      turn: number,
      statusOf: this.#deps.bodyStatuses(),
      goesElsewhere: (message) => this.#offerOf(group, message) === "omitted",
    });
    this.#recall("discarded", discarded);
    if (messages.length === 0) return;
    this.#busy.add(group);
    const writer = new ByteWriter();
    encodeShip(writer, { group, number, items: messages });
    this.#offers.set(group, { number });
    this.#shipsPending += 1;
    this.#propose(writer.take(), messages.length, () => {
      this.#shipsPending -= 1;
      this.#busy.delete(group);
    });
  }

  /** Reads the bodies of the shipment in flight to a group, and sends it. */
  #deliver(group: GroupId): void {
    const { node } = this.#deps;
    const { transfers } = this.#deps.machine();
    const number = transfers.lastNumber(group);
    const shipment = this.#addressed(group, number);
    const unpurged = (): number => transfers.shipment(group).filter(Boolean).length;
    const unpurgedBefore = unpurged();
    this.#busy.add(group);
    const present = shipment.filter((message) => message !== undefined);
    const send = (records: readonly Uint8Array[]): void => {
      // Encode at once, because the records share memory with the log.
      const command = encodeDelivery({ group: this.#deps.group, number }, shipment, records);
      this.#call(group, { kind: "command", command }, (reply) =>
        this.#onReply(group, number, reply),
      );
    };
    if (present.length === 0) {
      send([]);
      return;
    }
    node.readResponseBodies(
      present,
      (result) => {
        if (result.ok) send(result.value);
        node.later(() => {
          if (result.ok) node.released(result.value);
          else this.#onReadFailed(group, result.failure);
        });
      },
      {
        // A purge releases the bodies, so a read that had to wait must not begin after one.
        isObsolete: () => this.#isStopped || unpurged() < unpurgedBefore,
        dropped: () => this.#busy.delete(group),
      },
    );
  }

  /** Returns the shipment in flight with its partitions filled in, and without the messages that must go elsewhere. */
  #addressed(group: GroupId, number: number): readonly (OutboxMessage | undefined)[] {
    const shipment = this.#deps.machine().transfers.shipment(group);
    const own = this.#offers.get(group);
    const isOwn = own?.number === number;
    const offers =
      (isOwn ? own.partitions : undefined) ?? shipment.map((each) => this.#offerOf(group, each));
    if (isOwn) own.partitions = offers;
    return shipment.map((message, position) => {
      const offer = offers[position] ?? "omitted";
      if (message === undefined || offer === "omitted") return undefined;
      if (offer === "queue") return message;
      return { ...message, envelope: { ...message.envelope, target: offer.queueId } };
    });
  }

  #onReadFailed(group: GroupId, failure: StoreFailure): void {
    this.#retryLater(group);
    this.#deps.failed(failure);
  }

  /** Only the target's results end a shipment. After any other reply, an earlier copy may still have been applied. */
  #onReply(group: GroupId, number: number, reply: EngineReply): void {
    const outcome = reply.kind === "outcome" ? reply.outcome : undefined;
    if (outcome?.kind === "delivered" && outcome.originals !== undefined)
      this.#deps.duplicates.record(this.#deps.machine().transfers.shipment(group), outcome);
    if (outcome?.kind === "delivered") this.#settle(group, number, outcome.results);
    else this.#retryLater(group);
  }

  #retryLater(group: GroupId): void {
    this.#busy.delete(group);
    this.#groupPauses.record(group, this.#nowMs);
  }

  #settle(group: GroupId, number: number, reported: Uint8Array): void {
    const results = reported.slice();
    const own = this.#offers.get(group);
    // The results of an inherited shipment may belong to a copy that named other partitions.
    const offers = own?.number === number ? own.partitions : undefined;
    const shipment = this.#deps.machine().transfers.shipment(group);
    // From feature level 6, a move task takes its refused messages back, and waits for room.
    if (this.#deps.machine().level < UNIFORM_LEVEL)
      this.#fullLanes.record(shipment, results, this.#nowMs);
    for (const [position, message] of shipment.entries()) {
      if (message === undefined || results[position] === DELIVERY.stored) continue;
      if (results[position] === DELIVERY.queueFull) continue;
      if (results[position] === DELIVERY.noQueue) {
        if (this.#isUndeliverable(message)) continue;
        results[position] = DELIVERY.omitted;
        const offer = offers?.[position];
        const partitions = this.#target(message.target)?.partitions ?? [];
        if (
          typeof offer === "object" &&
          this.#destinations.recordRefusal(partitions, message, offer)
        )
          continue;
      }
      this.#queuePauses.record(message.target, this.#nowMs);
    }
    const writer = new ByteWriter();
    encodeSettleShipment(writer, { group, number, results });
    this.#propose(writer.take(), results.length, () => this.#busy.delete(group));
  }

  /**
   * A sealed or deleted partition also answers that there is no such queue. The answer is therefore final only if the
   * catalogue confirms it.
   */
  #isUndeliverable({ target, envelope }: OutboxMessage): boolean {
    if (this.#deps.node.metadata()?.transfers.locate(target) === "gone") return true;
    return this.#target(target)?.isFifo === !envelope.isFifo;
  }

  /** Proposes a command. If it takes effect, the next step follows at once, and otherwise at the next poll. */
  #propose(command: Uint8Array, operations: number, ended: () => void): void {
    this.#deps.propose(command, operations, {
      settled: (outcome) => {
        if (outcome.kind === "done" && outcome.changed) this.#nextPollMs = 0;
        ended();
      },
      lost: ended,
    });
  }

  #call(group: GroupId, request: EngineRequest, done: (reply: EngineReply) => void): void {
    const { node } = this.#deps;
    this.#later(() => node.call(group, request, (reply) => this.#later(() => done(reply))));
  }

  #later(task: () => void): void {
    this.#deps.node.later(() => {
      if (!this.#isStopped) task();
    });
  }
}
