/** A simulated client that reads queue counters, attributes and names. */
import { describeRequest, findRequest, listRequest } from "./admin-requests.ts";
import type { Client, WorkloadContext } from "./context.ts";

/** Performs random reads until the workload stops sending. */
export class Reader {
  readonly #context: WorkloadContext;
  readonly #client: Client;

  constructor(context: WorkloadContext, client: Client) {
    this.#context = context;
    this.#client = client;
  }

  run(): void {
    const context = this.#context;
    if (!context.isSending) return;
    const { random } = this.#client;
    context.submit(this.#client, this.#pick(), () => {
      context.later(random.between(0, context.plan.otherPauseMs), () => this.run());
    });
  }

  #pick(): ReturnType<typeof describeRequest> {
    const { random } = this.#client;
    const queue = random.pick([...this.#context.queues, ...this.#context.temporary]);
    if (random.chance(1, 6)) return findRequest(queue.catalogued?.name ?? queue.name);
    if (random.chance(1, 10)) return listRequest("");
    return describeRequest(queue);
  }
}
