/**
 * Creates, describes, updates, purges and deletes queues. Creation and deletion take several commands, because they
 * change both the catalogue (the map from names to queue ids) and the queue itself. Every command goes to group 0,
 * which replies once the queue's data group has the change.
 */

import { ByteWriter, type GroupId } from "@kqueuey/base";
import {
  defaultAttempts,
  isFifoQueueName,
  KQueueyError,
  managedQueueNameOf,
  ownerOfManagedQueue,
} from "@kqueuey/contract";
import type {
  QueueAttributes as EngineAttributes,
  QueueAttributeChanges as EngineChanges,
  QueueView,
  TextChanges,
} from "@kqueuey/queue";
import {
  DEFAULT_ATTRIBUTES,
  encodeCreateQueue,
  encodePurgeQueue,
  encodeReserveQueue,
  encodeSetQueue,
  MANAGED_QUEUE_ID,
  managedQueueAttributes,
  RETENTION_OFF_MS,
} from "@kqueuey/queue";
import { METADATA_GROUP } from "@kqueuey/replica";
import { resolveAttempts } from "../attributes/attempts.ts";
import { jobAttributesOfNew, jobChangesOf } from "../attributes/attribute-conflicts.ts";
import {
  checkRedriveAllowed,
  resolveSelfReference,
  SELF_QUEUE_ID,
  toEngineChanges,
  withTarget,
} from "../attributes/dead-letter-targets.ts";
import type {
  Broker,
  CallContext,
  DescribeOptions,
  QueueAttributeChanges,
  QueueDescription,
} from "../broker.ts";
import { ifAppliedToDeletedQueue, ignoreNotFound, queueNotFound } from "../calls/engine-call.ts";
import { partitionCountOf } from "../calls/holders.ts";
import type { CommandOutcome, QueueCalls } from "../calls/queue-calls.ts";
import type { QueueLocation } from "../calls/queue-directory.ts";
import { contentOfValues } from "../calls/request-ids.ts";
import { recordOfChoice } from "../dead-letters/chosen-attempts.ts";
import {
  changePartitions,
  checkPartitionCount,
  concurrentChangeError,
  type PartitionChange,
  requireDataGroup,
  wideDeduplicationError,
} from "../partitions/queue-partitions.ts";
import { proposeStep } from "./catalogue-steps.ts";
import { contentOfOptions } from "./change-checksum.ts";
import { differingAttribute } from "./existing-queue.ts";
import { ManagedRetention } from "./managed-retention.ts";
import { QueueDeleter } from "./queue-deleter.ts";
import { QueueDescriber } from "./queue-describer.ts";
import type { QueuePauses } from "./queue-pauses.ts";

type CreateOptions = Parameters<Broker["createQueue"]>[2];
type Requested = Parameters<typeof differingAttribute>[1];
type Reserved = Extract<CommandOutcome, { kind: "reserved" }>;
type SetOptions = Parameters<Broker["setQueueAttributes"]>[2];

/** The collaborators that `QueueAdmin` needs for the queues of users. */
export interface QueueAdminDeps {
  readonly pauses: QueuePauses;
  groupsForNewQueue(): Promise<readonly GroupId[]>;
}

/** Implements the broker's queue administration calls. */
export class QueueAdmin {
  readonly #calls: QueueCalls;
  readonly #deps: QueueAdminDeps | undefined;
  readonly #describer: QueueDescriber;
  readonly #deleter: QueueDeleter;
  readonly #retention: ManagedRetention;

  /** Omit `deps` for settings, which are never paused and stay in group 0. */
  constructor(calls: QueueCalls, deps?: QueueAdminDeps) {
    this.#calls = calls;
    this.#deps = deps;
    this.#describer = new QueueDescriber(calls, deps?.pauses);
    this.#deleter = new QueueDeleter(calls, deps?.pauses);
    this.#retention = new ManagedRetention(calls, this.#describer);
  }

  create(
    context: CallContext,
    name: string,
    { isNative = false, ...options }: CreateOptions,
  ): Promise<{ readonly created: boolean }> {
    const defaults = isNative ? nativeDefaultsOf(name, options.attributes) : {};
    return this.#create(context, name, options, defaults);
  }

