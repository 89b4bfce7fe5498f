/** How many queues an access key may make. */
import { KQueueyError } from "@kqueuey/contract";
import type { Broker, CallContext } from "../broker/broker.ts";

export interface Room {
  /** Of the access key. */
  readonly id: string;
  readonly most: number;
  /** Whether the queue is one that the key may manage, whoever made it. */
  manages(queue: string): boolean;
}

/** Names looked at in one go. */
const LOOK_AT = 1_000;

/** Throws LIMIT_REACHED when there are as many as there may be, and `queue` is none of them. */
export async function checkRoom(
  broker: Pick<Broker, "listQueues">,
  context: CallContext,
  { room, queue }: { readonly room: Room; readonly queue: string },
): Promise<void> {
  const { id, most, manages } = room;
  let count = 0;
  let after = "";
  for (;;) {
    const names = await broker.listQueues(context, { prefix: "", after, limit: LOOK_AT });
    // Making a queue that is there gives its URL, as SDKs' users expect.
    if (names.includes(queue)) return;
    for (const name of names) if (manages(name)) count += 1;
    const last = names.at(-1);
    if (last === undefined || names.length < LOOK_AT) break;
    after = last;
  }
  if (count < most) return;
  const text = `the access key ${id} may have ${most} queues, and there are ${count} that it may manage: delete one, or use a key with a higher limit`;
  throw new KQueueyError("LIMIT_REACHED", text, { details: { queues: count, queuesMax: most } });
}

/** Whoever waited longer for his turn is told to try again: the cluster may not answer at all. */
const WAIT_MS_MAX = 5_000;

/** Has each access key make one queue after the other: of several at once none would count the others. */
export class QueueTurns {
  readonly #last = new Map<string, Promise<void>>();

  take<T>(id: string, make: () => Promise<T>): Promise<T> {
    const sinceMs = performance.now();
    const made = (this.#last.get(id) ?? Promise.resolve()).then(() => {
      if (performance.now() - sinceMs <= WAIT_MS_MAX) return make();
      const why = `the access key ${id} makes other queues, which takes long`;
      throw new KQueueyError("UNAVAILABLE", `${why}: try again`);
    });
    const over = made.then(
      () => undefined,
      () => undefined,
    );
    this.#last.set(id, over);
    void over.then(() => {
      if (this.#last.get(id) === over) this.#last.delete(id);
    });
    return made;
  }
}
