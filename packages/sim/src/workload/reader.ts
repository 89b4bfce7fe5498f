/** A simulated client that reads queue counters, attributes and names. */
import { describeRequest, findRequest, listRequest } from "./commands.ts";
import type { Client, Stage } from "./context.ts";

/** Performs random reads until the workload stops sending. */
export class Reader {
  readonly #stage: Stage;
  readonly #client: Client;

  constructor(stage: Stage, client: Client) {
    this.#stage = stage;
    this.#client = client;
  }

  run(): void {
    const stage = this.#stage;
    if (!stage.isSending) return;
    const { random } = this.#client;
    stage.ask(this.#client, this.#pick(), () => {
      stage.later(random.between(0, stage.plan.otherPauseMs), () => this.run());
    });
  }

  #pick(): ReturnType<typeof describeRequest> {
    const { random } = this.#client;
    const queue = random.pick([...this.#stage.queues, ...this.#stage.passing]);
    if (random.chance(1, 6)) return findRequest(queue.catalogued?.name ?? queue.name);
    if (random.chance(1, 10)) return listRequest("");
    return describeRequest(queue);
  }
}
