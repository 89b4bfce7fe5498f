/**
 * The auditor's model of remote queues, whose messages are in a data group. Group 0 keeps their attributes under a
 * version number. A name becomes active, or free again, only when the data group has confirmed the latest version.
 * A partitioned queue needs the confirmations of all its partitions.
 */

import { must } from "@kqueuey/base";
import type { AuditedCatalogue } from "./catalogue.ts";
import type { AuditedCommand } from "./entry-reader.ts";
import { Generations } from "./generations.ts";
import type { PartitionQueue } from "./group-commands.ts";
import { type GroupChange, withGroupChanges } from "./jobs/group-changes.ts";
import { type JobAttributes, limitsGroups, NO_JOB_ATTRIBUTES } from "./jobs/job-attributes.ts";
import type { Moment, Queue } from "./model.ts";
import { type AuditedOutcome, done, rejected } from "./outcome.ts";
import { Subscriptions } from "./topics/subscriptions.ts";

/** What the model knows about the retention of a queue that has been created. */
export interface Retention {
  readonly ms: number;
  readonly texts: Map<string, string | undefined>;
}

interface RemoteQueue {
  /** 0 while the name is only reserved. */
  version: number;
  confirmed: number;
  isDeleting: boolean;
  isPaused: boolean;
  purgedAt: number;
  readonly texts: Map<string, string | undefined>;
  /** True for a FIFO queue that deduplicates across its message groups. */
  isWide: boolean;
  isFifo: boolean;
  jobs: JobAttributes;
  /** Undefined while the name is only reserved. */
  retentionMs?: number | undefined;
  /** True if the queue had group limits, or was about to get them, when its newest generation began. */
  isByGroup: boolean;
  /** Undefined if the queue has never been partitioned. */
  generations: Generations | undefined;
}

/** Applies the administrative commands for remote queues in group 0. */
export class RemoteQueues {
  readonly subscriptions: Subscriptions;
  readonly #catalogue: AuditedCatalogue;
  readonly #created: (id: number, name: string) => void;
  readonly #queues = new Map<number, RemoteQueue>();
  readonly #forgotten = new Set<number>();
  /** The queue of each partition. */
  readonly #parents = new Map<number, number>();

  constructor(catalogue: AuditedCatalogue, created: (id: number, name: string) => void) {
    this.#catalogue = catalogue;
    this.#created = created;
    this.subscriptions = new Subscriptions(catalogue);
  }

  has(id: number): boolean {
    return this.#queues.has(id);
  }

  /** Returns the newest version of a queue, and its job attributes. */
  latest(id: number): Readonly<Pick<RemoteQueue, "version" | "jobs">> | undefined {
    return this.#queues.get(id);
  }

  retentionMsOf(id: number): number | undefined {
    return this.#queues.get(id)?.retentionMs;
  }

