/**
 * The courier, which runs at a group's leader and empties the group's outboxes. For each target group it logs a
 * shipment, delivers it until the target responds, and logs the target's results. See docs/internals/groups/courier.md.
 *
 * Everything that matters for safety is in the two state machines. The courier keeps only timers and the steps that it
 * has begun, so a new leader continues from the replicated state alone.
 */

import { ByteWriter, type Crc32, type GroupId, type MonotonicMs, monotonic } from "@kqueuey/base";
import type {
  Lane,
  LaneRange,
  OutboxItem,
  OutboxMessage,
  QueueMachine,
  QueueWhereabouts,
} from "@kqueuey/queue";
import {
  DELIVERY,
  encodeRecall,
  encodeSettleShipment,
  encodeShip,
  isKeyedFollowUp,
  PARTITIONED,
  SHIPMENT_ITEMS_MAX,
  SHIPMENT_MESSAGES_MAX,
} from "@kqueuey/queue";
import type { BodyRef, StoreFailure } from "@kqueuey/storage";
import type { EngineReply, EngineRequest } from "../api/engine-request.ts";
import type { BudgetedRead } from "../budgets/response-budget.ts";
import type { LeaderContext } from "../proposals/leader-context.ts";
import type { LeaderTask } from "../proposals/leader-task.ts";
import type { BodyStatus } from "../repair/lost-bodies.ts";
import { Arrivals } from "./arrivals.ts";
import type { CourierSteps } from "./courier-steps.ts";
import { Destinations } from "./destinations.ts";
import type { DroppedDuplicates } from "./dropped-duplicates.ts";
import type { ExpectedMessages } from "./expected-messages.ts";
import { FollowUpRuns } from "./follow-up-runs.ts";
import { KeyedSender } from "./keyed-sender.ts";
import { LaneRotation } from "./lane-rotation.ts";
import type { LaneTargetsDeps } from "./lane-targets.ts";
import { STALLED_AFTER_MS } from "./reply-waits.ts";
import { RetryPauses } from "./retry-pauses.ts";
import { RoomReporter } from "./room-reporter.ts";
import { ShipmentAddresses } from "./shipment-addresses.ts";
import { collectBodies, type Shipment, ShipmentBodies } from "./shipment-bodies.ts";
import {
  encodeDelivery,
  planKeyedSends,
  planShipment,
  SHIPMENT_BYTES_MAX,
} from "./shipment-plan.ts";
import { SilentGroups } from "./silent-groups.ts";
import { type RoutedLanes, SubscriptionLanes } from "./subscription-lanes.ts";
import { Operation, TargetGroups, type TargetState } from "./target-groups.ts";
import type { TopicFollowUps } from "./topic-follow-ups.ts";

/** While an outbox is not empty, the courier looks at it at least this often. */
const POLL_EVERY_MS = 100;
/**
 * The pause after Raft has refused a proposal, as it does throughout a leadership transfer. A target on the same node
 * repeats its results at once, so without a pause the courier would deliver and settle in a busy loop.
 */
const REFUSED_PAUSE_MS = 50;
/** A range may have taken other copies than its plan expected. A delivery omits the copies that exceed this size. */
const DELIVERY_BYTES_MAX = 3 * SHIPMENT_BYTES_MAX;

/** What the courier needs from its node. */
export interface CourierNode extends LaneTargetsDeps {
  readonly crc32: Crc32;
  readonly readResponseBodies: BudgetedRead;
  released(records: readonly Uint8Array[]): void;
  later(task: () => void): void;
}

