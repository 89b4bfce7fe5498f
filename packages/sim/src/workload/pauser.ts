/**
 * A simulated client that pauses a queue and later resumes it. It is the only one that does so, and it waits for the
 * outcome of each call, so that no queue is left paused when the workload drains.
 */
import { GROUP } from "../cluster/cluster.ts";
import { pauseRequest } from "./admin-requests.ts";
import type { KnownQueue } from "./commands.ts";
import type { Client, WorkloadContext } from "./context.ts";

/** Pauses one queue at a time until the workload stops sending. */
export class Pauser {
  readonly #context: WorkloadContext;
  readonly #client: Client;
  readonly #pauseMsMax: number;

  constructor(context: WorkloadContext, client: Client, pauseMsMax: number) {
    this.#context = context;
    this.#client = client;
    this.#pauseMsMax = pauseMsMax;
  }

  run(): void {
    const context = this.#context;
    const { random } = this.#client;
    context.keepActing(this.#client, (done) => {
      // The pause of a queue in group 0 is a setting that the server interprets, and the simulator has no server.
      const all = [...context.queues, ...context.temporary];
      const queues = all.filter(({ group }) => group !== GROUP);
      if (queues.length === 0) {
        done();
        return;
      }
      const queue = random.pick(queues);
      this.#set(queue, true, () =>
        context.later(random.between(0, this.#pauseMsMax), () => this.#set(queue, false, done)),
      );
    });
  }

  #set(queue: KnownQueue, isPaused: boolean, done: () => void): void {
    const request = pauseRequest(queue, isPaused, this.#client.ids.next());
    const spec = { client: this.#client.number, ...request };
    const { driver } = this.#context;
    const attempt = (repeats: number | undefined): void => {
      driver.submit(repeats === undefined ? spec : { repeats, ...spec }, ({ call, response }) => {
        if (response.kind === "unknown") attempt(repeats ?? call);
        else done();
      });
    };
    attempt(undefined);
  }
}
