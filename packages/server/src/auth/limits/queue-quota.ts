/** Enforces the limit on the number of queues per access key. */
import { KQueueyError } from "@kqueuey/contract";
import type { Broker, CallContext } from "../../broker/broker.ts";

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
}

/** The number of names fetched per step while counting. */
const SCAN_PAGE_SIZE = 1_000;

/** Throws LIMIT_REACHED if the quota is used up and `queue` does not exist yet. */
export async function checkQueueQuota(
  broker: Pick<Broker, "listQueues">,
  context: CallContext,
  { quota, queue }: { readonly quota: QueueQuota; readonly queue: string },
): Promise<void> {
  const { id, max, manages } = quota;
  let count = 0;
  let after = "";
  for (;;) {
    const names = await broker.listQueues(context, { prefix: "", after, limit: SCAN_PAGE_SIZE });
    // Creating an existing queue must succeed and return its URL, as SQS clients expect.
    if (names.includes(queue)) return;
    for (const name of names) if (manages(name)) count += 1;
    const last = names.at(-1);
    if (last === undefined || names.length < SCAN_PAGE_SIZE) break;
    after = last;
  }
  if (count < max) return;
  const text = `the access key ${id} has a limit of ${max} queues and already manages ${count}: delete one, or use a key with a higher limit`;
  throw new KQueueyError("LIMIT_REACHED", text, { details: { queues: count, queuesMax: max } });
}

/** A call that has waited longer than this fails as retryable, because the cluster may be unavailable. */
const WAIT_MS_MAX = 5_000;

/**
 * Runs each access key's CreateQueue calls one at a time. Concurrent calls would all count the same existing queues and
 * could together exceed the quota.
 */
export class CreateQueueSerializer {
  readonly #last = new Map<string, Promise<void>>();

  run<T>(id: string, create: () => Promise<T>): Promise<T> {
    const sinceMs = performance.now();
    const result = (this.#last.get(id) ?? Promise.resolve()).then(() => {
      if (performance.now() - sinceMs <= WAIT_MS_MAX) return create();
      const reason = `timed out behind other CreateQueue calls of access key ${id}`;
      throw new KQueueyError("UNAVAILABLE", `${reason}: retry later`);
    });
    const settled = result.then(
      () => undefined,
      () => undefined,
    );
    this.#last.set(id, settled);
    void settled.then(() => {
      if (this.#last.get(id) === settled) this.#last.delete(id);
    });
    return result;
  }
}
