/** A simulated client that changes attributes, purges queues, and creates and deletes temporary queues. */
import type { QueueAttributeChanges } from "@kqueuey/queue";
import { DEFAULT_ATTRIBUTES } from "@kqueuey/queue";
import {
  deleteSteps,
  describeRequest,
  purgeRequest,
  replaceTextRequest,
  setRequest,
} from "./admin-requests.ts";
import type { CataloguedName, KnownQueue } from "./commands.ts";
import { type Client, labelOf, type WorkloadContext } from "./context.ts";
import { createQueue, kindOf } from "./create-queue.ts";
import { drawFair, drawFairness } from "./fair-plan.ts";
import { drawFifo } from "./fifo-plan.ts";

const TEMPORARY_QUEUES_MAX = 3;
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
  #marks = 0;
  #created = 0;

  constructor(context: WorkloadContext, client: Client) {
    this.#context = context;
    this.#client = client;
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
    } else if (random.chance(1, this.#createsOtherKinds ? 3 : 10)) {
      this.#createOrDelete(done);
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

  #createOrDelete(done: () => void): void {
    const context = this.#context;
    const most = this.#createsOtherKinds ? 1 : TEMPORARY_QUEUES_MAX;
    if (context.temporary.length >= most) this.#remove(done);
    else this.#create(done);
  }

  get #createsOtherKinds(): boolean {
    return (this.#context.plan.rare?.otherKinds ?? 0) > 0;
  }

  #create(done: () => void): void {
    const context = this.#context;
    const catalogued = this.#takeName();
    const { name } = catalogued;
    const label = labelOf(catalogued);
    const kind = this.#drawKind();
    const dead = this.#deadLetterQueueFor(kind);
    const deadLetter = dead && { queueId: dead.id, group: dead.group, maximumReceives: 1 };
    const attributes = { ...DEFAULT_ATTRIBUTES, ...kindOf(kind), deadLetter };
    const countMax = context.plan.partitions?.countMax;
    const placement = context.drawPlacement(
      countMax && this.#client.random.between(1, countMax),
      kind.fifo,
    );
    const queue = { name, label, attributes, deadLetterQueue: dead?.name, ...placement };
    createQueue(context, this.#client, queue, (created) => {
      if (created !== undefined)
        context.temporary.push({
          name: label,
          ...created,
          catalogued,
          ...kind,
          ...context.routing,
        });
      done();
    });
  }

  /**
   * With data groups, a temporary standard queue uses a dead-letter queue of the plan, so that it can be deleted while
   * its dead letters are in transit.
   */
  #deadLetterQueueFor({ fifo }: Pick<KnownQueue, "fifo">): KnownQueue | undefined {
    const { plan, queues, cluster } = this.#context;
    if (fifo !== undefined || cluster.activeGroups.length === 1) return undefined;
    const source = plan.queues.find((each) => each.maximumReceives > 0 && each.fifo === undefined);
    return queues[source?.deadLetterQueue ?? -1];
  }

  /** Returns a new name, or the name of a queue that has certainly been deleted. */
  #takeName(): CataloguedName {
    const { freed } = this.#context;
    const mayTake = this.#createsOtherKinds && freed.length > 0 && this.#client.random.chance(2, 3);
    const taken = mayTake ? freed.shift() : undefined;
    if (taken !== undefined) return { ...taken, generation: taken.generation + 1 };
    this.#created += 1;
    return { name: `passing-${this.#client.number}-${this.#created}`, generation: 1 };
  }

  /** Draws the queue type, which is usually a standard queue without message groups. */
  #drawKind(): Pick<KnownQueue, "fifo" | "fair"> {
    const { random } = this.#client;
    const { rare } = this.#context.plan;
    if (rare === undefined || !random.chance(rare.otherKinds, 10_000)) return {};
    return random.chance(1, 2) ? { fifo: drawFifo(random) } : { fair: drawFair(random) };
  }

  #remove(done: () => void): void {
    const context = this.#context;
    const queue = context.temporary.shift();
    if (queue === undefined) {
      done();
      return;
    }
    const steps = deleteSteps(queue, () => this.#client.ids.next());
    let isCertain = true;
    const next = (): void => {
      const step = steps.shift();
      if (step !== undefined) {
        context.submit(this.#client, step, ({ response }) => {
          isCertain &&= response.kind === "done";
          next();
        });
        return;
      }
      if (isCertain && queue.catalogued !== undefined) context.freed.push(queue.catalogued);
      done();
    };
    next();
  }
}
