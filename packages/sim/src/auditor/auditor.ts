/**
 * The auditor: an independent reference implementation of the replicated state machine, fed with the entries that
 * replicas apply. The first node to apply an index defines the entry at that index. The checkers compare all replicas
 * and client responses with this model.
 */

import { must } from "@kqueuey/base";
import type { Entry } from "@kqueuey/raft";
import type { FairnessCounts } from "../history/event.ts";
import { labelOf } from "../workload/context.ts";
import type { AttributeChanges } from "./attribute-reader.ts";
import { AuditedCatalogue } from "./catalogue.ts";
import {
  type AuditedCommand,
  type AuditedFifoSend,
  type AuditedSend,
  type MoveCommand,
  readEntry,
  type SettleKind,
} from "./entry-reader.ts";
import { FairRules, fairnessOf } from "./fair-rules.ts";
import { FifoRules } from "./fifo-rules.ts";
import type { Definition, SyncQueue } from "./group-commands.ts";
import { NO_JOB_ATTRIBUTES } from "./jobs/job-attributes.ts";
import { NO_OPTIONS } from "./jobs/job-commands.ts";
import { JobOperations } from "./jobs/job-operations.ts";
import { LimitRules } from "./jobs/limit-rules.ts";
import { reviewGroups, wakeGroups } from "./jobs/limits.ts";
import { ScheduleRules } from "./jobs/schedule-rules.ts";
import type { Moment } from "./model.ts";
import { Fifo, type Grant, Queue, type Task } from "./model.ts";
import { MoveTasks } from "./move-tasks.ts";
import { type AuditedOutcome, done, rejected } from "./outcome.ts";
import { RemoteQueues, rejectionOfChange } from "./remote-queues.ts";
import { callerKeyOf, hasUnclaimedKey, RequestTable } from "./request-table.ts";
import { Rules } from "./rules.ts";
import type { Subscriptions } from "./topics/subscriptions.ts";
import { TopicRules } from "./topics/topic-rules.ts";
import { needsUniformLevel, Transfers } from "./transfers.ts";

/** The effect of one log entry according to the model. */
export interface AuditedIndex {
  readonly term: number;
  readonly entry: Entry;
  /** Cluster time after the entry. */
  readonly now: number;
  /** The queues that the entry changed, with their counters afterwards. */
  readonly queues: readonly QueueAfter[];
  /** The move tasks that the entry changed. */
  readonly tasks: readonly TaskAfter[];
}

/** The state of a move task after an entry. */
export interface TaskAfter extends Pick<Task, "id" | "status" | "moved" | "toMove"> {
  /** Id of the source queue. */
  readonly source: number;
}

/** The counters of a queue after an entry. */
export interface QueueAfter extends FairnessCounts {
  readonly id: number;
  readonly available: number;
  readonly inFlight: number;
  readonly delayed: number;
}

/** One occurrence of a request in the log: either its execution or a deduplicated replay. */
export interface Execution {
  readonly index: number;
  readonly outcome: AuditedOutcome;
  readonly replayed: boolean;
}

const DEFAULTS: ReadonlyMap<string, number> = new Map([
  ["visibilityTimeoutMs", 30_000],
  ["delayMs", 0],
  ["retentionMs", 345_600_000],
  ["maximumMessageBytes", 1_048_576],
  ["receiveWaitMs", 0],
]);
const GROUPS_LEVEL = 3;
const PARTITIONS_LEVEL = 4;
const UNIFORM_LEVEL = 6;
const NO_CHANGES: AttributeChanges = {
  numbers: new Map(),
  deadLetter: "keep",
  deduplicationScope: undefined,
  fairness: undefined,
};

/** Commands that operate on an existing queue. */
type QueueCommand = Extract<
  AuditedCommand,
  {
    readonly kind:
      | "send"
      | "sendGrouped"
      | "sendFifo"
      | "receive"
      | "job"
      | SettleKind
      | MoveCommand["kind"]
      | "setQueue"
      | "purgeQueue";
  }
>;

