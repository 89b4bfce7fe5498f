/** Determines the addresses by which children name the parents of a flow that is being cancelled. */
import {
  type ParentAddress,
  type QueueMachine,
  type StoredMessage,
  sequenceOfId,
} from "@kqueuey/queue";
import { type Holder, holdersOf } from "../calls/holders.ts";
import type { QueueCall } from "../calls/message-finder.ts";
import type { QueueCalls } from "../calls/queue-calls.ts";
import { readSources } from "../dead-letters/store-counts.ts";
import type { Located } from "../message-changes/message-changes.ts";
import { addressOf, catalogueWithFlows, groupsOf } from "./place-holders.ts";

/** The message whose descendants are cancelled. */
export interface FlowRoot {
  /** It is empty if the message cannot have children. */
  readonly addresses: readonly ParentAddress[];
  /** Set if the message waits for its children. */
  readonly waitsIn?: { readonly group: Holder["group"]; readonly queue: string };
}

/** Returns the root for the message with this id. `found` is undefined if it has ended or has never existed. */
export async function findRoot(
  calls: QueueCalls,
  call: QueueCall,
  id: Uint8Array,
  found: Located | undefined,
): Promise<FlowRoot> {
  if (found === undefined) return { addresses: await formerAddresses(calls, call, id) };
  const { job, originQueue: queueId, originSequence: sequence } = found.message;
  if (job?.children === undefined) return { addresses: [] };
  const catalogue = await catalogueWithFlows(calls, call.context);
  const addresses = addressesOf(catalogue, found.where, { queueId, sequence });
  if (job.waitsForChildren !== true) return { addresses };
  return { addresses, waitsIn: { group: found.where.group, queue: call.queue } };
}

/**
 * Returns the address of a parent that is now stored in `where`. A dead letter can outlast the partition in which it
 * has waited, whose Raft group is then unknown. The result has an address for each group in that case, which is safe
 * because no other message has the same queue id and sequence number.
 */
export function addressesOf(
  catalogue: QueueMachine,
  where: Holder,
  origin: StoredMessage,
): readonly ParentAddress[] {
  const address = addressOf(catalogue, where, { origin });
  return address ? [address] : groupsOf(catalogue).map((group) => ({ group, ...origin }));
}

/** A released parent can end between two calls of one cancellation, so the address must follow from the id alone. */
async function formerAddresses(
  { engine, secret }: QueueCalls,
  { context, location }: QueueCall,
  id: Uint8Array,
): Promise<ParentAddress[]> {
  const holders = holdersOf(location);
  const found = await readSources(engine, holders, context.signal);
  return holders.flatMap(({ group, queueId }) => {
    const partition = found.get(queueId);
    if (typeof partition !== "object" || partition.nextSequence <= 1) return [];
    const range = { queue: queueId, end: partition.nextSequence };
    const sequence = sequenceOfId(secret.get().bytes, id, range);
    return sequence === undefined ? [] : [{ group, queueId, sequence }];
  });
}