  /** `defaults` apply only if the queue is new. They are in neither the request id nor the comparison. */
  async #create(
    context: CallContext,
    name: string,
    options: CreateOptions,
    defaults: EngineChanges,
  ): Promise<{ readonly created: boolean }> {
    if (name.endsWith(".fifo") !== (options.attributes.fifo !== undefined)) {
      const text = "a queue name must end with .fifo if and only if it is a FIFO queue";
      throw new KQueueyError("INVALID_QUEUE_NAME", text);
    }
    const { ids } = this.#calls;
    const given = await resolveAttempts(name, options.attributes);
    const changes = await toEngineChanges(this.#calls.directory, given, context.signal, name);
    await checkRedriveAllowed(this.#calls.directory, name, changes, context.signal);
    const { requested, ...jobs } = jobAttributesOfNew(name, given);
    const attributes: EngineAttributes = {
      ...DEFAULT_ATTRIBUTES,
      ...defaults,
      ...changes,
      ...jobs,
    };
    const extra = new Map(Object.entries(options.extra).filter(([, text]) => text !== ""));
    // An existing queue is compared only with `extra`, because it may have been created without this record.
    const stored = new Map([...extra, ...recordOfChoice(options.attributes)]);
    const tags = new Map(Object.entries(options.tags));
    const catalogue = { group: METADATA_GROUP, queue: name };
    const reserving = new ByteWriter();
    const candidates = await this.#deps?.groupsForNewQueue();
    const partitions = this.#partitionsOfNew(name, options.attributes, candidates);
    const reserve = {
      name,
      group: METADATA_GROUP,
      candidates,
      partitions,
      attributes,
      extra: stored,
      tags,
    };
    encodeReserveQueue(reserving, {
      requestId: ids.make(context, "reserve", name, (crc) => contentOfOptions(options, crc)),
      ...reserve,
    });
    const reserved = await this.#reserve(context, name, reserving.take());
    const { queueId, group, placement } = reserved;
    const location = { queueId, group };
    const wanted = { changes: { ...changes, ...requested }, extra, given: options.attributes };
    const check = (): Promise<void> => this.#checkExisting(context, { name, location }, wanted);
    if (reserved.state === "active") {
      await check();
      return { created: false };
    }
    const creating = new ByteWriter();
    const header = {
      requestId: ids.make(context, "create", name, (crc) => contentOfOptions(options, crc)),
      queueId,
      placement,
    };
    const own = await this.#withManagedQueue(
      context,
      name,
      resolveSelfReference(attributes, location),
    );
    encodeCreateQueue(creating, { ...header, name, attributes: own, extra: stored, tags });
    const made = await this.#calls.command(context, catalogue, creating.take());
    // The confirmation of a data group has already activated the name.
    if (group === METADATA_GROUP)
      await proposeStep(this.#calls, context, { name, queueId }, "confirm");
    // With two concurrent creates, the caller that reserved the name first may still find that the other one created
    // the queue.
    const isOurs = made.kind === "done" && made.changed;
    if (!isOurs) await check();
    return { created: isOurs || reserved.created };
  }

  async #reserve(context: CallContext, name: string, command: Uint8Array): Promise<Reserved> {
    const request = { group: METADATA_GROUP, queue: name, command };
    const reserved = await this.#calls.commandUnless("wrong-state", context, request);
    if (reserved !== undefined && reserved.kind !== "reserved")
      throw new KQueueyError(
        "INTERNAL",
        `unexpected outcome "${reserved.kind}" of reserving the queue name ${name}: please report this bug`,
      );
    if (reserved !== undefined && reserved.state !== "deleting") return reserved;
    throw new KQueueyError("UNAVAILABLE", `queue ${name} is being deleted: try again shortly`);
  }

  /** Replaces the placeholder for the managed dead-letter queue of `owner`, and creates that queue if necessary. */
  async #withManagedQueue<T extends EngineChanges>(
    { principal, signal }: CallContext,
    owner: string,
    changes: T,
  ): Promise<T> {
    if (changes.deadLetter?.queueId !== MANAGED_QUEUE_ID) return changes;
    const { directory } = this.#calls;
    const name = managedQueueNameOf(owner);
    if ((await directory.entryAtLeader(name, signal))?.state !== "active") {
      const context = { principal, signal };
      const ownerRetentionMs =
        changes.retentionMs ??
        (await this.#describer.definition(context, owner)).attributes.retentionMs;
      const { fifo, retentionMs } = managedQueueAttributes(
        isFifoQueueName(owner),
        ownerRetentionMs,
      );
      const options = { attributes: { fifo }, extra: {}, tags: {} };
      await this.#create(context, name, options, { retentionMs });
    }
    return withTarget(changes, await directory.findAtLeader(name, signal));
  }

  /** Throws QUEUE_EXISTS unless an existing queue is as requested, and completes an interrupted creation. */
  async #checkExisting(
    context: CallContext,
    { name, location }: { readonly name: string; readonly location: QueueLocation },
    { changes, extra, given }: Requested & { readonly given: QueueAttributeChanges },
  ): Promise<void> {
    const view = await this.#calls.directory.definitionAtLeader(location, context.signal);
    if (view === undefined) throw queueNotFound(name);
    const { deadLetter } = view.attributes;
    const found = { ...view, attributes: resolveSelfReference(view.attributes, location) };
    const managed =
      changes.deadLetter?.queueId === MANAGED_QUEUE_ID
        ? await this.#calls.directory.entryAtLeader(managedQueueNameOf(name), context.signal)
        : undefined;
    const wanted = managed ? withTarget(changes, managed) : resolveSelfReference(changes, location);
    checkEqual(found, { changes: wanted, extra });
    if (given.jobs?.attempts === 0 && given.deadLetter === undefined && deadLetter !== undefined) {
      const target = await this.#calls.directory.nameAtLeader(deadLetter, context.signal);
      if (target === managedQueueNameOf(name)) throw differenceError(name, "jobs.attempts");
    }
    await this.#checkPartitions(context, name, given.partitions);
    if (deadLetter?.queueId !== SELF_QUEUE_ID) return;
    const { maximumReceives } = deadLetter;
    const known = { deadLetter: { queue: name, maximumReceives } };
    await this.set(context, name, { attributes: known, extra: {} });
  }

  describe(
    context: CallContext,
    name: string,
    options?: DescribeOptions,
  ): Promise<QueueDescription> {
    return this.#describer.describe(context, name, options);
  }

  async set(
    context: CallContext,
    name: string,
    { mayWriteBack = false, ...options }: SetOptions,
  ): Promise<void> {
    const call = { context, queue: name };
    const policy = async (): Promise<QueueAttributeChanges["deadLetter"]> =>
      (await this.#describer.definition(context, name)).attributes.deadLetter;
    const given = await resolveAttempts(name, options.attributes, policy);
    const changes = await toEngineChanges(this.#calls.directory, given, context.signal);
    const { partitioning, ...jobChanges } = await jobChangesOf(this.#calls, call, given);
    await checkRedriveAllowed(this.#calls.directory, name, changes, context.signal);
    const extra = new Map<string, string | undefined>(recordOfChoice(options.attributes));
    for (const [key, text] of Object.entries(options.extra)) {
      extra.set(key, text === "" ? undefined : text);
    }
    const tags = new Map(Object.entries(options.tags ?? {}));
    if (partitioning !== undefined) {
      const { fifo, jobs } = given;
      // This change comes first, because it has more reasons to be rejected than the others.
      await this.#setPartitions(context, { name, fifo, ...partitioning });
      // The earlier partitions took messages until they were sealed just now, so the first check may have missed some.
      if (jobs !== undefined) await jobChangesOf(this.#calls, call, { jobs });
    }
    const set = this.#calls.onQueue(context, name, async ({ queueId }) => {
      const wanted = mayWriteBack
        ? await this.#retention.withoutWriteBack(context, name, changes)
        : changes;
      if (changes.retentionMs === RETENTION_OFF_MS)
        await this.#retention.keepDeadLetters(context, name);
      const attributes = await this.#withManagedQueue(context, name, { ...wanted, ...jobChanges });
      const writer = new ByteWriter();
      const header = {
        requestId: this.#calls.ids.make(context, "set", name, (crc) =>
          contentOfOptions(options, crc),
        ),
        queueId,
      };
      encodeSetQueue(writer, { ...header, attributes, extra, tags });
      const update = { group: METADATA_GROUP, queue: name, command: writer.take() };
      if ((await this.#calls.commandUnless("not-as-expected", context, update)) === undefined)
        throw concurrentChangeError(name);
    });
    await set.catch(ifAppliedToDeletedQueue(undefined));
    if (changes.retentionMs !== undefined) await this.#retention.awaitInheritance(context, name);
  }

  async #setPartitions(
    context: CallContext,
    change: Omit<PartitionChange, "candidates">,
  ): Promise<void> {
    const { count } = change;
    checkPartitionCount(count);
    const candidates = (await this.#deps?.groupsForNewQueue()) ?? [];
    requireDataGroup(candidates);
    await changePartitions(this.#calls, context, { candidates, ...change });
  }

  /** Returns the number of partitions for a reservation, or undefined if the new queue has only one. */
  #partitionsOfNew(
    name: string,
    { partitions: count = 1, fifo }: QueueAttributeChanges,
    candidates: readonly GroupId[] = [],
  ): number | undefined {
    checkPartitionCount(count);
    if (count === 1) return undefined;
    if (fifo?.deduplicationScope === "queue") throw wideDeduplicationError(name);
    requireDataGroup(candidates);
    return count;
  }

  /** Throws QUEUE_EXISTS unless the existing queue has the requested number of partitions. */
  async #checkPartitions(
    context: CallContext,
    name: string,
    count: number | undefined,
  ): Promise<void> {
    if (count === undefined) return;
    const location = await this.#calls.directory.findAtLeader(name, context.signal);
    if (partitionCountOf(location) !== count) throw differenceError(name, "partitions");
  }

  replaceText(
    context: CallContext,
    name: string,
    change: Parameters<Broker["replaceText"]>[2],
  ): Promise<boolean> {
    const text = (value: string): TextChanges =>
      new Map([[change.name, value === "" ? undefined : value]]);
    const replaced = this.#calls.onQueue(context, name, async ({ queueId }) => {
      const writer = new ByteWriter();
      const requestId = this.#calls.ids.make(context, "replace", name, (crc) =>
        contentOfValues(change, crc),
      );
      const header = { requestId, queueId, attributes: {}, tags: new Map() };
      encodeSetQueue(writer, { ...header, extra: text(change.to), expected: text(change.from) });
      const request = { group: METADATA_GROUP, queue: name, command: writer.take() };
      return (await this.#calls.commandUnless("not-as-expected", context, request)) !== undefined;
    });
    return replaced.catch(ifAppliedToDeletedQueue(true));
  }

  purge(context: CallContext, name: string, intervalMs: number | undefined): Promise<boolean> {
    const purged = this.#calls.onQueue(context, name, async ({ queueId }) => {
      const writer = new ByteWriter();
      const requestId = this.#calls.ids.make(context, "purge", name);
      encodePurgeQueue(writer, { requestId, queueId, intervalMs });
      const request = { group: METADATA_GROUP, queue: name, command: writer.take() };
      return (await this.#calls.commandUnless("purged-recently", context, request)) !== undefined;
    });
    return purged.catch(ifAppliedToDeletedQueue(true));
  }

  async delete(context: CallContext, name: string): Promise<void> {
    const owner = ownerOfManagedQueue(name);
    const ofOwner =
      owner === undefined
        ? undefined
        : await this.#describer.definition(context, owner).catch(ignoreNotFound);
    if (ofOwner?.attributes.deadLetter?.queue === name) {
      const text = `${name} holds the dead letters of queue ${owner}, and is deleted with it: purge it instead with \`kqueuey dlq purge ${owner}\`, or first turn off the attempts of ${owner}`;
      throw new KQueueyError("INVALID_ARGUMENT", text);
    }
    await this.#deleter.delete(context, name);
  }
}

/** Returns the attributes in which a new native queue differs from a queue of the SQS API. */
function nativeDefaultsOf(name: string, given: QueueAttributeChanges): EngineChanges {
  const maximumReceives =
    given.jobs?.attempts === undefined ? defaultAttempts(isFifoQueueName(name)) : undefined;
  const managed = { queueId: MANAGED_QUEUE_ID, group: METADATA_GROUP };
  return {
    retentionMs: RETENTION_OFF_MS,
    ...(maximumReceives !== undefined && { deadLetter: { ...managed, maximumReceives } }),
  };
}

/** Throws QUEUE_EXISTS unless the existing queue has all the requested attributes. */
function checkEqual(view: QueueView, request: Requested): void {
  const attribute = differingAttribute(view, request);
  if (attribute !== undefined) throw differenceError(view.name, attribute);
}

function differenceError(name: string, attribute: string): KQueueyError {
  return new KQueueyError(
    "QUEUE_EXISTS",
    `queue ${name} already exists with a different value of ${attribute}: set the queue's attributes to change it`,
    { details: { attribute } },
  );
}
