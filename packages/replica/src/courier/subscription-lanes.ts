/**
 * The courier's rules for the lanes of subscriptions: which of them may be shipped to which group, what the results of
 * a shipment mean for them, and when their copies are undeliverable. See docs/internals/topics.md.
 */
import { ByteWriter, type GroupId } from "@kqueuey/base";
import type { Lane, OutboxItem, OutboxMessage, Partition, QueueMachine } from "@kqueuey/queue";
import { DELIVERY, encodeRecall, SHIPMENT_ITEMS_MAX } from "@kqueuey/queue";
import { METADATA_GROUP } from "../layout/layout.ts";
import {
  type CandidateLane,
  type CopyPlan,
  type CopyPlanOptions,
  type Partitioning,
  planCopies,
} from "./copy-plan.ts";
import type { CourierSteps } from "./courier-steps.ts";
import type { Destinations, Offer } from "./destinations.ts";
import { ExpectedMessages } from "./expected-messages.ts";
import { FullLanes } from "./full-lanes.ts";
import {
  type AcceptingQueue,
  LaneTargets,
  type LaneTargetsDeps,
  type Undeliverable,
} from "./lane-targets.ts";
import { MetadataRead } from "./metadata-read.ts";

/** The collaborators of {@link SubscriptionLanes}. */
interface SubscriptionLanesDeps extends CourierSteps {
  readonly node: LaneTargetsDeps;
  readonly destinations: Destinations;
  machine(): Pick<QueueMachine, "transfers" | "topics" | "appliedIndex">;
  nowMs(): number;
  /** Whether a lane pauses after a refusal. */
  isPaused(laneId: number): boolean;
}

/** Lanes with the queues to which they lead. */
export type RoutedLanes = ReadonlyMap<Lane, AcceptingQueue>;

/** What the results of a shipment do to each of its lanes of copies. */
export type LaneResults = ReadonlyMap<Lane, LaneResult>;

interface LaneResult {
  /** The sequence numbers of the copies that leave the lane. */
  readonly departing: number[];
  isFull: boolean;
}

/** The plan of a shipment that this leader has begun. */
interface PlannedShipment {
  /** The queues at the time of the plan, by the id of their lane. */
  readonly targets: ReadonlyMap<number, AcceptingQueue>;
  readonly number: number;
}

/** What is known about the routes of a lane's copies, under one list of partitions and one set of refusals. */
interface LaneRoutes {
  readonly partitions: readonly Partition[];
  readonly changes: number;
  readonly byGroup: Map<GroupId, Partitioning>;
}

const EXCESS: Undeliverable = { kind: "undeliverable", reason: "full", deadLetters: true };

/** The lanes of the topics in one Raft group, during one period of leadership. */
export class SubscriptionLanes {
  readonly expected: ExpectedMessages = new ExpectedMessages();
  readonly #deps: SubscriptionLanesDeps;
  readonly #targets: LaneTargets;
  readonly #read: MetadataRead;
  readonly #fullLanes = new FullLanes();
  readonly #planned = new Map<GroupId, PlannedShipment>();
  readonly #routes = new WeakMap<Lane, LaneRoutes>();
  #recallsPending = 0;
  #shipsEnded = 0;
  #hasLanes = false;

