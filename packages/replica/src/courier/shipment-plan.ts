/**
 * Decides which outbox messages go into a shipment, and encodes its delivery. Both steps hold back a message whose body
 * is lost, together with the later messages of its FIFO message group, which must not overtake it.
 */
import { ByteWriter, type GroupId } from "@kqueuey/base";
import type { Lane, OutboxMessage, TransferView } from "@kqueuey/queue";
import { encodeDeliver, SHIPMENT_MESSAGES_MAX } from "@kqueuey/queue";
import { LOST_BODY } from "@kqueuey/storage";
import type { BodyStatus } from "../repair/lost-bodies.ts";

/** The maximum size of a shipment's body records. A single larger message is shipped alone. */
export const SHIPMENT_BYTES_MAX: number = 1024 * 1024;
/** The maximum number of held-back messages that one plan skips in a lane. */
const HELD_BACK_MAX = 5_000;
/** The maximum number of messages for other groups that one plan skips in a lane. */
const PASSED_OVER_MAX = 1_000;

/** The messages to ship, and the discarded messages that were found on the way. */
export interface ShipmentPlan {
  readonly messages: readonly OutboxMessage[];
  readonly discarded: readonly OutboxMessage[];
}

/**
 * Takes the oldest messages of lanes that lead to one Raft group. The lanes get equal shares, and `turn` rotates the
 * lane that goes first, so that a long lane cannot starve the others.
 */
export function planShipment(
  transfers: Pick<TransferView, "messages">,
  lanes: readonly Lane[],
  options: {
    readonly turn: number;
    statusOf(message: OutboxMessage): BodyStatus;
    /** Returns true if a message must go to a partition in another group. All messages of a FIFO group agree. */
    goesElsewhere?(message: OutboxMessage): boolean;
  },
): ShipmentPlan {
  const messages: OutboxMessage[] = [];
  const discarded: OutboxMessage[] = [];
  const plan = { messages, discarded };
  const share = Math.ceil(SHIPMENT_MESSAGES_MAX / lanes.length);
  const first = options.turn % lanes.length;
  let bytes = 0;
  for (const lane of [...lanes.slice(first), ...lanes.slice(0, first)]) {
    const heldBack = new HeldBack();
    const end = messages.length + share;
    let passedOver = 0;
    for (const message of transfers.messages(lane)) {
      if (options.goesElsewhere?.(message) === true) {
        passedOver += 1;
        if (passedOver === PASSED_OVER_MAX) break;
        continue;
      }
      // A shipped message is on its way to the group that held the target before, and nothing may overtake it.
      if (message.isShipped || messages.length === end || heldBack.count === HELD_BACK_MAX) break;
      const status = options.statusOf(message);
      if (status === "discarded") discarded.push(message);
      if (heldBack.holds(message, status !== "intact")) continue;
      bytes += message.bytes;
      if (bytes > SHIPMENT_BYTES_MAX && messages.length > 0) return plan;
      if (messages.push(message) === SHIPMENT_MESSAGES_MAX) return plan;
    }
  }
  return plan;
}

/** Encodes the `deliver` for a shipment. `records` has one element for each message that is not undefined. */
export function encodeDelivery(
  from: { readonly group: GroupId; readonly number: number },
  shipment: readonly (OutboxMessage | undefined)[],
  records: readonly Uint8Array[],
): Uint8Array {
  const heldBack = new HeldBack();
  let next = 0;
  const messages = shipment.map((message) => {
    if (message === undefined) return undefined;
    const record = records[next++] ?? LOST_BODY;
    if (heldBack.holds(message, record === LOST_BODY)) return undefined;
    return { envelope: message.envelope, record };
  });
  const writer = new ByteWriter();
  encodeDeliver(writer, { messages, ...from });
  return writer.take();
}

/** Tracks the message groups that a lost body blocks. */
class HeldBack {
  count = 0;
  readonly #blocked = new Set<string>();

  /** Whether the message must stay behind. The caller passes the messages in outbox order. */
  holds({ orderKey }: OutboxMessage, isLost: boolean): boolean {
    if (isLost && orderKey !== undefined) this.#blocked.add(orderKey);
    const isHeld = isLost || (orderKey !== undefined && this.#blocked.has(orderKey));
    if (isHeld) this.count += 1;
    return isHeld;
  }
}
