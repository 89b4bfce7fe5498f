/** Creates and deletes the temporary queues of a run, some of them with a managed dead-letter queue. */

import type { QueueAttributeChanges } from "@kqueuey/queue";
import { DEFAULT_ATTRIBUTES, isManagedQueue } from "@kqueuey/queue";
import { setRequest } from "./admin-requests.ts";
import type { CataloguedName, KnownQueue } from "./commands.ts";
import { type Client, labelOf, type WorkloadContext } from "./context.ts";
import { type CreatedQueue, createQueue, deleteQueue, kindOf } from "./create-queue.ts";
import { drawFair } from "./fair-plan.ts";
import { drawFifo } from "./fifo-plan.ts";
import {
  completeManagedDeletion,
  createManagedQueue,
  createWithManagedQueue,
  drawIsManaged,
  managedNameOf,
} from "./managed-queues.ts";

const TEMPORARY_QUEUES_MAX = 3;

/** Acts on behalf of one administrator. Any administrator may delete the queues of another. */
export class TemporaryQueues {
  readonly #context: WorkloadContext;
  readonly #client: Client;
  #created = 0;

  constructor(context: WorkloadContext, client: Client) {
    this.#context = context;
    this.#client = client;
  }

  createOrDelete(done: () => void): void {
    const context = this.#context;
    const most = this.areShortLived ? 1 : TEMPORARY_QUEUES_MAX;
    if (context.temporary.length >= most) this.#remove(done);
    else this.#create(done);
  }

  /** In a run whose temporary queues have several types, they are deleted sooner and their names are reused. */
  get areShortLived(): boolean {
    return (this.#context.plan.rare?.otherKinds ?? 0) > 0;
  }

  #create(done: () => void): void {
    const context = this.#context;
    const client = this.#client;
    const catalogued = this.#takeName();
    const label = labelOf(catalogued);
    const kind = this.#drawKind();
    const isManaged = drawIsManaged(context, client);
    const dead = isManaged ? undefined : this.#deadLetterQueueFor(kind);
    const attributes = {
      ...DEFAULT_ATTRIBUTES,
      ...kindOf(kind),
      deadLetter: dead && policyFor(dead),
    };
    const countMax = context.plan.partitions?.countMax;
    const placement = context.drawPlacement(
      countMax && client.random.between(1, countMax),
      kind.fifo,
    );
    const queue = { name: catalogued.name, label, attributes, ...placement };
    const add = (created: CreatedQueue & Pick<KnownQueue, "catalogued">): KnownQueue => {
      const known = { name: label, ...created, ...kind, ...context.routing };
      context.temporary.push(known);
      return known;
    };
    if (!isManaged) {
      createQueue(context, client, { deadLetterQueue: dead?.name, ...queue }, (created) => {
        if (created !== undefined) add({ catalogued, ...created });
        done();
      });
    } else if (catalogued.generation > 1 || client.random.chance(1, 2)) {
      createWithManagedQueue(context, client, { maximumReceives: 1, ...kind, ...queue }, (both) => {
        if (both !== undefined) this.#addManaged(add({ catalogued, ...both.owner }), both.managed);
        done();
      });
    } else {
      // This name is never reused, because a late command could give its next queue an unknown managed queue.
      createQueue(
        context,
        client,
        { deadLetterQueue: managedNameOf(label), ...queue },
        (created) => {
          if (created === undefined) done();
          else this.#turnOnAttempts(add(created), done);
        },
      );
    }
  }

  /** Gives an existing queue a managed queue, possibly in another group, while others may delete the owner. */
  #turnOnAttempts(owner: KnownQueue, done: () => void): void {
    const context = this.#context;
    const client = this.#client;
    const setPolicy = (managed: KnownQueue | undefined): void => {
      if (managed === undefined || !context.temporary.includes(owner)) {
        done();
        return;
      }
      this.#addManaged(owner, managed);
      context.submit(
        client,
        setRequest(owner, { deadLetter: policyFor(managed) }, client.ids.next()),
        done,
      );
    };
    context.later(client.random.between(0, context.plan.otherPauseMs), () =>
      createManagedQueue(context, client, owner, setPolicy),
    );
  }

  #addManaged(owner: KnownQueue, managed: KnownQueue): void {
    this.#context.temporary.push(managed);
    this.#context.managedQueues.set(owner, managed);
  }

  /**
   * With data groups, a temporary standard queue uses a dead-letter queue of the plan, so that it can be deleted while
   * its dead letters are in transit. The broker does not let queues share a managed one.
   */
  #deadLetterQueueFor({ fifo }: Pick<KnownQueue, "fifo">): KnownQueue | undefined {
    const { plan, queues, cluster } = this.#context;
    if (fifo !== undefined || cluster.activeGroups.length === 1) return undefined;
    const source = plan.queues.find((each) => each.maximumReceives > 0 && each.fifo === undefined);
    const dead = queues[source?.deadLetterQueue ?? -1];
    return dead === undefined || isManagedQueue(dead.name) ? undefined : dead;
  }

  /** Returns a new name, or the name of a queue that has certainly been deleted. */
  #takeName(): CataloguedName {
    const { freed } = this.#context;
    const mayTake = this.areShortLived && freed.length > 0 && this.#client.random.chance(2, 3);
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
    const managed = context.managedQueues.get(queue);
    if (managed !== undefined) context.temporary.splice(context.temporary.indexOf(managed), 1);
    deleteQueue(context, this.#client, queue, (isCertain) => {
      if (isCertain && queue.catalogued !== undefined) context.freed.push(queue.catalogued);
      // Some callers stop here as if they had crashed, so that the leader has to delete the managed queue.
      if (managed === undefined || this.#client.random.chance(1, 3)) done();
      else completeManagedDeletion(context, this.#client, managed, done);
    });
  }
}

function policyFor({ id: queueId, group }: KnownQueue): QueueAttributeChanges["deadLetter"] {
  return { queueId, group, maximumReceives: 1 };
}
