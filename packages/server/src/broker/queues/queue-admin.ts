/**
 * Creates, describes, updates, purges and deletes queues. Creation and deletion take several commands, because they
 * change both the catalogue (the map from names to queue ids) and the queue itself. Every command goes to group 0,
 * which replies once the queue's data group has the change.
 */

import { ByteWriter, type GroupId } from "@kqueuey/base";
import {
  attemptsOf,
  BASIC_SCALARS,
  isFifoQueueName,
  KQueueyError,
  managedQueueNameOf,
  mapScalars,
  ownerOfManagedQueue,
} from "@kqueuey/contract";
import type {
  QueueAttributes as EngineAttributes,
  QueueAttributeChanges as EngineChanges,
  QueueId,
  QueueView,
  TextChanges,
} from "@kqueuey/queue";
import {
  DEFAULT_ATTRIBUTES,
  encodeConfirmQueue,
  encodeCreateQueue,
  encodeDeleteQueue,
  encodeForgetQueue,
  encodeMarkDeleting,
  encodePurgeQueue,
  encodeReserveQueue,
  encodeSetQueue,
  MANAGED_QUEUE_ID,
  managedQueueAttributes,
  queueId as queueIdOf,
  usablePartitions,
} from "@kqueuey/queue";
import { METADATA_GROUP } from "@kqueuey/replica";
import type {
  Broker,
  CallContext,
  DescribeOptions,
  QueueAttributeChanges,
  QueueDescription,
} from "../broker.ts";
import type { CallSignal } from "../call-signal.ts";
import {
  AppliedToDeletedQueueError,
  ifAppliedToDeletedQueue,
  ignoreNotFound,
  queueNotFound,
} from "../engine-call.ts";
import { jobAttributesOfNew, jobChangesOf } from "../jobs/queue-changes.ts";
import { withDistinctResults } from "../jobs/result-counts.ts";
import { withScheduleCount } from "../jobs/schedule-views.ts";
import { fromStored } from "../jobs/stored-attributes.ts";
import { partitionCountOf } from "../partitions.ts";
import type { CommandOutcome, QueueCalls } from "../queue-calls.ts";
import type { QueueLocation } from "../queue-directory.ts";
import { contentOfValues } from "../request-ids.ts";
import { resolveAttempts } from "./attempts.ts";
import { contentOfOptions } from "./change-checksum.ts";
import { differingAttribute } from "./existing-queue.ts";
import {
  changePartitions,
  checkPartitionCount,
  concurrentChangeError,
  describePartitions,
  type PartitionChange,
  requireDataGroup,
  wideDeduplicationError,
} from "./queue-partitions.ts";
import type { QueuePauses } from "./queue-pauses.ts";
import { allowsSource } from "./redrive-allow-policy.ts";

type CreateOptions = Parameters<Broker["createQueue"]>[2];
type Requested = Parameters<typeof differingAttribute>[1];
type Reserved = Extract<CommandOutcome, { kind: "reserved" }>;
type SetOptions = Parameters<Broker["setQueueAttributes"]>[2];

/**
 * A placeholder for the dead-letter queue id of a queue that is its own dead-letter queue. It is needed when the name
 * is reserved, because the queue has no id yet. It is the largest possible id and is never assigned. The placeholder
 * reaches the created queue only if the leader completes an interrupted creation; a retry of the create then replaces
 * it.
 */
const SELF_QUEUE_ID = queueIdOf(2 ** 48 - 1);

/** Group 0 may hold one partition of a queue, whose counts must not pass for those of the whole queue. */
const NO_COUNTS = { available: 0, inFlight: 0, delayed: 0, noisyGroups: 0, availableQuiet: 0 };

/** The steps of a creation or deletion that have no arguments, by the action from which their request id is derived. */
const STEPS = {
  confirm: encodeConfirmQueue,
  mark: encodeMarkDeleting,
  delete: encodeDeleteQueue,
  forget: encodeForgetQueue,
} as const;

