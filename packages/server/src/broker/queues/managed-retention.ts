/**
 * The broker's part in the retention of managed dead-letter queues. The state machine of group 0 passes the period of
 * an owner on to its managed queue: see managed-retention.ts in the package `queue`.
 */
import { ByteWriter } from "@kqueuey/base";
import { managedQueueNameOf, ownerOfManagedQueue } from "@kqueuey/contract";
import {
  type CatalogueEntry,
  encodeConfirmQueue,
  encodeSetQueue,
  firstLevelWith,
  isDefaultRetention,
  type QueueAttributeChanges,
  RETENTION_OFF_MS,
} from "@kqueuey/queue";
import { METADATA_GROUP } from "@kqueuey/replica";
import type { CallContext } from "../broker.ts";
import { servedLevel } from "../calls/call-engine.ts";
import { ignoreNotFound } from "../calls/engine-call.ts";
import type { QueueCalls } from "../calls/queue-calls.ts";
import type { QueueDescriber } from "./queue-describer.ts";

/** Performs the steps before and after a change of a queue's retention period. */
export class ManagedRetention {
  readonly #calls: QueueCalls;
  readonly #describer: QueueDescriber;

  constructor(calls: QueueCalls, describer: QueueDescriber) {
    this.#calls = calls;
    this.#describer = describer;
  }

  /** Omits a managed queue's current period from `changes`, so that the queue continues to follow its owner. */
  async withoutWriteBack(
    context: CallContext,
    name: string,
    changes: QueueAttributeChanges,
  ): Promise<QueueAttributeChanges> {
    const { retentionMs, ...others } = changes;
    if (retentionMs === undefined || ownerOfManagedQueue(name) === undefined) return changes;
    return retentionMs === (await this.#retentionMsOf(context, name)) ? others : changes;
  }

  /**
   * Below feature level 11, turns off the default retention of the managed queue of an owner whose own retention is
   * about to be turned off. The owner is changed last, so that a retry completes an interrupted change.
   */
  async keepDeadLetters({ principal, signal }: CallContext, owner: string): Promise<void> {
    const context = { principal, signal };
    const managed = await this.#managedQueueOf(context, owner);
    if (managed === undefined) return;
    const { name, queueId } = managed;
    const ownerMs = await this.#retentionMsOf(context, owner);
    const managedMs = await this.#retentionMsOf(context, name).catch(ignoreNotFound);
    if (managedMs === undefined || managedMs === RETENTION_OFF_MS) return;
    if (this.#isInherited || !isDefaultRetention(managedMs, ownerMs)) return;
    const writer = new ByteWriter();
    const requestId = this.#calls.ids.make(context, "set", name);
    const attributes = { retentionMs: RETENTION_OFF_MS };
    encodeSetQueue(writer, { requestId, queueId, attributes, extra: new Map(), tags: new Map() });
    await this.#calls
      .command(context, { group: METADATA_GROUP, queue: name }, writer.take())
      .catch(ignoreNotFound);
  }

  /**
   * Waits until every partition of the managed queue of `owner` has the period that it has just inherited. The command
   * changes nothing, but group 0 replies to it only after the data groups have confirmed all earlier changes.
   */
  async awaitInheritance({ principal, signal }: CallContext, owner: string): Promise<void> {
    const context = { principal, signal };
    const managed = await this.#managedQueueOf(context, owner);
    if (managed === undefined) return;
    const { name, queueId } = managed;
    const writer = new ByteWriter();
    const requestId = this.#calls.ids.make(context, "confirm", name);
    encodeConfirmQueue(writer, { requestId, queueId });
    const request = { group: METADATA_GROUP, queue: name, command: writer.take() };
    // Either rejection means that the managed queue has been deleted in the meantime.
    await this.#calls.commandUnless("wrong-state", context, request).catch(ignoreNotFound);
  }

  get #isInherited(): boolean {
    return servedLevel(this.#calls.engine) >= firstLevelWith("inheritsRetention");
  }

  async #managedQueueOf(
    { signal }: CallContext,
    owner: string,
  ): Promise<CatalogueEntry | undefined> {
    if (ownerOfManagedQueue(owner) !== undefined) return undefined;
    const entry = await this.#calls.directory.entryAtLeader(managedQueueNameOf(owner), signal);
    return entry?.state === "active" ? entry : undefined;
  }

  async #retentionMsOf(context: CallContext, name: string): Promise<number> {
    return (await this.#describer.definition(context, name)).attributes.retentionMs;
  }
}