  constructor(deps: SubscriptionLanesDeps) {
    this.#deps = deps;
    this.#targets = new LaneTargets(deps.node);
    this.#read = new MetadataRead({
      appliedIndex: () => deps.machine().appliedIndex,
      metadataIndex: () => deps.node.metadata()?.appliedIndex ?? 0,
      askLeader: (done) =>
        deps.call(METADATA_GROUP, { kind: "inspect", query: { kind: "appliedIndex" } }, done),
    });
  }

  /** A number that changes whenever `route` may find new work although no lane has opened. */
  get changes(): number {
    const metadataIndex = this.#hasLanes ? (this.#deps.node.metadata()?.appliedIndex ?? 0) : 0;
    return this.expected.changes + this.#shipsEnded + metadataIndex + this.#read.coveredIndex();
  }

  /** Returns the group of a lane's queue, if it has one. */
  groupOf(laneId: number): GroupId | undefined {
    const target = this.#targets.of(laneId);
    return target.kind === "queue" ? target.group : undefined;
  }

  /**
   * Whether a lane waits behind the full lane of an earlier subscription, or has been without a queue that accepts its
   * copies at some time after this entry was applied.
   */
  isBlocked(lane: Lane, entry: number): boolean {
    const target = this.#targets.of(lane.target);
    if (target.kind !== "queue") return target.kind === "blocked" && this.#isCovered(entry);
    const { topics } = this.#deps.machine();
    return target.predecessors.some((id) => topics.isLaneFull(lane.source, id));
  }

  /** Recalls undeliverable and excess copies, and returns the lanes to each group that can take a shipment. */
  route(
    waiting: readonly Lane[],
    canShip: (group: GroupId) => boolean,
  ): ReadonlyMap<GroupId, RoutedLanes> {
    const { destinations } = this.#deps;
    const routed = new Map<GroupId, Map<Lane, AcceptingQueue>>();
    const undeliverable = new Map<Lane, Undeliverable>();
    const add = (group: GroupId, lane: Lane, target: AcceptingQueue): void => {
      if (!canShip(group) || this.#mustWait(lane, target)) return;
      routed.set(group, (routed.get(group) ?? new Map<Lane, AcceptingQueue>()).set(lane, target));
    };
    this.#hasLanes = waiting.length > 0;
    for (const lane of waiting.concat(this.#openingLanes())) {
      const target = this.#targets.of(lane.target);
      if (target.kind === "undeliverable") undeliverable.set(lane, target);
      if (target.kind !== "queue") continue;
      if (target.divertsExcess && this.#excessOf(lane) > 0) undeliverable.set(lane, EXCESS);
      if (target.partitions === undefined) add(target.group, lane, target);
      else for (const group of destinations.groupsFor(target.partitions)) add(group, lane, target);
    }
    if (undeliverable.size > 0 && this.#recallsPending === 0) this.#recall(undeliverable);
    return routed;
  }

  /** Chooses the copies of a shipment. `settling` has the results of the previous one while they are being logged. */
  plan(
    group: GroupId,
    lanes: RoutedLanes,
    options: CopyPlanOptions,
    settling: LaneResults | undefined,
  ): CopyPlan {
    const candidates: CandidateLane[] = [];
    const targets = new Map<number, AcceptingQueue>();
    for (const [lane, target] of lanes) {
      if (this.#isRerouted(lane, target)) continue;
      targets.set(lane.target, target);
      candidates.push(this.#candidate(group, lane, target, settling?.get(lane)));
    }
    const { transfers } = this.#deps.machine();
    const plan = planCopies(transfers, candidates, options, this.expected.bytes);
    if (plan.count > 0) this.#planned.set(group, { targets, number: options.turn });
    return plan;
  }

  /** Records that a proposed `ship` has been applied or lost. */
  onShipEnded(group: GroupId): void {
    const { transfers } = this.#deps.machine();
    const hasBegun = this.#planned.get(group)?.number === transfers.lastNumber(group);
    if (!hasBegun) this.#planned.delete(group);
    this.#shipsEnded += 1;
  }

  /** Returns the queue or partition in `group` to which a shipped copy goes. */
  offerOf(group: GroupId, copy: OutboxMessage): Offer {
    const target = this.#targets.of(copy.target);
    if (target.kind !== "queue") return "omitted";
    if (target.partitions === undefined) return target.group === group ? target.queueId : "omitted";
    const message = withTypeOf(target, copy);
    return this.#deps.destinations.partitionIn(group, target.partitions, message) ?? "omitted";
  }

  /** Records that a partition did not take a copy. Returns false unless it can go on to a newer one at once. */
  recordRefusal(copy: OutboxMessage, partition: Partition): boolean {
    const target = this.#targets.of(copy.target);
    if (target.kind !== "queue") return false;
    const { partitions = [] } = target;
    return this.#deps.destinations.recordRefusal(partitions, withTypeOf(target, copy), partition);
  }

  /** Returns the partitions of the queue to which a lane leads. */
  partitionsOf(laneId: number): readonly Partition[] | undefined {
    const target = this.#targets.of(laneId);
    return target.kind === "queue" ? target.partitions : undefined;
  }

  /** Changes each `unsuitable` that is not final to `omitted`, in the results of the shipment in flight to a group. */
  deferUnsuitable(group: GroupId, results: Uint8Array): void {
    if (!results.includes(DELIVERY.unsuitable)) return;
    for (const [position, { target }] of this.#deps.machine().transfers.items(group).entries()) {
      if (results[position] === DELIVERY.unsuitable && this.#targets.acceptsAnySize(target))
        results[position] = DELIVERY.omitted;
    }
  }

  /** Acts on the results of the shipment in flight to a group. The map is empty if the shipment has no copies. */
  recordResults(group: GroupId, results: Uint8Array): LaneResults {
    const { transfers, topics } = this.#deps.machine();
    const lanes = resultsByLane(transfers, group, results);
    this.#planned.delete(group);
    for (const [lane, { departing, isFull }] of lanes) {
      if (isFull) this.#fullLanes.pause(lane, departing.length, this.#deps.nowMs());
      else if (topics.isLaneFull(lane.source, lane.target)) this.#fullLanes.resume(lane);
    }
    this.#fullLanes.prune(this.#deps.nowMs());
    return lanes;
  }

  /** Lists the empty lanes to which proposed publishes add copies. */
  #openingLanes(): readonly Lane[] {
    const { transfers } = this.#deps.machine();
    const lanes: Lane[] = [];
    for (const [source, counts] of this.expected.sources) {
      for (const target of counts.keys())
        if (transfers.lane(source, target) === undefined) lanes.push({ source, target });
    }
    return lanes;
  }

  #mustWait(lane: Lane, { predecessors }: AcceptingQueue): boolean {
    const { transfers, topics } = this.#deps.machine();
    if (this.#deps.isPaused(lane.target)) return true;
    if (predecessors.some((id) => transfers.lane(lane.source, id) !== undefined)) return true;
    if (!topics.isLaneFull(lane.source, lane.target)) return false;
    return this.#fullLanes.isPaused(lane, this.#deps.nowMs());
  }

  /**
   * The copies of a proposed shipment still appear to wait. If their queue or partition has changed since, a later copy
   * of the same FIFO group could be shipped ahead of them.
   */
  #isRerouted(lane: Lane, { isFifo, queueId, partitions }: AcceptingQueue): boolean {
    if (!isFifo) return false;
    for (const [group, { targets, number }] of this.#planned) {
      const before = targets.get(lane.target);
      if (before === undefined || number <= this.#deps.machine().transfers.lastNumber(group))
        continue;
      if (before.queueId !== queueId || before.partitions !== partitions) return true;
    }
    return false;
  }

  #candidate(
    group: GroupId,
    lane: Lane,
    target: AcceptingQueue,
    settling: LaneResult | undefined,
  ): CandidateLane {
    const isFull =
      settling?.isFull ?? this.#deps.machine().topics.isLaneFull(lane.source, lane.target);
    const mayExpect = !isFull && target.predecessors.length === 0;
    return {
      lane,
      departing: settling?.departing ?? [],
      expected: mayExpect ? this.expected.countIn(lane) : 0,
      copiesMax: isFull ? this.#fullLanes.copiesToOffer(lane) : SHIPMENT_ITEMS_MAX,
      // A stale replica of group 0 could name a former dead-letter queue.
      isReady: target.isDeadLetter ? (entry) => this.#isCovered(entry) : undefined,
      partitioning: target.partitions && this.#partitioning(group, lane, target.partitions),
    };
  }

  #partitioning(group: GroupId, lane: Lane, partitions: readonly Partition[]): Partitioning {
    const { changes } = this.#deps.destinations;
    let routes = this.#routes.get(lane);
    if (routes?.partitions !== partitions || routes.changes !== changes) {
      routes = { partitions, changes, byGroup: new Map() };
      this.#routes.set(lane, routes);
    }
    const partitioning = routes.byGroup.get(group) ?? {
      goesElsewhere: (copy) => this.offerOf(group, copy) === "omitted",
      searchedThrough: 0,
    };
    routes.byGroup.set(group, partitioning);
    return partitioning;
  }

  #isCovered(entry: number): boolean {
    return this.#read.covers(entry, this.#deps.nowMs());
  }

  #excessOf({ source, target }: Lane): number {
    return this.#deps.machine().topics.excessOf(source, target);
  }

  /**
   * Proposes one `recall` for each cause. An undeliverable lane with a shipped copy waits for that copy's result. A
   * full lane may always have one, so its excess is taken from behind it.
   */
  #recall(lanes: ReadonlyMap<Lane, Undeliverable>): void {
    const recalls = new Map<string, Undeliverable & { readonly items: OutboxItem[] }>();
    const share = Math.ceil(SHIPMENT_ITEMS_MAX / lanes.size);
    for (const [lane, cause] of lanes) {
      const key = `${cause.reason} ${cause.deadLetters}`;
      const recall = recalls.get(key) ?? { items: [], ...cause };
      const count = cause === EXCESS ? Math.min(share, this.#excessOf(lane)) : share;
      const end = Math.min(recall.items.length + count, SHIPMENT_ITEMS_MAX);
      const copy = this.#deps.machine().transfers.cursor(lane);
      while (recall.items.length < end && copy.next()) {
        if (copy.isShipped && cause === EXCESS) continue;
        if (copy.isShipped || !this.#isCovered(copy.entry)) break;
        recall.items.push({ queue: lane.source, sequence: copy.sequence, target: lane.target });
      }
      if (recall.items.length > 0) recalls.set(key, recall);
    }
    for (const recall of recalls.values()) {
      const writer = new ByteWriter();
      encodeRecall(writer, recall);
      this.#recallsPending += 1;
      this.#deps.proposeStep(writer.take(), recall.items.length, () => {
        this.#recallsPending -= 1;
      });
    }
  }
}

/** A standard queue may subscribe to a FIFO topic, and its partitions are then chosen as for any standard message. */
function withTypeOf({ isFifo }: AcceptingQueue, copy: OutboxMessage): OutboxMessage {
  if (copy.envelope.isFifo === isFifo) return copy;
  return { ...copy, envelope: { ...copy.envelope, isFifo } };
}

function resultsByLane(
  transfers: QueueMachine["transfers"],
  group: GroupId,
  results: Uint8Array,
): LaneResults {
  const lanes = new Map<Lane, LaneResult>();
  let position = 0;
  for (const { queue, sequence, target, purpose } of transfers.items(group)) {
    const result = results[position++];
    const lane = purpose === "copy" ? transfers.lane(queue, target) : undefined;
    if (lane === undefined) continue;
    let found = lanes.get(lane);
    if (found === undefined) {
      found = { departing: [], isFull: false };
      lanes.set(lane, found);
    }
    if (result === DELIVERY.queueFull) found.isFull = true;
    else if (result === DELIVERY.stored || result === DELIVERY.unsuitable)
      found.departing.push(sequence);
  }
  return lanes;
}
