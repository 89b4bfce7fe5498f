/**
 * Decides which queue or partition each message of a shipment is offered to, and where a refused message goes next. All
 * deliveries of a shipment that this leader began name the same partitions.
 */

import type { GroupId } from "@kqueuey/base";
import type { Lane, OutboxMessage, TransferTarget } from "@kqueuey/queue";
import { firstLevelWith, undeliverableReason } from "@kqueuey/queue";
import { type Destinations, mayStore, type Offer } from "./destinations.ts";
import type { LaneTargetsDeps } from "./lane-targets.ts";
import type { Shipment } from "./shipment-bodies.ts";
import type { SubscriptionLanes } from "./subscription-lanes.ts";

/** The collaborators of {@link ShipmentAddresses}. */
interface ShipmentAddressesDeps {
  readonly node: Pick<LaneTargetsDeps, "metadata">;
  readonly destinations: Destinations;
  readonly subscriptions: Pick<SubscriptionLanes, "offerOf" | "partitionsOf" | "recordRefusal">;
}

const REASONS_LEVEL = firstLevelWith("explainsUndeliverableCopies");
const SOURCES_LEVEL = firstLevelWith("keepsCopies");

/** The addresses of the shipments of one period of leadership. */
export class ShipmentAddresses {
  readonly #deps: ShipmentAddressesDeps;
  /** For each shipment in flight that this leader began, its number and the partitions that all its copies name. */
  readonly #offers = new Map<GroupId, { readonly number: number; partitions?: readonly Offer[] }>();

  constructor(deps: ShipmentAddressesDeps) {
    this.#deps = deps;
  }

  /** Records that this leader has begun a shipment. */
  begin(group: GroupId, number: number): void {
    this.#offers.set(group, { number });
  }

  /** Returns what the deliveries of a shipment have offered, or undefined if another leader began it. */
  offersOf(group: GroupId, number: number): readonly Offer[] | undefined {
    const own = this.#offers.get(group);
    // The results of an inherited shipment may belong to a delivery that named other partitions.
    return own?.number === number ? own.partitions : undefined;
  }

  /** Returns a queue according to this node's replica of group 0. */
  target(queue: number): TransferTarget | undefined {
    return this.#deps.node.metadata()?.transfers.target(queue);
  }

  /** Returns the groups to which the lane of a partitioned queue may ship. */
  groupsFor({ target }: Pick<Lane, "target">): readonly GroupId[] {
    return this.#deps.destinations.groupsFor(this.target(target)?.partitions ?? []);
  }

  /** Returns the queue or partition in a group that a message is offered to. */
  offerOf(group: GroupId, message: OutboxMessage | undefined): Offer {
    if (message === undefined) return "omitted";
    if (message.envelope.copy !== undefined)
      return this.#deps.subscriptions.offerOf(group, message);
    const partitions = this.target(message.target)?.partitions;
    if (partitions === undefined) return "queue";
    // A copy of the catalogue that is older than the message cannot tell whether it was sent to a newer generation.
    const catalogue = this.#deps.node.metadata()?.transfers;
    if (catalogue?.locate(message.envelope.originQueue) === "unknown") return "omitted";
    return this.#deps.destinations.partitionIn(group, partitions, message) ?? "omitted";
  }

  /** Returns the shipment in flight with its partitions filled in, and without the messages that must go elsewhere. */
  addressed(group: GroupId, number: number, shipment: Shipment): Shipment {
    const own = this.#offers.get(group);
    const isOwn = own?.number === number;
    const offers =
      (isOwn ? own.partitions : undefined) ?? shipment.map((each) => this.offerOf(group, each));
    if (isOwn) own.partitions = offers;
    return shipment.map((message, position) => {
      const offer = offers[position] ?? "omitted";
      if (message === undefined || offer === "omitted") return undefined;
      if (offer === "queue") return message;
      const target = queueOf(offer);
      const origin = this.#originOf(group, message, target);
      return { ...message, envelope: { ...message.envelope, target, ...origin } };
    });
  }

  /**
   * The dead letter of a subscription gets its reason here, because only group 0 has the subscribed queue's name. In a
   * managed queue it also gets that queue as its source. Elsewhere a redrive could then bypass the queue's policy.
   */
  #originOf(
    group: GroupId,
    message: OutboxMessage,
    offeredTo: number,
  ): Pick<OutboxMessage["envelope"], "failure" | "copy"> | undefined {
    const { copy } = message.envelope;
    if (copy?.cause === undefined) return undefined;
    const metadata = this.#deps.node.metadata();
    if (metadata === undefined || metadata.level < REASONS_LEVEL) return undefined;
    const lane = metadata.subscriptions.lane(message.target);
    if (lane === undefined) return undefined;
    const { queue } = lane.subscription;
    // A repeated delivery may still be addressed to a dead-letter queue that the subscription no longer names.
    const current = lane.isManaged ? this.offerOf(group, message) : "omitted";
    const isManaged = typeof current !== "string" && queueOf(current) === offeredTo;
    const hasSource = isManaged && metadata.level >= SOURCES_LEVEL;
    const source = hasSource ? metadata.findQueue(queue)?.queueId : undefined;
    return { failure: undeliverableReason(copy.cause, queue), copy: { ...copy, source } };
  }

  /** Records that a partition has turned a message away. Returns true if it can go on to a newer one at once. */
  passesOn(message: OutboxMessage, offer: Offer | undefined): boolean {
    if (typeof offer !== "object") return false;
    if (message.envelope.copy !== undefined)
      return this.#deps.subscriptions.recordRefusal(message, offer);
    const partitions = this.target(message.target)?.partitions ?? [];
    return this.#deps.destinations.recordRefusal(partitions, message, offer);
  }

  /**
   * A partition refuses messages before the catalogue shows its seal. Returns a function that tells whether the
   * catalogue has caught up with such a refusal, or undefined if the refusal had another cause.
   */
  watchSeal(
    { target, envelope }: OutboxMessage,
    offer: Offer | undefined,
  ): (() => boolean) | undefined {
    if (typeof offer !== "object" || !mayStore(offer)) return undefined;
    const isCopy = envelope.copy !== undefined;
    return () => {
      const partitions = isCopy
        ? this.#deps.subscriptions.partitionsOf(target)
        : this.target(target)?.partitions;
      return !partitions?.some((each) => each.queueId === offer.queueId && mayStore(each));
    };
  }

  /**
   * A sealed or deleted partition also answers that there is no such queue. The answer is therefore final only if the
   * catalogue confirms it.
   */
  isUndeliverable({ target, envelope }: OutboxMessage): boolean {
    if (this.#deps.node.metadata()?.transfers.locate(target) === "gone") return true;
    return this.target(target)?.isFifo === !envelope.isFifo;
  }
}

function queueOf(offer: Exclude<Offer, string>): number {
  return typeof offer === "number" ? offer : offer.queueId;
}
