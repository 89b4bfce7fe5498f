/**
 * Deletes a queue in steps: it marks the name, deletes the messages and then frees the name. If the caller stops
 * halfway, the leader completes the deletion.
 */

import { KQueueyError, managedQueueNameOf } from "@kqueuey/contract";
import { SETTING_PREFIX } from "@kqueuey/queue";
import { METADATA_GROUP } from "@kqueuey/replica";
import type { CallContext } from "../broker.ts";
import {
  AppliedToDeletedQueueError,
  ifAppliedToDeletedQueue,
  ignoreNotFound,
} from "../calls/engine-call.ts";
import type { QueueCalls } from "../calls/queue-calls.ts";
import type { QueueLocation } from "../calls/queue-directory.ts";
import { proposeStep } from "./catalogue-steps.ts";
import type { QueuePauses } from "./queue-pauses.ts";

/** Deletes queues together with their managed dead-letter queues and their pauses. */
export class QueueDeleter {
  readonly #calls: QueueCalls;
  readonly #pauses: QueuePauses | undefined;

  /** `pauses` is undefined for the hidden queues that store settings. */
  constructor(calls: QueueCalls, pauses: QueuePauses | undefined) {
    this.#calls = calls;
    this.#pauses = pauses;
  }

  async delete(context: CallContext, name: string): Promise<void> {
    await this.#delete(context, name);
    if (!name.startsWith(SETTING_PREFIX)) await this.#awaitManagedDeletion(context, name);
  }

  /** Completes the deletion of a managed queue, which the state machine has started together with its owner's. */
  async #awaitManagedDeletion({ principal, signal }: CallContext, owner: string): Promise<void> {
    const entry = await this.#calls.directory.entryAtLeader(managedQueueNameOf(owner), signal);
    if (entry?.state !== "deleting") return;
    await proposeStep(this.#calls, { principal, signal }, entry, "mark").catch(ignoreNotFound);
    await this.#finishDeletion({ principal, signal }, entry.name, entry);
  }

  async #delete(context: CallContext, name: string): Promise<void> {
    // If the name now refers to a different queue, only the first step is retried on that queue. The later steps must
    // act on the queue that the first step marked.
    const marked = this.#calls.onQueue(context, name, async (found) => {
      await proposeStep(this.#calls, context, { name, queueId: found.queueId }, "mark");
      return found;
    });
    const location = await marked.catch((error: unknown) => {
      if (error instanceof AppliedToDeletedQueueError) return undefined;
      const isGone = KQueueyError.is(error) && error.code === "QUEUE_NOT_FOUND";
      if (isGone && this.#calls.ids.tookEffect(context, "mark", name)) return undefined;
      throw error;
    });
    // An earlier attempt of this call deleted the queue. If it stopped halfway, the leader completes the deletion.
    if (location === undefined) return this.#awaitDeletion(context, name);
    await this.#finishDeletion(context, name, location);
  }

  async #finishDeletion(
    context: CallContext,
    name: string,
    location: QueueLocation,
  ): Promise<void> {
    const { group, queueId } = location;
    // The confirmation of a data group has already freed the name.
    if (group === METADATA_GROUP) {
      await proposeStep(this.#calls, context, { name, queueId }, "delete");
      await proposeStep(this.#calls, context, { name, queueId }, "forget");
    }
    await this.#pauses?.forget(queueId);
  }

  /** Repeats the first step of a deletion that a data group has not confirmed yet, because its reply waits for that. */
  async #awaitDeletion(context: CallContext, name: string): Promise<void> {
    const entry = this.#calls.engine.replica(METADATA_GROUP)?.machine.findQueue(name);
    if (entry?.state !== "deleting" || entry.group === METADATA_GROUP) return;
    await proposeStep(this.#calls, context, entry, "mark").catch(
      ifAppliedToDeletedQueue(undefined),
    );
  }
}