/** Applies log entries to the reference model and records the outcome of every request. */
export class Auditor {
  readonly rules: Rules = new Rules();
  readonly moves: MoveTasks = new MoveTasks(this.rules);
  readonly topics: TopicRules = new TopicRules(this.rules);
  readonly #transfers = new Transfers(this.rules, this.moves, this.topics);
  readonly #fifoRules = new FifoRules(this.rules);
  readonly #jobOperations = new JobOperations(this.rules);
  readonly #limitRules = new LimitRules(this.rules);
  readonly fairRules: FairRules = new FairRules(this.rules);
  readonly catalogue: AuditedCatalogue = new AuditedCatalogue();
  /** Every queue and partition that ever existed in this group, including deleted ones, by id. */
  readonly allQueues: Map<number, Queue> = new Map();
  /** The occurrences of each caller's request id in log order: the execution, then its replays. */
  readonly executions: Map<string, Execution[]> = new Map();
  /** Descriptions of entries that could not be decoded. Such an entry must never be in the log. */
  readonly decodeErrors: string[] = [];
  readonly #indexes: AuditedIndex[] = [];
  readonly #requests = new RequestTable();
  /** A manual run counts as executed when its queue's result is in the log. */
  readonly schedules: ScheduleRules = new ScheduleRules((command, outcome, index) => {
    const { requestKey, kind, queueId } = command;
    if (requestKey === undefined) return;
    this.#recordExecution(callerKeyOf(requestKey, 0), { index, outcome, replayed: false });
    if (this.#requests.find(requestKey) === undefined)
      this.#requests.remember(requestKey, { kind, queueId, outcome });
  });
  readonly #offeredTo: ScheduleRules["offeredTo"];
  readonly #byName = new Map<string, Queue[]>();
  /** How many queues have been created under each name so far. */
  readonly #generations = new Map<string, number>();
  /** The label of each queue by id. Group 0 assigns the labels, and the data groups share its map. */
  readonly #labels: Map<number, string>;
  readonly #remote = new RemoteQueues(this.catalogue, (id, name) => this.#assignLabel(id, name));
  readonly subscriptions: Subscriptions = this.#remote.subscriptions;
  #isInitialised = false;
  #level = 1;
  #now = 0;

  /** The auditor of a data group needs the auditor of group 0. */
  constructor(group = 0, metadata?: Auditor) {
    this.rules.group = group;
    this.rules.hasDataGroups = group !== 0;
    this.rules.topicIds = (metadata ?? this).rules.topicIds;
    this.#offeredTo = (metadata ?? this).schedules.offeredTo;
    this.#labels = metadata === undefined ? new Map() : metadata.#labels;
  }

  /** The highest index audited. */
  get index(): number {
    return this.#indexes.length;
  }

  /** Cluster time of the last entry audited. */
  get now(): number {
    return this.#now;
  }

  at(index: number): AuditedIndex | undefined {
    return this.#indexes[index - 1];
  }

  /** Returns the queue with the label that clients use, or those of its partitions that were ever in this group. */
  queuesNamed(name: string): readonly Queue[] {
    return this.#byName.get(name) ?? [];
  }

  /** Finds a grant. The partitions of a queue have separate ranges of fencing tokens. */
  grantOf(name: string, token: number): Grant | undefined {
    const queue = this.queuesNamed(name).find(
      ({ firstNumber, nextToken }) => firstNumber <= token && token < nextToken,
    );
    return queue?.grants[token - queue.firstNumber];
  }

  /** Applies the next log entry to the model. */
  audit(entry: Entry): void {
    const { touched } = this.rules;
    touched.clear();
    this.moves.touched.clear();
    if (entry.kind === "commands") this.#auditCommands(entry);
    const queues: QueueAfter[] = [];
    for (const queue of touched) {
      const counters = { ...queue.reported, ...fairnessOf(queue) };
      const { attributes, isReceivable, grants } = queue;
      queue.states.push({
        index: entry.index,
        counters,
        attributes,
        isReceivable,
        grants: grants.length,
      });
      if (queue.jobs.isUsed) this.rules.jobs.recordState(queue, entry.index);
      if (!queue.isDeleted) queues.push({ id: queue.id, ...counters });
    }
    const tasks: TaskAfter[] = [];
    for (const { source, id, status, moved, toMove } of this.moves.touched) {
      if (!source.isDeleted) tasks.push({ source: source.id, id, status, moved, toMove });
    }
    this.#indexes.push({ term: entry.term, entry, now: this.#now, queues, tasks });
  }

  #auditCommands(entry: Entry): void {
    const read = readEntry(entry.data);
    if (typeof read === "string") {
      this.decodeErrors.push(`index ${entry.index}: ${read}`);
      return;
    }
    this.#now = Math.max(this.#now, read.clusterTimeMs);
    this.rules.wallMs = read.wallMs;
    const at = { index: entry.index, now: this.#now };
    this.#requests.advance(this.#now);
    this.moves.advanceTime(this.rules.advanceTime(at), at);
    for (const command of read.commands) this.#execute(command, at);
  }

  #execute(command: AuditedCommand, at: Moment): void {
    const { requestKey, kind, queueId } = command;
    if (requestKey === undefined) {
      this.#dispatch(command, at);
      return;
    }
    const parent = this.allQueues.get(queueId)?.publicId ?? queueId;
    const callerKey = callerKeyOf(requestKey, queueId - parent);
    const previous = this.#requests.find(requestKey);
    if (previous === undefined) {
      const outcome = this.#dispatch(command, at);
      if (kind === "setQueue" && outcome.kind === "done")
        this.catalogue.recordTexts(queueId, command.texts, at.index);
      const isRetryable =
        outcome.kind === "rejected" || (outcome.kind === "granted" && outcome.grants.length === 0);
      if (!isRetryable) this.#requests.remember(requestKey, { kind, queueId, outcome });
      this.#recordExecution(callerKey, { index: at.index, outcome, replayed: false });
      return;
    }
    const isSame = previous.kind === kind && previous.queueId === queueId;
    const outcome = isSame ? previous.outcome : rejected("request-id-reused");
    this.#recordExecution(callerKey, { index: at.index, outcome, replayed: true });
  }

