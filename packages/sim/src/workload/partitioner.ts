/** A simulated client that keeps changing the number of partitions of the queues, including those of group 0. */
import { partitionRequest } from "./admin-requests.ts";
import type { Client, WorkloadContext } from "./context.ts";
import type { PartitionsPlan } from "./plan.ts";

/** How often the client checks whether the cluster can have partitions yet, in ms. */
const POLL_INTERVAL_MS = 50;

/** Repartitions one queue at a time until the workload stops sending. */
export class Partitioner {
  readonly #context: WorkloadContext;
  readonly #client: Client;
  readonly #plan: PartitionsPlan;
  #changes = 0;

  constructor(context: WorkloadContext, client: Client, plan: PartitionsPlan) {
    this.#context = context;
    this.#client = client;
    this.#plan = plan;
  }

  run(): void {
    this.#context.later(this.#client.random.between(0, this.#plan.changePauseMs), () =>
      this.#act(),
    );
  }

  #act(): void {
    const context = this.#context;
    const { random, ids } = this.#client;
    if (!context.isSending) return;
    const candidates = context.drawPartitionCandidates();
    if (candidates.length === 0 || !context.allowsPartitions) {
      context.later(POLL_INTERVAL_MS, () => this.#act());
      return;
    }
    const queues = [...context.queues, ...context.temporary];
    const queue = random.pick(queues.filter(({ jobs }) => jobs?.isPartitionable !== false));
    const count = random.between(1, this.#plan.countMax);
    this.#changes += 1;
    // Every third change prepares a group limit, as the broker does before it sets the first one.
    const isByGroup =
      queue.jobs !== undefined && queue.fifo === undefined && this.#changes % 3 === 0;
    const change = { count, isByGroup, candidates, narrowsDeduplication: !random.chance(1, 10) };
    context.busy += 1;
    context.submit(this.#client, partitionRequest(queue, change, ids.next()), () => {
      context.busy -= 1;
      this.run();
    });
  }
}
