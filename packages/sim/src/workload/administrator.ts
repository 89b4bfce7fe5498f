/** A simulated client that changes attributes, purges queues, and creates and deletes temporary queues. */
import type { QueueAttributeChanges } from "@kqueuey/queue";
import { describeRequest, purgeRequest, replaceTextRequest, setRequest } from "./admin-requests.ts";
import type { KnownQueue } from "./commands.ts";
import type { Client, WorkloadContext } from "./context.ts";
import { drawFairness } from "./fair-plan.ts";
import { TemporaryQueues } from "./temporary-queues.ts";

/**
 * Marker values are written to `maximumMessageBytes`, where they have no effect on the workload. Each value is written
 * once, so a read identifies the write that it saw.
 */
const MARK_FROM = 1_000;
const MARKS_PER_CLIENT = 10_000;
const TIMEOUTS_MS = [100, 300, 1_000, 5_000];
const PURGE_INTERVALS_MS = [100, 1_000, 5_000];
/** Delays for a FIFO queue, where a change also applies to messages that are already delayed. */
const DELAYS_MS = [0, 30, 300, 1_500];

/** Performs random administrative calls until the workload stops sending. */
export class Administrator {
  readonly #context: WorkloadContext;
  readonly #client: Client;
  readonly #temporary: TemporaryQueues;
  #marks = 0;

  constructor(context: WorkloadContext, client: Client) {
    this.#context = context;
    this.#client = client;
    this.#temporary = new TemporaryQueues(context, client);
  }

  run(): void {
    this.#context.keepActing(this.#client, (done) => this.#act(done));
  }

  #act(done: () => void): void {
    const context = this.#context;
    const { random } = this.#client;
    const queue = random.pick([...context.queues, ...context.temporary]);
    const { rare } = context.plan;
    const isConditional = rare !== undefined && random.chance(rare.conditions, 10_000);
    if (random.chance(context.plan.purge, 10_000)) {
      const intervalMs = isConditional ? random.pick(PURGE_INTERVALS_MS) : undefined;
      context.submit(this.#client, purgeRequest(queue, this.#client.ids.next(), intervalMs), done);
    } else if (isConditional) {
      this.#replaceOwner(queue, done);
    } else if (random.chance(1, this.#temporary.areShortLived ? 3 : 10)) {
      this.#temporary.createOrDelete(done);
    } else {
      const set = setRequest(queue, this.#changes(queue), this.#client.ids.next());
      context.submit(this.#client, set, () =>
        context.submit(this.#client, describeRequest(queue), () => done()),
      );
    }
  }

  /** Sets the queue's "owner" attribute by compare-and-set. Sometimes it deliberately expects no owner. */
  #replaceOwner(queue: KnownQueue, done: () => void): void {
    const { owners } = this.#context;
    this.#marks += 1;
    const from = this.#client.random.chance(1, 5) ? undefined : owners.get(queue.name);
    const to = `${this.#client.number}-${this.#marks}`;
    const request = replaceTextRequest(queue, { name: "owner", from, to }, this.#client.ids.next());
    this.#context.submit(this.#client, request, ({ response }) => {
      if (response.kind === "done") owners.set(queue.name, to);
      done();
    });
  }

  #changes(queue: KnownQueue): QueueAttributeChanges {
    const { random } = this.#client;
    const { plan, queues } = this.#context;
    this.#marks += 1;
    const mark = MARK_FROM + this.#client.number * MARKS_PER_CLIENT + this.#marks;
    const changes = { maximumMessageBytes: mark };
    if (queue.fair !== undefined && random.chance(1, 3)) {
      return { ...changes, fairness: drawFairness(random) };
    }
    if (!random.chance(1, 4)) return changes;
    const planned = plan.queues[queues.indexOf(queue)];
    const policy = planned === undefined ? undefined : queues[planned.deadLetterQueue];
    if (planned !== undefined && planned.maximumReceives > 0 && policy !== undefined) {
      const maximumReceives = random.between(1, 4);
      const deadLetter = { queueId: policy.id, group: policy.group, maximumReceives };
      return { ...changes, deadLetter };
    }
    if (queue.fifo !== undefined && random.chance(1, 2)) {
      return { ...changes, delayMs: random.pick(DELAYS_MS) };
    }
    return { ...changes, visibilityTimeoutMs: random.pick(TIMEOUTS_MS) };
  }
}