  /** Returns undefined while the name is only reserved. */
  retentionOf(id: number): Retention | undefined {
    const { version, retentionMs: ms = 0, texts } = must(this.#queues.get(id), "a remote queue");
    return version === 0 ? undefined : { ms, texts };
  }

  /** Changes the retention period of a managed queue without a command of its own. */
  setRetention(id: number, retentionMs: number): void {
    const queue = must(this.#queues.get(id), "a remote queue");
    queue.retentionMs = retentionMs;
    // A queue that is only reserved has no version yet.
    if (queue.version > 0) queue.version += 1;
  }

  /** Whether a deleted topic of this name may still accept publishes, so that the name cannot be reused yet. */
  awaitsDeletion(name: string): boolean {
    return this.subscriptions.deletedAs(name).some((id) => {
      const topic = this.#queues.get(id);
      return topic?.isDeleting === false && topic.confirmed < topic.version;
    });
  }

  /** Applies a command that changes the subscriptions of a topic. */
  changeTopic(
    command: Extract<AuditedCommand, { readonly kind: "subscription" }>,
    at: Moment,
  ): AuditedOutcome {
    const { queueId: id } = command;
    const topic = this.#catalogue.isActive(id) ? this.#queues.get(id) : undefined;
    return this.subscriptions.execute(command, topic, at.index);
  }

  /** Records that sends may skip a sealed partition. */
  quietPartition(id: number): AuditedOutcome {
    this.#queues.get(this.#parents.get(id) ?? id)?.generations?.markQuiet(id);
    return done(false);
  }

  /** Records that a sealed partition has drained. */
  finishPartition(id: number): AuditedOutcome {
    const queue = this.#queues.get(this.#parents.get(id) ?? id);
    if (queue?.generations === undefined) return done(false);
    queue.generations.finish(id);
    queue.confirmed = queue.generations.confirmed ?? queue.confirmed;
    return done(true);
  }

  /** Records that a name was reserved for a queue in data groups. `partitions` is 0 if it has none. */
  reserve(
    id: number,
    { partitions, isWide, attributes }: Extract<AuditedCommand, { readonly kind: "reserveQueue" }>,
  ): void {
    const jobs = { ...NO_JOB_ATTRIBUTES, ...attributes.jobs };
    const queue = newRemoteQueue({
      isWide,
      jobs,
      isFifo: attributes.deduplicationScope !== undefined,
    });
    queue.retentionMs = attributes.numbers.get("retentionMs");
    this.#queues.set(id, queue);
    if (partitions === 0) return;
    queue.generations = new Generations();
    queue.generations.add(this.#takeIds(id, partitions));
  }

  /** Applies `partitionQueue`. `local` is the queue if it has been in group 0 until now. */
  partition(
    command: PartitionQueue & { readonly queueId: number },
    local: Queue | undefined,
    level: number,
  ): AuditedOutcome {
    const { queueId: id, count } = command;
    const known = this.#queues.get(id);
    const queue = known ?? (local && remoteOf(local));
    if (queue === undefined || !this.#catalogue.isActive(id)) return rejected("queue-not-found");
    const generations = queue.generations ?? new Generations({ id, confirmed: queue.confirmed });
    const divides = command.isByGroup && count > 1 && !queue.isByGroup;
    // A queue leaves group 0 even if it keeps one partition.
    if (known !== undefined && generations.count === count && !divides) return done(false);
    if (count > 1 && limitsQueue(queue.jobs)) return rejected("not-as-expected");
    if (queue.isWide && !command.narrowsDeduplication) return rejected("wrong-kind");
    if (generations.isChanging) return rejected("wrong-state");
    if (generations.isAtLimit(level)) return rejected("limit-reached");
    if (known === undefined && local !== undefined) local.synced = { version: 1, purges: 0 };
    generations.add(this.#takeIds(id, count));
    queue.isByGroup = command.isByGroup || limitsGroups(queue.jobs);
    this.#queues.set(id, { ...queue, generations, isWide: false, version: queue.version + 1 });
    return done(true);
  }

  #takeIds(parent: number, count: number): number[] {
    const ids = this.#catalogue.takeIds(count);
    for (const id of ids) this.#parents.set(id, parent);
    return ids;
  }

  /** Returns undefined if the command is not an administrative command for a remote queue. */
  execute(command: AuditedCommand, at: Moment): AuditedOutcome | undefined {
    const { kind, queueId } = command;
    const namesPartition = kind === "confirmSync" || kind === "removePartition";
    const id = (namesPartition ? this.#parents.get(queueId) : undefined) ?? queueId;
    const queue = this.#queues.get(id);
    if (kind === "createQueue" && this.#forgotten.has(id)) return rejected("queue-deleted");
    if (queue === undefined) return undefined;
    if (kind === "removePartition")
      return done(!queue.isDeleting && queue.generations?.remove(queueId) === true);
    if (kind === "createQueue") return this.#create(queue, command);
    if (kind === "markDeleting" || kind === "deleteQueue") return this.#delete(id, queue, at);
    if (kind === "confirmSync") return this.#confirm(id, queue, command, at);
    if (kind === "confirmQueue" && this.#catalogue.isActive(id)) return done(false);
    if (kind === "confirmQueue" || kind === "forgetQueue") return rejected("wrong-state");
    if (kind !== "setQueue" && kind !== "purgeQueue" && kind !== "changeGroups") return undefined;
    if (queue.version === 0 || queue.isDeleting) return rejected("queue-not-found");
    if (kind === "changeGroups") return changeGroups(queue, command.changes);
    const isPaused = kind === "setQueue" ? command.isPaused : undefined;
    if (isPaused === queue.isPaused) return rejected("not-as-expected");
    const rejection =
      rejectionOfChange(queue, command, at) ??
      (kind === "setQueue" ? setJobs(queue, command.attributes.jobs) : undefined);
    if (rejection !== undefined) return rejected(rejection);
    queue.isPaused = isPaused ?? queue.isPaused;
    if (kind === "setQueue")
      queue.retentionMs = command.attributes.numbers.get("retentionMs") ?? queue.retentionMs;
    queue.version += 1;
    return done(true);
  }

  #create(
    queue: RemoteQueue,
    command: Extract<AuditedCommand, { readonly kind: "createQueue" }>,
  ): AuditedOutcome {
    if (queue.isDeleting) return rejected("queue-deleted");
    if (queue.version > 0) return done(false);
    queue.version = 1;
    queue.retentionMs = command.attributes.numbers.get("retentionMs");
    this.#created(command.queueId, command.name);
    return done(true);
  }

  #delete(id: number, queue: RemoteQueue, at: Moment): AuditedOutcome {
    if (queue.isDeleting) return done(false);
    queue.isDeleting = true;
    this.#catalogue.markDeleting(id, at.index);
    if (queue.version === 0) this.#forget(id);
    else queue.version += 1;
    return done(true);
  }

  #confirm(
    id: number,
    queue: RemoteQueue,
    { queueId, version }: { readonly queueId: number; readonly version: number },
    at: Moment,
  ): AuditedOutcome {
    if (version > queue.version) return rejected("wrong-state");
    const { generations } = queue;
    if (generations !== undefined) {
      if (!generations.confirm(queueId, version)) return done(false);
      if (queue.isDeleting) {
        if (generations.allHave(queue.version)) this.#forget(id);
      } else if (generations.isReadyToOpen(queue.version)) {
        queue.version = generations.open(queue.version);
        this.#catalogue.confirm(id, at.index);
      }
      queue.confirmed = generations.confirmed ?? queue.confirmed;
      return done(true);
    }
    if (version <= queue.confirmed) return done(false);
    queue.confirmed = version;
    if (!queue.isDeleting) this.#catalogue.confirm(id, at.index);
    else if (version === queue.version) this.#forget(id);
    return done(true);
  }

  #forget(id: number): void {
    this.#catalogue.forget(id);
    this.#queues.delete(id);
    this.#forgotten.add(id);
  }
}

/** Even a command that changes nothing makes a new version. */
function changeGroups(queue: RemoteQueue, changes: readonly GroupChange[]): AuditedOutcome {
  const rejection = setJobs(queue, withGroupChanges(queue.jobs, changes));
  if (rejection !== undefined) return rejected(rejection);
  queue.version += 1;
  return done(true);
}

/** Changes the job attributes, or returns a rejection if the partitions could not enforce a new limit. */
function setJobs(
  queue: RemoteQueue,
  changes: Partial<JobAttributes> | undefined,
): string | undefined {
  const jobs = { ...queue.jobs, ...changes };
  const isChanging = queue.generations?.isChanging === true;
  const hasSeveral = (queue.generations?.count ?? 1) > 1;
  const adds = (limits: typeof limitsQueue): boolean => limits(jobs) && !limits(queue.jobs);
  if (adds(limitsQueue) && (isChanging || hasSeveral)) return "not-as-expected";
  if (adds(limitsGroups) && !queue.isFifo && (isChanging || (hasSeveral && !queue.isByGroup)))
    return "not-as-expected";
  queue.jobs = jobs;
  return undefined;
}

function limitsQueue({ limit, maxMessages }: JobAttributes): boolean {
  return limit.rate !== undefined || Number.isFinite(Math.min(limit.inFlight, maxMessages));
}

function newRemoteQueue(settings: Pick<RemoteQueue, "isWide" | "isFifo" | "jobs">): RemoteQueue {
  const purgedAt = Number.NEGATIVE_INFINITY;
  const flags = {
    isDeleting: false,
    isPaused: false,
    isByGroup: limitsGroups(settings.jobs),
    ...settings,
  };
  return { version: 0, confirmed: 0, purgedAt, texts: new Map(), generations: undefined, ...flags };
}

/** Returns the record that a queue of group 0 gets when it is partitioned. */
function remoteOf({ fifo, purgedAt, texts, attributes }: Queue): RemoteQueue {
  const retentionMs = attributes.numbers.get("retentionMs");
  const settings = {
    isWide: fifo?.scope === "queue",
    isFifo: fifo !== undefined,
    jobs: attributes.jobs,
  };
  return { ...newRemoteQueue(settings), version: 1, confirmed: 1, purgedAt, texts, retentionMs };
}

/** Checks the precondition of an update or a purge. If it holds, records what later preconditions depend on. */
export function rejectionOfChange(
  queue: Pick<RemoteQueue, "texts" | "purgedAt">,
  command: Extract<AuditedCommand, { readonly kind: "setQueue" | "purgeQueue" }>,
  at: Moment,
): string | undefined {
  if (command.kind === "setQueue") {
    for (const [name, text] of command.expected) {
      if (queue.texts.get(name) !== text) return "not-as-expected";
    }
    for (const [name, text] of command.texts) queue.texts.set(name, text);
  } else if (command.intervalMs > 0) {
    if (at.now - queue.purgedAt < command.intervalMs) return "purged-recently";
    queue.purgedAt = at.now;
  }
  return undefined;
}
