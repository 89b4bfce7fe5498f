/**
 * Routes the messages of a standard queue that must meet in one partition. A message has at most one *routing key* in
 * each generation: its message group if the generation is divided by group, and otherwise its slot. These routes find
 * messages that earlier processes stored, so they must never change.
 */
import { ByteReader } from "@kqueuey/base";
import type { MessageOptions } from "../messages/message-options.ts";
import type { Partition } from "../partitions/partition.ts";

/** The options of a message that can decide its partition. */
export type RoutingKeys = Pick<MessageOptions, "groupKey" | "slot">;

/** Returns the route of a message's routing key in the generation of a partition, or undefined if it has none. */
export function keyRouteIn(
  { isByGroup }: Pick<Partition, "isByGroup">,
  { groupKey, slot }: RoutingKeys,
): number | undefined {
  if (isByGroup === true && groupKey !== undefined) return routeOfKey(groupKey);
  return slot === undefined ? undefined : routeOfSlot(slot);
}

/** Returns the route of a 16-byte hash: a message group's key, or the request id of a deduplication key. */
export function routeOfKey(key: Uint8Array): number {
  return new ByteReader(key).u32();
}

/** Returns the route of a sequence number. Numbers at any constant distance spread over all partitions. */
export function routeOfSequence(sequence: number): number {
  const first = Math.imul(sequence, 0x9e37_79b1);
  const second = Math.imul(first ^ (first >>> 15), 0x9e37_79b1);
  return (second ^ (second >>> 16)) >>> 0;
}

/** Returns the route of a slot. It is the FNV-1a hash of the name, with the high bits folded into the weak low ones. */
export function routeOfSlot(slot: string): number {
  let hash = 0x811c_9dc5;
  for (let at = 0; at < slot.length; at++)
    hash = Math.imul(hash ^ slot.charCodeAt(at), 0x0100_0193);
  return (hash ^ (hash >>> 16)) >>> 0;
}