  #recordExecution(key: string, execution: Execution): void {
    const executions = this.executions.get(key);
    if (executions === undefined) this.executions.set(key, [execution]);
    else executions.push(execution);
  }

  #dispatch(command: AuditedCommand, at: Moment): AuditedOutcome {
    if (command.kind === "send" && command.isBatch === true) this.#raiseLevel(UNIFORM_LEVEL);
    const ofRemote = this.#remote.execute(command, at);
    if (ofRemote !== undefined) return ofRemote;
    switch (command.kind) {
      case "reserveQueue":
        return this.#reserve(command);
      case "partitionQueue":
        return this.#remote.partition(command, this.rules.queues.get(command.queueId));
      case "retirePartition":
        return this.#delete(command.queueId, "retired", at);
      case "syncQueue":
        return this.#sync(command, at);
      case "schedule":
        return this.schedules.execute(command, at.index, this.rules.wallMs);
      case "transfer":
        if (needsUniformLevel(command)) this.#raiseLevel(UNIFORM_LEVEL);
        this.#transfers.execute(command, at);
        return done(true);
      case "subscription":
        return this.#remote.changeTopic(command, at);
      case "topic":
        return this.topics.execute(command, at);
      case "finishPartition":
        return this.#remote.finishPartition(command.queueId);
      case "confirmSync":
      case "removePartition":
      case "noQueueChange":
        return done(false);
      case "confirmQueue":
        return this.catalogue.confirm(command.queueId, at.index);
      case "markDeleting":
        return this.catalogue.markDeleting(command.queueId, at.index);
      case "forgetQueue":
        return this.catalogue.forget(command.queueId);
      case "initCluster": {
        const changed = !this.#isInitialised;
        this.#isInitialised = true;
        return done(changed);
      }
      case "raiseLevel":
        return done(this.#raiseLevel(command.level));
      case "createQueue":
        return this.#create(command);
      case "deleteQueue":
        return this.#delete(command.queueId, "deleted", at);
      case "send":
      case "sendGrouped":
      case "sendFifo":
      case "receive":
      case "job":
      case "tombstone":
      case "extend":
      case "release":
      case "undelivered":
      case "fail":
      case "setQueue":
      case "purgeQueue":
      case "startMove":
      case "cancelMove": {
        const queue = this.rules.queues.get(command.queueId);
        return queue === undefined
          ? rejected("queue-not-found")
          : this.#onQueue(queue, command, at);
      }
    }
  }

  #reserve(command: Extract<AuditedCommand, { readonly kind: "reserveQueue" }>): AuditedOutcome {
    if (command.partitions > 0 && command.isWide) return rejected("wrong-kind");
    if (!this.catalogue.isTaken(command.name) && this.#remote.awaitsDeletion(command.name))
      return rejected("wrong-state");
    const id = this.catalogue.reserve(command.name);
    if (id !== undefined && command.isRemote) this.#remote.reserve(id, command);
    return done(id !== undefined);
  }

  /** Returns false if the group had the level already. */
  #raiseLevel(level: number): boolean {
    if (level <= this.#level) return false;
    this.#level = level;
    this.rules.hasDataGroups ||= level >= GROUPS_LEVEL;
    this.rules.hasPartitions = level >= PARTITIONS_LEVEL;
    this.rules.isUniform = level >= UNIFORM_LEVEL;
    return true;
  }

  #onQueue(queue: Queue, command: QueueCommand, at: Moment): AuditedOutcome {
    const { rules } = this;
    const { fifo } = queue;
    switch (command.kind) {
      case "send":
      case "sendGrouped":
        if (fifo !== undefined) return rejected("wrong-kind");
        if (queue.isSealed || queue.jobs.isUsed)
          return this.#sendWithoutOptions(queue, command.messages, at);
        return { kind: "sent", messageIds: rules.send(queue, command.messages, at) };
      case "sendFifo":
        if (fifo === undefined) return rejected("wrong-kind");
        if (queue.jobs.isUsed) return this.#sendWithoutOptions(queue, command.messages, at);
        return {
          kind: "sent",
          messageIds: this.#fifoRules.send(queue, fifo, command.messages, at),
        };
      case "receive":
        queue.jobs.history.received(queue.nextToken, command.worker);
        return this.#receive(queue, command, at);
      case "job":
        if (command.step === "storeRuns") {
          this.#raiseLevel(UNIFORM_LEVEL);
          for (const { number } of command.offers) this.#offeredTo.set(number, queue.id);
        }
        if (queue.isSealed && hasUnclaimedKey(command)) return rejected("moved");
        return this.#jobOperations.execute(queue, command, at);
      case "tombstone":
      case "extend":
      case "release":
      case "undelivered":
      case "fail": {
        const { kind, leases } = command;
        return {
          kind: "settled",
          results: leases.map((each) => rules.settle(queue, kind, each, at)),
        };
      }
      case "setQueue":
      case "purgeQueue": {
        const rejection = rejectionOfChange(queue, command, at);
        if (rejection !== undefined) return rejected(rejection);
        if (command.kind === "purgeQueue") return done(rules.purge(queue, "purged", at));
        this.#update(queue, command.attributes, at);
        return done(true);
      }
      case "startMove":
      case "cancelMove":
        return this.moves.execute(queue, command, at);
    }
  }

  #sendWithoutOptions(
    queue: Queue,
    sends: readonly (AuditedSend | AuditedFifoSend)[],
    at: Moment,
  ): AuditedOutcome {
    const messages = sends.map((send) => ({ ...NO_OPTIONS, ...send }));
    return this.#jobOperations.send(queue, messages, at);
  }

  #receive(
    queue: Queue,
    command: Extract<QueueCommand, { readonly kind: "receive" }>,
    at: Moment,
  ): AuditedOutcome {
    const { fifo } = queue;
    const leaseMs = command.leaseMs ?? queue.number("visibilityTimeoutMs");
    if (queue.jobs.isUsed) {
      const grants = this.#limitRules.receive(queue, { limit: command.limit, leaseMs }, at);
      return { kind: "granted", grants };
    }
    if (fifo !== undefined) {
      const options = { ...command, leaseMs };
      return { kind: "granted", grants: this.#fifoRules.receive(queue, fifo, options, at) };
    }
    const capacity = command.inFlightMax - queue.counters.inFlight;
    if (capacity <= 0) return rejected("in-flight-limit");
    const options = { ...command, limit: Math.min(command.limit, capacity), leaseMs };
    const grants = queue.hasGroups
      ? this.fairRules.receive(queue, options, at)
      : this.rules.receive(queue, options, at);
    return { kind: "granted", grants };
  }

  #update(queue: Queue, changes: AttributeChanges, at: Moment): void {
    const delayBefore = queue.number("delayMs");
    queue.attributes = changed(queue.attributes, changes);
    queue.jobs.history.setPeriod(queue.attributes.jobs.historyMs, at.now);
    queue.jobs.isUsed ||= changes.jobs !== undefined;
    if (this.rules.isUniform) reviewGroups(queue, at);
    else wakeGroups(queue, Number.POSITIVE_INFINITY);
    this.rules.touched.add(queue);
    if (queue.fifo !== undefined) {
      this.#fifoRules.changeDelay(queue, queue.number("delayMs") - delayBefore, at);
    }
  }

  /** Brings a queue or partition to a version from group 0. An older version changes nothing. */
  #sync(command: SyncQueue & { readonly queueId: number }, at: Moment): AuditedOutcome {
    const { queueId: id, version, wanted } = command;
    const partition = wanted?.partition;
    if (partition !== undefined) this.#raiseLevel(PARTITIONS_LEVEL);
    if (this.rules.deleted.has(id) || this.allQueues.get(id)?.isDeleted === true)
      return wanted === undefined ? done(false) : rejected("queue-deleted");
    const known = this.rules.queues.get(id);
    if (version <= (known?.synced?.version ?? 0)) return done(false);
    if (wanted === undefined) {
      this.#delete(id, "deleted", at);
      this.rules.deleted.add(id);
      return done(true);
    }
    const { attributes, purges } = wanted;
    const queue = known ?? this.#addQueue(id, attributes, partition);
    if (purges > (queue.synced?.purges ?? purges)) this.rules.purge(queue, "purged", at);
    // A version lists all job attributes that are turned on, and not only those that have changed.
    queue.attributes = { ...queue.attributes, jobs: NO_JOB_ATTRIBUTES };
    this.#update(queue, attributes, at);
    queue.synced = { version, purges };
    if (wanted.isTopic) this.topics.sync(queue, version, wanted.texts);
    queue.isPaused = wanted.isPaused;
    if (partition?.isSealed === true) queue.sealedAt ||= at.index;
    queue.keepsGroups ||= partition?.keepsGroups === true;
    return done(true);
  }

  #create(command: Extract<AuditedCommand, { readonly kind: "createQueue" }>): AuditedOutcome {
    const { queueId: id } = command;
    if (this.rules.queues.has(id)) return done(false);
    if (this.rules.deleted.has(id)) return rejected("queue-deleted");
    this.#assignLabel(id, command.name);
    this.#addQueue(id, command.attributes);
    return done(true);
  }

  #assignLabel(id: number, name: string): void {
    const generation = (this.#generations.get(name) ?? 0) + 1;
    this.#generations.set(name, generation);
    this.#labels.set(id, labelOf({ name, generation }));
  }

  #addQueue(id: number, attributes: AttributeChanges, partition?: Definition["partition"]): Queue {
    const initial = changed(
      { numbers: DEFAULTS, deadLetter: undefined, fairness: undefined, jobs: NO_JOB_ATTRIBUTES },
      NO_CHANGES,
    );
    const { deduplicationScope: scope } = attributes;
    const fifo = scope === undefined ? undefined : new Fifo(scope);
    const { parent = id, firstNumber = 1 } = partition ?? {};
    const name = must(this.#labels.get(parent), "a queue that group 0 has created");
    const queue = new Queue(id, name, changed(initial, attributes), fifo);
    this.rules.queues.set(id, queue);
    queue.publicId = parent;
    queue.jobs.isUsed = attributes.jobs !== undefined;
    queue.jobs.history.setPeriod(queue.attributes.jobs.historyMs, 0);
    queue.firstNumber = firstNumber;
    queue.nextSequence = firstNumber;
    this.allQueues.set(id, queue);
    this.#byName.set(name, [...this.queuesNamed(name), queue]);
    this.rules.touched.add(queue);
    return queue;
  }

  #delete(id: number, fate: "deleted" | "retired", at: Moment): AuditedOutcome {
    const queue = this.rules.queues.get(id);
    if (queue === undefined) return done(false);
    this.rules.purge(queue, fate, at);
    this.topics.remove(id, at);
    queue.isDeleted = true;
    this.moves.forget(queue);
    this.rules.queues.delete(id);
    if (fate === "deleted") this.rules.deleted.add(id);
    return done(true);
  }
}

function changed(before: Queue["attributes"], changes: AttributeChanges): Queue["attributes"] {
  const deadLetter =
    changes.deadLetter === "keep"
      ? before.deadLetter
      : changes.deadLetter === "none"
        ? undefined
        : changes.deadLetter;
  const fairness = changes.fairness ?? before.fairness;
  const numbers = new Map([...before.numbers, ...changes.numbers]);
  return { numbers, deadLetter, fairness, jobs: { ...before.jobs, ...changes.jobs } };
}