/** The collaborators that `QueueAdmin` needs for the queues of users. */
export interface QueueAdminDeps {
  readonly pauses: QueuePauses;
  groupsForNewQueue(): Promise<readonly GroupId[]>;
}

/** Implements the broker's queue administration calls. */
export class QueueAdmin {
  readonly #calls: QueueCalls;
  readonly #deps: QueueAdminDeps | undefined;

  /** Omit `deps` for settings, which are never paused and stay in group 0. */
  constructor(calls: QueueCalls, deps?: QueueAdminDeps) {
    this.#calls = calls;
    this.#deps = deps;
  }

  async create(
    context: CallContext,
    name: string,
    options: CreateOptions,
  ): Promise<{ readonly created: boolean }> {
    if (name.endsWith(".fifo") !== (options.attributes.fifo !== undefined)) {
      const text = "a queue name must end with .fifo if and only if it is a FIFO queue";
      throw new KQueueyError("INVALID_QUEUE_NAME", text);
    }
    const { ids } = this.#calls;
    const given = await resolveAttempts(name, options.attributes);
    const changes = await this.#engineChanges(given, context.signal, name);
    await this.#checkRedriveAllowed(name, changes, context.signal);
    const { requested, ...jobs } = jobAttributesOfNew(name, given);
    const attributes: EngineAttributes = { ...DEFAULT_ATTRIBUTES, ...changes, ...jobs };
    const extra = new Map(Object.entries(options.extra).filter(([, text]) => text !== ""));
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
      extra,
      tags,
    };
    encodeReserveQueue(reserving, {
      requestId: ids.make(context, "reserve", name, (crc) => contentOfOptions(options, crc)),
      ...reserve,
    });
    const reserved = await this.#reserve(context, name, reserving.take());
    const { queueId, group, placement } = reserved;
    const location = { queueId, group };
    const wanted = {
      changes: { ...changes, ...requested },
      extra,
      partitions: options.attributes.partitions,
    };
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
    encodeCreateQueue(creating, { ...header, name, attributes: own, extra, tags });
    const made = await this.#calls.command(context, catalogue, creating.take());
    // The confirmation of a data group has already activated the name.
    if (group === METADATA_GROUP) await this.#step(context, { name, queueId }, "confirm");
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
      const attributes = managedQueueAttributes(isFifoQueueName(owner));
      await this.create({ principal, signal }, name, { attributes, extra: {}, tags: {} });
    }
    return withTarget(changes, await directory.findAtLeader(name, signal));
  }

  /** Throws QUEUE_EXISTS unless an existing queue is as requested, and completes an interrupted creation. */
  async #checkExisting(
    context: CallContext,
    { name, location }: { readonly name: string; readonly location: QueueLocation },
    { changes, extra, partitions }: Requested & { readonly partitions: number | undefined },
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
    await this.#checkPartitions(context, name, partitions);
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
    return this.#calls.onQueue(context, name, async (location) => {
      if (options?.omitCounts === true && location.partitions !== undefined)
        return this.#definition(context, name);
      const { view, depths, jobCounts, inTransit } = await this.#calls.directory.describe(
        location,
        context.signal,
      );
      if (view === undefined) throw queueNotFound(name);
      const base = await this.#description(view, context.signal);
      const holders = depths?.map(({ partition }) => partition) ?? [];
      const counts = await withDistinctResults(
        this.#calls,
        { context, queue: name },
        holders,
        jobCounts,
      );
      const jobs = await withScheduleCount(this.#calls, context, location.queueId, counts);
      const description = {
        ...base,
        ...(jobs && { jobs }),
        ...(inTransit && { inTransit }),
      };
      if (depths !== undefined) {
        const attributes = {
          partitions: depths.at(-1)?.partition.count,
          ...description.attributes,
        };
        return { ...description, attributes, partitions: describePartitions(depths) };
      }
      return location.group === METADATA_GROUP
        ? description
        : { raftGroup: location.group, ...description };
    });
  }

  /** Describes a queue without asking its Raft group or its partitions. */
  async #definition({ signal }: CallContext, name: string): Promise<QueueDescription> {
    const { directory } = this.#calls;
    const location = await directory.findAtLeader(name, signal);
    const view = await directory.definitionAtLeader(location, signal);
    if (view === undefined) throw queueNotFound(name);
    const description = await this.#description({ ...view, ...NO_COUNTS }, signal);
    // A generation that is still being created does not count yet, as in a full description.
    const partitions = usablePartitions(location.partitions ?? []).at(-1)?.count;
    if (partitions === undefined) return description;
    return { ...description, attributes: { partitions, ...description.attributes } };
  }

  async set(context: CallContext, name: string, options: SetOptions): Promise<void> {
    const call = { context, queue: name };
    const policy = async (): Promise<QueueAttributeChanges["deadLetter"]> =>
      (await this.#definition(context, name)).attributes.deadLetter;
    const given = await resolveAttempts(name, options.attributes, policy);
    const changes = await this.#engineChanges(given, context.signal);
    const { partitioning, ...jobChanges } = await jobChangesOf(this.#calls, call, given);
    await this.#checkRedriveAllowed(name, changes, context.signal);
    const extra = new Map<string, string | undefined>();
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
      const attributes = await this.#withManagedQueue(context, name, { ...changes, ...jobChanges });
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
        : await this.#definition(context, owner).catch(ignoreNotFound);
    if (ofOwner?.attributes.deadLetter?.queue === name) {
      const text = `${name} holds the dead letters of queue ${owner}, and is deleted with it: purge it instead, or first turn off the attempts of ${owner}`;
      throw new KQueueyError("INVALID_ARGUMENT", text);
    }
    await this.#delete(context, name);
    if (this.#deps !== undefined) await this.#awaitManagedDeletion(context, name);
  }

  /** Completes the deletion of a managed queue, which the state machine has started together with its owner's. */
  async #awaitManagedDeletion({ principal, signal }: CallContext, owner: string): Promise<void> {
    const entry = await this.#calls.directory.entryAtLeader(managedQueueNameOf(owner), signal);
    if (entry?.state !== "deleting") return;
    await this.#step({ principal, signal }, entry, "mark").catch(ignoreNotFound);
    await this.#finishDeletion({ principal, signal }, entry.name, entry);
  }

  async #delete(context: CallContext, name: string): Promise<void> {
    // If the name now refers to a different queue, only the first step is retried on that queue. The later steps must
    // act on the queue that the first step marked.
    const marked = this.#calls.onQueue(context, name, async (found) => {
      await this.#step(context, { name, queueId: found.queueId }, "mark");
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
      await this.#step(context, { name, queueId }, "delete");
      await this.#step(context, { name, queueId }, "forget");
    }
    await this.#deps?.pauses.forget(queueId);
  }

  /** Repeats the first step of a deletion that a data group has not confirmed yet, because its reply waits for that. */
  async #awaitDeletion(context: CallContext, name: string): Promise<void> {
    const entry = this.#calls.engine.replica(METADATA_GROUP)?.machine.findQueue(name);
    if (entry?.state !== "deleting" || entry.group === METADATA_GROUP) return;
    await this.#step(context, entry, "mark").catch(ifAppliedToDeletedQueue(undefined));
  }

  async #step(
    context: CallContext,
    { name, queueId }: { readonly name: string; readonly queueId: QueueId },
    action: keyof typeof STEPS,
  ): Promise<void> {
    const writer = new ByteWriter();
    STEPS[action](writer, { requestId: this.#calls.ids.make(context, action, name), queueId });
    await this.#calls.command(context, { group: METADATA_GROUP, queue: name }, writer.take());
  }

  /** Converts API attribute changes to the engine's form. `created` is the name of the queue being created, if any. */
  async #engineChanges(
    changes: QueueAttributeChanges,
    signal: CallSignal,
    created?: string,
  ): Promise<EngineChanges> {
    const result: EngineChanges = {
      ...mapScalars(BASIC_SCALARS, ({ name }) => changes[name]),
      fifo: changes.fifo,
      fairness: changes.fairness,
    };
    if (!("deadLetter" in changes)) return result;
    const target = changes.deadLetter;
    if (target === undefined) return { ...result, deadLetter: undefined };
    const { maximumReceives } = target;
    if (target.queue === created || ownerOfManagedQueue(target.queue) !== undefined) {
      const queueId = target.queue === created ? SELF_QUEUE_ID : MANAGED_QUEUE_ID;
      return { ...result, deadLetter: { queueId, group: METADATA_GROUP, maximumReceives } };
    }
    // The id is stored permanently, so it must come from the leader and not from a stale replica.
    const { queueId, group } = await this.#calls.directory
      .findAtLeader(target.queue, signal)
      .catch((error: unknown) => {
        if (!KQueueyError.is(error) || error.code !== "QUEUE_NOT_FOUND") throw error;
        throw new KQueueyError(
          "INVALID_ATTRIBUTE",
          `the dead-letter queue ${target.queue} does not exist: create it first`,
        );
      });
    return { ...result, deadLetter: { queueId, group, maximumReceives } };
  }

  /** Throws INVALID_ATTRIBUTE if `source` gets a new dead-letter queue whose RedriveAllowPolicy excludes it. */
  async #checkRedriveAllowed(
    source: string,
    { deadLetter }: EngineChanges,
    signal: CallSignal,
  ): Promise<void> {
    if (deadLetter === undefined || [SELF_QUEUE_ID, MANAGED_QUEUE_ID].includes(deadLetter.queueId))
      return;
    const { directory } = this.#calls;
    const target = await directory.definitionAtLeader(deadLetter, signal);
    if (target === undefined || target.name === source) return;
    if (allowsSource(target.extra.get("RedriveAllowPolicy"), source)) return;
    // The policy does not affect existing sources, whose applications may repeat their configuration at every start.
    const existing = directory.findLocal(source);
    const current = existing && (await directory.definitionAtLeader(existing, signal));
    if (current?.attributes.deadLetter?.queueId === target.id) return;
    const text = `the RedriveAllowPolicy of queue ${target.name} does not accept dead letters from ${source}: change that policy, or use another dead-letter queue`;
    throw new KQueueyError("INVALID_ATTRIBUTE", text);
  }

  async #description(view: QueueView, signal: CallSignal): Promise<QueueDescription> {
    const { deadLetter, jobs, ...numbers } = view.attributes;
    const target =
      deadLetter === undefined
        ? undefined
        : await this.#calls.directory.nameAtLeader(deadLetter, signal);
    const policy =
      deadLetter === undefined || target === undefined
        ? undefined
        : { queue: target, maximumReceives: deadLetter.maximumReceives };
    const attempts = attemptsOf(view.name, policy);
    return {
      name: view.name,
      attributes: {
        ...numbers,
        ...((jobs ?? attempts) !== undefined && { jobs: fromStored({ attempts, ...jobs }) }),
        deadLetter: policy,
      },
      extra: Object.fromEntries(view.extra),
      tags: Object.fromEntries(view.tags),
      available: view.available,
      inFlight: view.inFlight,
      delayed: view.delayed,
      noisyGroups: view.noisyGroups,
      availableQuiet: view.availableQuiet,
      createdAtMs: view.createdAtMs,
      modifiedAtMs: view.modifiedAtMs,
      pausedAtMs: this.#deps?.pauses.pausedAtMs(view.id),
    };
  }
}

/** Replaces the placeholder for a self-referencing dead-letter queue with the queue's real location. */
function resolveSelfReference<T extends EngineChanges>(attributes: T, location: QueueLocation): T {
  return attributes.deadLetter?.queueId === SELF_QUEUE_ID
    ? withTarget(attributes, location)
    : attributes;
}

function withTarget<T extends EngineChanges>(attributes: T, { queueId, group }: QueueLocation): T {
  return { ...attributes, deadLetter: { ...attributes.deadLetter, queueId, group } };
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