/** The collaborators of {@link Courier}. */
export interface CourierDeps
  extends Pick<LeaderContext, "propose" | "call" | "defer" | "isStopped"> {
  readonly group: GroupId;
  readonly node: CourierNode;
  readonly duplicates: DroppedDuplicates;
  readonly followUps: TopicFollowUps;
  machine(): Pick<QueueMachine, "transfers" | "transit" | "topics" | "appliedIndex" | "level">;
  /** Returns the cluster time. */
  clusterNow(): number;
  /** Returns true if a move task to this queue would take the memory or disk space of other queues. */
  holdsMovesTo(queue: number): boolean;
  /** Returns the size of the largest shipment that full disks are sure to admit in the end. */
  admittedBytesMax(): number;
  /** Returns a function that tells which bodies are lost now. */
  bodyStatuses(): (ref: BodyRef) => BodyStatus;
  failed(failure: StoreFailure): void;
}

/** The private state of {@link Courier}, for the invariant checks. */
export interface CourierInternals {
  readonly busy: ReadonlyMap<GroupId, TargetState>;
  readonly unansweredSinceMs: ReadonlyMap<GroupId, number>;
  readonly isRecalling: boolean;
}

/** The courier of one period of leadership. */
export class Courier implements LeaderTask {
  readonly arrivals: Arrivals = new Arrivals(() => this.#deps.machine());
  readonly followUpRuns: FollowUpRuns;
  readonly #deps: CourierDeps;
  readonly #targets = new TargetGroups();
  /** When the shipment to a group may be delivered again. */
  readonly #groupPauses = new RetryPauses();
  /** When messages may be shipped to a queue again. */
  readonly #queuePauses = new RetryPauses();
  readonly #rotation = new LaneRotation();
  readonly #silent = new SilentGroups();
  readonly #rooms: RoomReporter;
  readonly #keyed: KeyedSender;
  readonly #destinations = new Destinations(
    () => this.#deps.node.metadata()?.transfers.firstTopicId,
  );
  readonly #subscriptions: SubscriptionLanes;
  readonly #addresses: ShipmentAddresses;
  /** When this leader first sent each shipment that has no results yet. */
  readonly #unansweredSinceMs = new Map<GroupId, number>();
  #isRecalling = false;
  #seenChanges = -1;
  #seenLeaderChanges = 0;
  #nextPollMs = 0;
  #pausedUntilMs = 0;
  #nowMs: MonotonicMs = monotonic(0);

