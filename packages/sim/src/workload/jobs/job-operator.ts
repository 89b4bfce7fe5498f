/**
 * A simulated client that cancels, reschedules and retries single messages, and changes the job attributes of queues.
 * It finds its messages by peeking at the leaders, so a message may have changed by the time the command arrives.
 */
import { type KnownQueue, partitionOf, type Request, setRequest } from "../commands.ts";
import type { Client, WorkloadContext } from "../context.ts";
import { drawSettings } from "./draw-jobs.ts";
import { DELAYS_MS, SLOTS } from "./job-maker.ts";
import { attributesOf, changeRequest } from "./job-requests.ts";

const PEEK = { order: "all", after: 0, limit: 20 } as const;

/** A message in a queue or a partition. */
interface Found {
  readonly partition: KnownQueue;
  readonly sequence: number;
  readonly isDeadLetter: boolean;
}

/** Acts on random messages and queues until the workload stops sending. */
export class JobOperator {
  readonly #context: WorkloadContext;
  readonly #client: Client;

  constructor(context: WorkloadContext, client: Client) {
    this.#context = context;
    this.#client = client;
  }

  run(): void {
    this.#context.keepActing(this.#client, (done) => {
      const request = this.#nextRequest();
      if (request === undefined) done();
      else this.#context.submit(this.#client, request, done);
    });
  }

  #nextRequest(): Request | undefined {
    const { random, ids } = this.#client;
    const { queues, plan } = this.#context;
    const queue = random.pick(queues);
    const isPartitionable = queue.jobs?.isPartitionable === true;
    if (random.chance(plan.jobs?.rates.settings ?? 0, 10_000)) {
      const settings = drawSettings(random, { isFifo: queue.fifo !== undefined, isPartitionable });
      return setRequest(queue, { jobs: attributesOf(settings) }, ids.next());
    }
    const delayMs = random.pick(DELAYS_MS);
    const action = random.pick(["cancel", "cancel", "reschedule", "reschedule", "retry"] as const);
    if (queue.fifo === undefined && !isPartitionable && random.chance(1, 6))
      return changeRequest(queue, { action, delayMs, message: random.pick(SLOTS) }, ids.next());
    const messages = this.#peek(queue);
    if (messages.length === 0) return undefined;
    const { partition, sequence: message, isDeadLetter } = random.pick(messages);
    const retries = isDeadLetter && random.chance(3, 4);
    const change = { action: retries ? "retry" : action, delayMs, message } as const;
    return changeRequest(partition, change, ids.next());
  }

  #peek(queue: KnownQueue): Found[] {
    const { cluster } = this.#context;
    return cluster.activeGroups.flatMap((group) => {
      const machine = cluster.leadingReplica(group)?.machine;
      if (machine === undefined) return [];
      const ids = machine
        .queueIds()
        .filter((id) => (machine.partitions.parentOf(id) ?? id) === queue.id);
      return ids.flatMap((queueId) =>
        (machine.peek(queueId, PEEK)?.messages ?? []).map(({ sequence, sourceQueue }) => ({
          partition: partitionOf(queue, { queueId, group }),
          sequence,
          isDeadLetter: sourceQueue !== undefined,
        })),
      );
    });
  }
}
