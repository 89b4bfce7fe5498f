/**
 * Decides which outbox messages go into a shipment, and encodes its delivery. Both steps hold back a message whose body
 * is lost, together with the later messages of its FIFO message group, which must not overtake it.
 */

import { ByteWriter, type Crc32, type GroupId } from "@kqueuey/base";
import type { Lane, OutboxMessage, TransferView } from "@kqueuey/queue";
import { encodeDeliver, isKeyedFollowUp, SHIPMENT_MESSAGES_MAX } from "@kqueuey/queue";
import { LOST_BODY } from "@kqueuey/storage";
import type { BodyStatus } from "../repair/lost-bodies.ts";
import type { PrepareMessage } from "./topic-follow-ups.ts";

/** The maximum size of a shipment's body records. A single larger message is shipped alone. */
export const SHIPMENT_BYTES_MAX: number = 1024 * 1024;
/** The maximum number of held-back messages that one plan skips in a lane. */
export const HELD_BACK_MAX = 5_000;
/** The maximum number of messages for other groups, or for the other route, that one plan skips in a lane. */
const PASSED_OVER_MAX = 1_000;

/** The maximum number of keyed follow-up messages that a lane sends at a time. */
const KEYED_SENDS_MAX = 100;

type StatusOf = (message: OutboxMessage) => BodyStatus;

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
    readonly bytesMax: number;
    readonly statusOf: StatusOf;
    /** Returns true if a message must go to a partition in another group. All messages of a FIFO group agree. */
    goesElsewhere(message: OutboxMessage): boolean;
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
    for (const message of selectForRoute("shipment", transfers.messages(lane), options.statusOf)) {
      if (options.goesElsewhere(message)) {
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
      if (bytes > options.bytesMax && messages.length > 0) return plan;
      if (messages.push(message) === SHIPMENT_MESSAGES_MAX) return plan;
    }
  }
  return plan;
}

/**
 * Yields the messages of a lane that may leave by a route now. Keyed follow-up messages leave as sends, and all others
 * in shipments. The lane's oldest message decides which route has its turn, so neither can starve the other. A
 * follow-up message passes those that stay behind, unless it shares a key, a slot or a message group with one of them.
 */
function* selectForRoute(
  route: "send" | "shipment",
  lane: Iterable<OutboxMessage>,
  statusOf: StatusOf,
): Iterable<OutboxMessage> {
  const blocked = new Set<string>();
  let passedOver = 0;
  let hasTurn = false;
  for (const message of lane) {
    // A message without a body takes neither route, and the caller decides what it holds back.
    if (statusOf(message) !== "intact") {
      yield message;
      continue;
    }
    const followUp = message.envelope.job?.followUp;
    const isOnRoute = isKeyedFollowUp(followUp) === (route === "send");
    if (isOnRoute && passedOver === 0) {
      hasTurn = true;
      yield message;
      continue;
    }
    // Dead letters and moved messages keep their positions in the lane.
    if (!hasTurn || followUp === undefined || passedOver === PASSED_OVER_MAX) return;
    const { deduplicationKey, slot, groupKey } = followUp.options;
    const names = [deduplicationKey?.join(), slot, groupKey?.join()].filter(
      (name) => name !== undefined,
    );
    if (isOnRoute && !names.some((name) => blocked.has(name))) yield message;
    else {
      passedOver += 1;
      for (const name of names) blocked.add(name);
    }
  }
}

/**
 * Takes the next keyed follow-up messages of a lane (see keyed-sender.ts). They are sent concurrently, so the list
 * ends before a repeated key or slot, for which the order decides the result. With `isByGroup`, the target's
 * partitions are divided by message group, and the same applies to a repeated group.
 */
export function planKeyedSends(
  lane: Iterable<OutboxMessage>,
  statusOf: StatusOf,
  isByGroup: boolean,
): readonly OutboxMessage[] {
  const messages: OutboxMessage[] = [];
  const names = new Set<string>();
  let [bytes, visited] = [0, 0];
  for (const message of selectForRoute("send", lane, statusOf)) {
    visited += 1;
    if (
      visited > HELD_BACK_MAX ||
      messages.length === KEYED_SENDS_MAX ||
      bytes >= SHIPMENT_BYTES_MAX
    )
      break;
    const followUp = message.envelope.job?.followUp;
    if (followUp === undefined || statusOf(message) !== "intact") continue;
    const key = followUp.options.deduplicationKey?.join() ?? "";
    const { slot = key, groupKey } = followUp.options;
    const group = (isByGroup ? groupKey?.join() : undefined) ?? key;
    if ([key, slot, group].some((name) => names.has(name))) break;
    names.add(key).add(slot).add(group);
    bytes += message.bytes;
    messages.push(message);
  }
  return messages;
}

/** Encodes the `deliver` for a shipment. An undefined message is omitted. */
export function encodeDelivery(
  { crc32, ...from }: { readonly group: GroupId; readonly number: number; readonly crc32: Crc32 },
  shipment: readonly (OutboxMessage | undefined)[],
  recordOf: (message: OutboxMessage) => Uint8Array | undefined,
  prepare: PrepareMessage = ({ envelope }, record) => ({ envelope, record }),
): Uint8Array {
  const heldBack = new HeldBack();
  const messages = shipment.map((message) => {
    if (message === undefined) return undefined;
    const record = recordOf(message) ?? LOST_BODY;
    if (heldBack.holds(message, record === LOST_BODY)) return undefined;
    return prepare(message, record);
  });
  const writer = new ByteWriter();
  encodeDeliver(writer, { messages, ...from }, crc32);
  return writer.take();
}

/** Tracks the message groups that a lost body blocks. */
export class HeldBack {
  count = 0;
  readonly #blocked = new Set<string>();

  /** Whether the message must stay behind. The caller passes the messages in outbox order. */
  holds({ orderKey }: OutboxMessage, isLost: boolean): boolean {
    if (isLost && orderKey !== undefined) this.#blocked.add(orderKey);
    const isHeld =
      isLost || (this.count > 0 && orderKey !== undefined && this.#blocked.has(orderKey));
    if (isHeld) this.count += 1;
    return isHeld;
  }
}
