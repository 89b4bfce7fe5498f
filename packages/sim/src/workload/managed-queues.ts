/** Creates and deletes managed dead-letter queues, such as `orders.dead`, with the commands that the broker sends. */
import { DEFAULT_ATTRIBUTES, MANAGED_QUEUE_ID, managedQueueAttributes } from "@kqueuey/queue";
import { GROUP } from "../cluster/cluster.ts";
import { findRequest, type NewQueue } from "./admin-requests.ts";
import type { KnownQueue } from "./commands.ts";
import { type Client, happens, labelOf, type WorkloadContext } from "./context.ts";
import {
  type CreatedQueue,
  completeCreation,
  createQueue,
  deleteQueue,
  reserveName,
} from "./create-queue.ts";
import type { FifoPlan } from "./plan.ts";

/** The queue to which a managed queue belongs. */
interface Owner {
  readonly name: string;
  readonly fifo?: FifoPlan | undefined;
}

/** Decides whether a new dead-letter queue is a managed one. */
export function drawIsManaged(context: WorkloadContext, client: Client): boolean {
  return !context.writesOldData && happens(client, context.plan.managedQueues);
}

/** Returns the name of the managed queue of `owner`. */
export function managedNameOf(owner: string): string {
  return owner.endsWith(".fifo") ? owner.replace(/fifo$/, "dead.fifo") : `${owner}.dead`;
}

/** Reserves both names with one command, and then creates the managed queue before its owner. */
export function createWithManagedQueue(
  context: WorkloadContext,
  client: Client,
  queue: NewQueue & Owner & { readonly maximumReceives: number },
  done: (created?: { readonly owner: CreatedQueue; readonly managed: KnownQueue }) => void,
): void {
  const { attributes, maximumReceives } = queue;
  const withTarget = ({ id: queueId, group }: CreatedQueue): NewQueue => ({
    ...queue,
    attributes: { ...attributes, deadLetter: { queueId, group, maximumReceives } },
  });
  reserveName(context, client, withTarget({ id: MANAGED_QUEUE_ID, group: GROUP }), (reserved) => {
    if (reserved === undefined) {
      done();
      return;
    }
    createManagedQueue(context, client, queue, (managed) => {
      if (managed === undefined) {
        done();
        return;
      }
      const resolved = { ...withTarget(managed), ...reserved, deadLetterQueue: managed.name };
      completeCreation(context, client, resolved, (owner) => done(owner && { owner, managed }));
    });
  });
}

/** Creates the managed queue of a queue whose name is in use. `done` gets undefined if that may have failed. */
export function createManagedQueue(
  context: WorkloadContext,
  client: Client,
  { name: owner, fifo }: Owner,
  done: (managed: KnownQueue | undefined) => void,
): void {
  const name = managedNameOf(owner);
  const catalogued = { name, generation: (context.managedGenerations.get(name) ?? 0) + 1 };
  context.managedGenerations.set(name, catalogued.generation);
  const label = labelOf(catalogued);
  const attributes = { ...DEFAULT_ATTRIBUTES, ...managedQueueAttributes(fifo !== undefined, 0) };
  const kind = fifo && { fifo: { ...fifo, deduplicationScope: "messageGroup" as const } };
  const queue = { name, label, attributes, candidates: context.drawCandidates() };
  createQueue(context, client, queue, (created) =>
    done(created && { name: label, catalogued, ...created, ...kind, ...context.routing }),
  );
}

/** Completes the deletion of a managed queue, provided that the deletion of its owner has started it. */
export function completeManagedDeletion(
  context: WorkloadContext,
  client: Client,
  managed: KnownQueue,
  done: () => void,
): void {
  context.submit(client, findRequest(managed.catalogued?.name ?? managed.name), ({ reply }) => {
    const entry = reply?.kind === "found" ? reply.entry : undefined;
    if (entry?.state === "deleting") deleteQueue(context, client, managed, done);
    else done();
  });
}
