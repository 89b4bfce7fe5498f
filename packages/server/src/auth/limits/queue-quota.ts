/** Enforces the limit on the number of queues per access key. */
import { KQueueyError } from "@kqueuey/contract";
import type { Broker, CallContext } from "../../broker/broker.ts";
import { scanQueueNames } from "../queue-scan.ts";

/** The queue quota of one access key. */
export interface QueueQuota {
  /** The access key id. */
  readonly id: string;
  readonly max: number;
  /**
   * Whether the key may manage the queue. Every such queue counts against the quota, regardless of which key created
   * it.
   */
  manages(queue: string): boolean;
  /** Runs `create` while no other node creates a queue for this key. */
  exclusively<T>(create: () => Promise<T>): Promise<T>;
}

/** Throws LIMIT_REACHED if the quota is used up and `queue` does not exist yet. */
export async function checkQueueQuota(
  broker: Pick<Broker, "listQueues">,
  context: CallContext,
  { quota, queue }: { readonly quota: QueueQuota; readonly queue: string },
): Promise<void> {
  const { id, max, manages } = quota;
  let count = 0;
  for await (const names of scanQueueNames(broker, context)) {
    // Creating an existing queue must succeed and return its URL, as SQS clients expect.
    if (names.includes(queue)) return;
    for (const name of names) if (manages(name)) count += 1;
  }
  if (count < max) return;
  const text = `the access key ${id} has a limit of ${max} queues and already manages ${count}: delete one, or use a key with a higher limit`;
  throw new KQueueyError("LIMIT_REACHED", text, { details: { queues: count, queuesMax: max } });
}