  constructor(deps: CourierDeps) {
    this.#deps = deps;
    this.followUpRuns = new FollowUpRuns(deps);
    const steps: CourierSteps = {
      isStopped: deps.isStopped,
      call: (group, request, done) => this.#call(group, request, done),
      proposeStep: (command, operations, ended) => this.#propose(command, operations, ended),
    };
    this.#keyed = new KeyedSender({
      node: deps.node,
      duplicates: deps.duplicates,
      followUps: deps.followUps,
      partitionsOf: (queue) => this.#addresses.target(queue)?.partitions,
      pause: (queue) => this.#queuePauses.record(queue, this.#nowMs),
      failed: (failure) => deps.failed(failure),
      ...steps,
    });
    this.#rooms = new RoomReporter({
      catalogue: () => deps.node.metadata()?.transfers,
      ...steps,
    });
    this.#subscriptions = new SubscriptionLanes({
      node: deps.node,
      destinations: this.#destinations,
      machine: () => deps.machine(),
      nowMs: () => this.#nowMs,
      isPaused: (laneId) => this.#queuePauses.isPaused(laneId, this.#nowMs),
      ...steps,
    });
    this.#addresses = new ShipmentAddresses({
      node: deps.node,
      destinations: this.#destinations,
      subscriptions: this.#subscriptions,
    });
  }

  /** The state that the invariant checks read. */
  get internals(): CourierInternals {
    return {
      busy: this.#targets.busy,
      unansweredSinceMs: this.#unansweredSinceMs,
      isRecalling: this.#isRecalling,
    };
  }

  /** The copies of the publishes in flight, which the leader keeps up to date. */
  get expected(): ExpectedMessages {
    return this.#subscriptions.expected;
  }

  /** Whether the lane of a subscription is blocked as of an entry, or leads to a group that has stopped answering. */
  isUnreachable(lane: Lane, entry: number): boolean {
    if (this.#subscriptions.isBlocked(lane, entry)) return true;
    const group = this.#subscriptions.groupOf(lane.target);
    return group !== undefined && this.hasStoppedAnswering(group, STALLED_AFTER_MS);
  }

  /** Whether a group has not answered a shipment for this long. */
  hasStoppedAnswering(group: GroupId, forMs: number): boolean {
    const sinceMs = this.#unansweredSinceMs.get(group);
    return sinceMs !== undefined && this.#nowMs - sinceMs >= forMs;
  }

  /** Whether messages from one queue to another are waiting for a group that does not respond at all. */
  isStalled(source: number, target: number): boolean {
    if (!this.#deps.machine().transit.lanesOf(source).has(target)) return false;
    const where = this.#deps.node.metadata()?.transfers.locate(target);
    if (typeof where !== "number") return false;
    const groups = [where, ...this.#addresses.groupsFor({ target })];
    return groups.some((group) => this.#silent.has(group, this.#nowMs));
  }

  /** Begins the steps that are due. The leader calls it after applying entries, and at least once per tick. */
  run(nowMs: MonotonicMs): void {
    const { transfers } = this.#deps.machine();
    this.#rooms.run(transfers.roomRequests());
    const followUps = this.followUpRuns.expected;
    if (transfers.isIdle && this.expected.bytes + followUps.bytes === 0) {
      this.#destinations.forget();
      return;
    }
    this.#nowMs = nowMs;
    if (nowMs < this.#pausedUntilMs) return;
    const changes = this.#subscriptions.changes + followUps.changes;
    if (changes !== this.#seenLeaderChanges) this.#nextPollMs = 0;
    this.#seenLeaderChanges = changes;
    if (this.#queuePauses.endResolved()) this.#nextPollMs = 0;
    if (transfers.changes === this.#seenChanges && nowMs < this.#nextPollMs) return;
    this.#seenChanges = transfers.changes;
    this.#nextPollMs = nowMs + POLL_EVERY_MS;
    this.#groupPauses.prune(nowMs);
    this.#queuePauses.prune(nowMs);
    for (const group of transfers.inFlight) {
      const isIdle = this.#targets.stateOf(group).kind === "idle";
      if (isIdle && !this.#groupPauses.isPaused(group, nowMs)) this.#deliver(group);
    }
    this.#serveLanes();
  }

  #serveLanes(): void {
    const { transfers, topics } = this.#deps.machine();
    const ofQueues: Lane[] = [];
    const ofTopics: Lane[] = [];
    for (const lane of this.#rotation.next(transfers.lanes))
      (topics.has(lane.source) ? ofTopics : ofQueues).push(lane);
    this.#sendKeyed(ofQueues);
    const sorted = this.#sortLanes(ofQueues);
    const copies = this.#subscriptions.route(ofTopics, (group) => this.#canShip(group));
    const runs = this.followUpRuns.plan(
      (source, target) =>
        this.arrivals.hasEmptied(source, target) &&
        !this.#queuePauses.isPaused(target, this.#nowMs),
    );
    for (const [where, lanes] of sorted) {
      if (where === "gone") this.#recall("target-gone", this.#waitingIn(lanes));
      else if (where !== "unknown") this.#ship(where, lanes, copies.get(where), runs.get(where));
    }
    for (const group of new Set([...copies.keys(), ...runs.keys()]))
      if (!sorted.has(group)) this.#ship(group, [], copies.get(group), runs.get(group));
  }

  /** Starts the sends of the lanes that begin with keyed follow-up messages. */
  #sendKeyed(lanes: readonly Lane[]): void {
    const { transfers } = this.#deps.machine();
    const statusOf = this.#deps.bodyStatuses();
    for (const lane of lanes) {
      if (this.#keyed.isBusy(lane) || this.#queuePauses.isPaused(lane.target, this.#nowMs))
        continue;
      const isByGroup =
        this.#addresses.target(lane.target)?.partitions?.some((each) => each.isByGroup === true) ===
        true;
      const messages = planKeyedSends(
        transfers.messages(lane, this.#deps.clusterNow()),
        statusOf,
        isByGroup,
      );
      const where = this.#deps.node.metadata()?.transfers.locate(lane.target);
      if (messages.length > 0 && typeof where === "number")
        this.#keyed.start(lane, { group: where, agesAtMs: this.#agesAtMs(messages) }, messages);
    }
  }

  /** Groups the lanes by where their target queues are. */
  #sortLanes(all: readonly Lane[]): ReadonlyMap<QueueWhereabouts, readonly Lane[]> {
    const catalogue = this.#deps.node.metadata()?.transfers;
    const sorted = new Map<QueueWhereabouts, Lane[]>();
    for (const lane of all) {
      if (this.#keyed.isBusy(lane) || this.#queuePauses.isPaused(lane.target, this.#nowMs))
        continue;
      // A move task has no producer that could be refused, so it waits until its destination has been drained.
      if (
        this.#deps.holdsMovesTo(lane.target) &&
        this.#deps.machine().transfers.startsWithMove(lane)
      )
        continue;
      const located = catalogue?.locate(lane.target) ?? "unknown";
      for (const where of located === PARTITIONED ? this.#addresses.groupsFor(lane) : [located]) {
        const lanes = sorted.get(where);
        if (lanes === undefined) sorted.set(where, [lane]);
        else lanes.push(lane);
      }
    }
    return sorted;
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

  #recall(reason: "target-gone" | "discarded", messages: readonly OutboxItem[]): void {
    if (this.#isRecalling || messages.length === 0) return;
    this.#isRecalling = true;
    const items = messages.slice(0, SHIPMENT_MESSAGES_MAX);
    const writer = new ByteWriter();
    encodeRecall(writer, { reason, items });
    this.#propose(writer.take(), items.length, () => {
      this.#isRecalling = false;
    });
  }

  #canShip(group: GroupId): boolean {
    if (this.#targets.stateOf(group).kind !== "idle")
      return this.#targets.settlingCopies(group) !== undefined;
    return !this.#deps.machine().transfers.inFlight.has(group);
  }

  #ship(
    group: GroupId,
    all: readonly Lane[],
    ofTopics: RoutedLanes | undefined,
    expected: readonly LaneRange[] = [],
  ): void {
    const { transfers } = this.#deps.machine();
    if (!this.#canShip(group)) return;
    // A pending shipment's messages still appear to wait. If their partition has changed since, a later message of the
    // same FIFO group could be shipped ahead of them.
    const lanes = this.#targets.isShippingFromQueues
      ? all.filter(({ target }) => this.#addresses.target(target)?.partitions === undefined)
      : all;
    if (lanes.length + expected.length === 0 && ofTopics === undefined) return;
    const statusOf = this.#deps.bodyStatuses();
    const number = transfers.lastNumber(group) + 1;
    const waiting = {
      messages: (lane: Lane) => transfers.messages(lane, 0, this.arrivals.countIn(lane)),
    };
    const { messages: planned, discarded } = planShipment(waiting, lanes, {
      bytesMax: Math.min(SHIPMENT_BYTES_MAX, this.#deps.admittedBytesMax()),
      turn: number,
      statusOf,
      goesElsewhere: (message) => this.#addresses.offerOf(group, message) === "omitted",
    });
    const messages = this.#deps.followUps.limit(planned);
    // The waiting messages may have used up the limits of the delivery.
    const runs = messages.length === 0 ? expected : [];
    const fromQueues = runs.reduce((sum, { count }) => sum + count, messages.length);
    const options = { turn: number, statusOf, copiesMax: SHIPMENT_ITEMS_MAX - fromQueues };
    const settling = this.#targets.settlingCopies(group);
    const copies = ofTopics && this.#subscriptions.plan(group, ofTopics, options, settling);
    this.#recall("target-gone", discarded.filter(isKeyedChild));
    this.#recall("discarded", [...discarded, ...(copies?.discarded ?? [])]);
    const count = fromQueues + (copies?.count ?? 0);
    if (count === 0) return;
    const proposal = new Operation();
    this.#targets.beginShip(group, { proposal, hasQueueMessages: fromQueues > 0 });
    const writer = new ByteWriter();
    const items = [...messages, ...(copies?.items ?? [])];
    encodeShip(writer, { group, number, items, ranges: [...runs, ...(copies?.ranges ?? [])] });
    this.#addresses.begin(group, number);
    this.arrivals.begin(group, number);
    const ended = proposal.endsWith(() => {
      this.#targets.endShip(group);
      // The runs may have found no message, and other lanes may have waited for this `ship`.
      if (runs.length > 0) this.#nextPollMs = 0;
      if (copies !== undefined) this.#subscriptions.onShipEnded(group);
    });
    this.#propose(writer.take(), count, ended);
  }

  /** Reads the bodies of the shipment in flight to a group, and sends it. */
  #deliver(group: GroupId): void {
    const { node, followUps, isStopped } = this.#deps;
    const { transfers } = this.#deps.machine();
    const number = transfers.lastNumber(group);
    const messages = transfers.shipment(group, this.#deps.clusterNow());
    const agesAtMs = this.#agesAtMs(messages);
    const bodies = new ShipmentBodies();
    const shipment = collectBodies(
      this.#addresses.addressed(group, number, messages),
      bodies,
      DELIVERY_BYTES_MAX,
    );
    const read = new Operation();
    this.#targets.enter(group, { kind: "reading", read });
    const positionOf = (message: OutboxMessage) => bodies.positionOf(message) ?? bodies.refs.length;
    const send = read.endsWith((records: readonly Uint8Array[]) => {
      // Encode at once, because the records share memory with the log.
      const command = encodeDelivery(
        { group: this.#deps.group, number, crc32: node.crc32 },
        shipment,
        (message) => records[positionOf(message)],
        followUps.prepareDelivery(),
      );
      this.#send(group, number, { kind: "command", command, agesAtMs });
    });
    const failed = read.endsWith((failure: StoreFailure) => this.#onReadFailed(group, failure));
    if (bodies.refs.length === 0) {
      send([]);
      return;
    }
    node.readResponseBodies(
      bodies.refs,
      (result) => {
        const delivery = { messages: shipment, positionOf, send, isStopped };
        if (result.ok) followUps.filter({ records: result.value, ...delivery });
        node.later(() => {
          if (result.ok) node.released(result.value);
          else failed(result.failure);
        });
      },
      {
        // A purge releases the bodies, so a read that had to wait must not begin after one.
        isObsolete: () => isStopped() || countOf(transfers.shipment(group)) < countOf(messages),
        dropped: read.endsWith(() => this.#targets.enter(group, { kind: "idle" })),
      },
    );
  }

  #send(group: GroupId, number: number, request: EngineRequest): void {
    if (!this.#unansweredSinceMs.has(group)) this.#unansweredSinceMs.set(group, this.#nowMs);
    const call = new Operation();
    this.#targets.enter(group, { kind: "delivering", call });
    this.#call(
      group,
      request,
      call.endsWith((reply) => this.#onReply(group, number, reply)),
    );
  }

  /** Updating the ages copies the command, so the router does it only if they can decide which message keeps a slot. */
  #agesAtMs(messages: Shipment): number | undefined {
    const hasSlot = messages.some(
      (each) => each?.envelope.job?.followUp?.options.slot !== undefined,
    );
    return hasSlot ? this.#nowMs : undefined;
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
    this.#targets.enter(group, { kind: "idle" });
    this.#groupPauses.record(group, this.#nowMs);
  }

  #settle(group: GroupId, number: number, reported: Uint8Array): void {
    const results = reported.slice();
    this.#unansweredSinceMs.delete(group);
    this.#subscriptions.deferUnsuitable(group, results);
    if (results.some(isRefusal)) this.#recordRefusals(group, number, results);
    this.#deps.followUps.recordResults(group, results);
    const copies = this.#subscriptions.recordResults(group, results);
    this.arrivals.record(group, results);
    // Callers wait for copies and follow-up messages, so the next `ship` follows the settlement without a commit.
    const items = this.#deps.machine().transfers.items(group);
    const hasFollowUps = items.some(({ purpose }) => purpose === "follow-up");
    const overlapsNext = copies.size > 0 || (hasFollowUps && !reported.some(isRefusal));
    if (overlapsNext) this.#nextPollMs = 0;
    const settlement = { proposal: new Operation(), copies: overlapsNext ? copies : undefined };
    this.#targets.enter(group, { kind: "settling", settlement });
    const writer = new ByteWriter();
    encodeSettleShipment(writer, { group, number, results });
    const ended = settlement.proposal.endsWith(() => this.#targets.endSettlement(group));
    this.#propose(writer.take(), results.length, ended);
  }

  /** Pauses the targets that have refused messages, and changes each `noQueue` that is not final to `omitted`. */
  #recordRefusals(group: GroupId, number: number, results: Uint8Array): void {
    const offers = this.#addresses.offersOf(group, number);
    for (const [position, message] of this.#deps.machine().transfers.shipment(group).entries()) {
      if (message === undefined || !isRefusal(results[position])) continue;
      let isSealKnown: (() => boolean) | undefined;
      if (results[position] === DELIVERY.noQueue) {
        if (message.envelope.copy === undefined && this.#addresses.isUndeliverable(message))
          continue;
        results[position] = DELIVERY.omitted;
        if (this.#addresses.passesOn(message, offers?.[position])) continue;
        isSealKnown = this.#addresses.watchSeal(message, offers?.[position]);
      }
      this.#queuePauses.record(message.target, this.#nowMs, isSealKnown);
    }
  }

  /** Proposes a command. If it takes effect, the next step follows at once, and otherwise at the next poll. */
  #propose(command: Uint8Array, operations: number, ended: () => void): void {
    this.#deps.propose(command, operations, {
      settled: (outcome) => {
        if (outcome.kind === "done" && outcome.changed) this.#nextPollMs = 0;
        ended();
      },
      lost: () => {
        this.#pausedUntilMs = this.#nowMs + REFUSED_PAUSE_MS;
        ended();
      },
    });
  }

  #call(group: GroupId, request: EngineRequest, done: (reply: EngineReply) => void): void {
    // Reads are not timed, because they may be made while the courier is idle and its clock is out of date.
    if (request.kind === "command") this.#silent.onCall(group, this.#nowMs);
    this.#deps.defer(() =>
      this.#deps.call(group, request, (reply) => {
        this.#silent.onReply(group, reply);
        done(reply);
      }),
    );
  }
}

/**
 * A keyed follow-up message is also recalled as discarded after it has been sent, so that reason cannot fail its place.
 * A child whose body is lost must therefore be recalled as undeliverable.
 */
function isKeyedChild({ envelope: { job } }: OutboxMessage): boolean {
  return job?.place !== undefined && isKeyedFollowUp(job.followUp);
}

function countOf(shipment: Shipment): number {
  return shipment.filter(Boolean).length;
}

/** Whether a result makes the courier pause its target. A queue at its maximum length has its own pauses. */
function isRefusal(result: number | undefined): boolean {
  return result === DELIVERY.omitted || result === DELIVERY.noQueue || result === DELIVERY.full;
}
