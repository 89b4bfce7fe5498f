/** The auditor's model of how the queues and partitions of one Raft group are created, changed and deleted. */

import { must } from "@kqueuey/base";
import { labelOf } from "../workload/context.ts";
import type { AttributeChanges } from "./attribute-reader.ts";
import type { AuditedCommand } from "./entry-reader.ts";
import { FifoRules } from "./fifo-rules.ts";
import type { Definition, SyncQueue } from "./group-commands.ts";
import { type GroupChange, withGroupChanges } from "./jobs/group-changes.ts";
import { NO_JOB_ATTRIBUTES } from "./jobs/job-attributes.ts";
import { liftGroup, reviewLimits, wakeGroups } from "./jobs/limits.ts";
import type { Moment } from "./model.ts";
import { Fifo, Queue } from "./model.ts";
import type { MoveTasks } from "./move-tasks.ts";
import { type AuditedOutcome, done, rejected } from "./outcome.ts";
import type { Rules } from "./rules.ts";
import type { TopicRules } from "./topics/topic-rules.ts";

const DEFAULTS: ReadonlyMap<string, number> = new Map([
  ["visibilityTimeoutMs", 30_000],
  ["delayMs", 0],
  ["retentionMs", 345_600_000],
  ["maximumMessageBytes", 1_048_576],
  ["receiveWaitMs", 0],
]);
const NO_CHANGES: AttributeChanges = {
  numbers: new Map(),
  deadLetter: "keep",
  deduplicationScope: undefined,
  fairness: undefined,
};

/** Holds the queues whose messages are in this group. `RemoteQueues` has what group 0 knows about the others. */
export class LocalQueues {
  /** Every queue and partition that ever existed in this group, including deleted ones, by id. */
  readonly all: Map<number, Queue> = new Map();
  readonly #rules: Rules;
  readonly #moves: MoveTasks;
  readonly #topics: TopicRules;
  readonly #fifoRules: FifoRules;
  readonly #byName = new Map<string, Queue[]>();
  /** How many queues have been created under each name so far. */
  readonly #generations = new Map<string, number>();
  /** The label of each queue by id. Group 0 assigns the labels, and the data groups share its map. */
  readonly #labels: Map<number, string>;

  /** A data group passes the queues of group 0 as `metadata`. */
  constructor(rules: Rules, moves: MoveTasks, topics: TopicRules, metadata?: LocalQueues) {
    this.#rules = rules;
    this.#moves = moves;
    this.#topics = topics;
    this.#fifoRules = new FifoRules(rules);
    this.#labels = metadata === undefined ? new Map() : metadata.#labels;
  }

  named(label: string): readonly Queue[] {
    return this.#byName.get(label) ?? [];
  }

  /** `lifted` lists the message groups that the same command resumes. */
  update(
    queue: Queue,
    changes: AttributeChanges,
    at: Moment,
    lifted: readonly string[] = [],
  ): void {
    const delayBefore = queue.number("delayMs");
    const before = queue.attributes.jobs;
    queue.attributes = changed(queue.attributes, changes);
    queue.jobs.history.setPeriod(queue.attributes.jobs.historyMs, at.now);
    queue.jobs.isUsed ||= changes.jobs !== undefined;
    const { jobs } = queue.attributes;
    queue.jobs.limitChanges.push({ index: at.index, atMs: at.now, jobs, lifted });
    if (this.#rules.isUniform) reviewLimits(queue, before, at);
    else wakeGroups(queue, Number.POSITIVE_INFINITY);
    this.#rules.touched.add(queue);
    if (queue.fifo !== undefined) {
      this.#fifoRules.changeDelay(queue, queue.number("delayMs") - delayBefore, at);
    }
    for (const group of lifted) liftGroup(queue, group, at);
  }

  /** Applies a `changeGroups` to a queue of group 0. */
  changeGroups(queue: Queue, changes: readonly GroupChange[], at: Moment): void {
    const jobs = withGroupChanges(queue.attributes.jobs, changes);
    const lifted = changes.filter(({ action }) => action === "resume").map(({ group }) => group);
    this.update(queue, { ...NO_CHANGES, jobs }, at, lifted);
  }

  /** Brings a queue or partition to a version from group 0. An older version changes nothing. */
  sync(command: SyncQueue & { readonly queueId: number }, at: Moment): AuditedOutcome {
    const { queueId: id, version, wanted } = command;
    const partition = wanted?.partition;
    if (this.#rules.deleted.has(id) || this.all.get(id)?.isDeleted === true)
      return wanted === undefined ? done(false) : rejected("queue-deleted");
    const known = this.#rules.queues.get(id);
    if (version <= (known?.synced?.version ?? 0)) return done(false);
    if (wanted === undefined) {
      this.delete(id, "deleted", at);
      this.#rules.deleted.add(id);
      return done(true);
    }
    const { attributes, purges } = wanted;
    const queue = known ?? this.#addQueue(id, attributes, partition);
    if (purges > (queue.synced?.purges ?? purges)) this.#rules.purge(queue, "purged", at);
    // A version lists all job attributes that are turned on, and not only those that have changed.
    const jobs = { ...NO_JOB_ATTRIBUTES, ...attributes.jobs };
    const { versions } = jobs.resumes;
    const lifted = [...versions.keys()].filter(
      (group) => (versions.get(group) ?? 0) > (known?.synced?.version ?? 0),
    );
    const hasJobs = attributes.jobs !== undefined || queue.jobs.isUsed;
    this.update(queue, { ...attributes, ...(hasJobs && { jobs }) }, at, lifted);
    queue.synced = { version, purges };
    if (wanted.isTopic) this.#topics.sync(queue, version, wanted.texts);
    queue.isPaused = wanted.isPaused;
    if (partition?.isSealed === true) queue.sealedAt ||= at.index;
    queue.keepsGroups ||= partition?.keepsGroups === true;
    return done(true);
  }

  create(command: Extract<AuditedCommand, { readonly kind: "createQueue" }>): AuditedOutcome {
    const { queueId: id } = command;
    if (this.#rules.queues.has(id)) return done(false);
    if (this.#rules.deleted.has(id)) return rejected("queue-deleted");
    this.assignLabel(id, command.name);
    this.#addQueue(id, command.attributes);
    return done(true);
  }

  assignLabel(id: number, name: string): void {
    const generation = (this.#generations.get(name) ?? 0) + 1;
    this.#generations.set(name, generation);
    this.#labels.set(id, labelOf({ name, generation }));
  }

  #addQueue(id: number, attributes: AttributeChanges, partition?: Definition["partition"]): Queue {
    const initial = {
      numbers: DEFAULTS,
      deadLetter: undefined,
      fairness: undefined,
      jobs: NO_JOB_ATTRIBUTES,
    };
    const { deduplicationScope: scope } = attributes;
    const fifo = scope === undefined ? undefined : new Fifo(scope);
    const { parent = id, firstNumber = 1 } = partition ?? {};
    const name = must(this.#labels.get(parent), "a queue that group 0 has created");
    const queue = new Queue(id, name, changed(initial, attributes), fifo);
    this.#rules.queues.set(id, queue);
    queue.publicId = parent;
    queue.jobs.isUsed = attributes.jobs !== undefined;
    queue.jobs.history.setPeriod(queue.attributes.jobs.historyMs, 0);
    queue.jobs.limitChanges.push({ index: 0, atMs: 0, jobs: queue.attributes.jobs, lifted: [] });
    queue.firstNumber = firstNumber;
    queue.nextSequence = firstNumber;
    this.all.set(id, queue);
    this.#byName.set(name, [...this.named(name), queue]);
    this.#rules.touched.add(queue);
    return queue;
  }

  delete(id: number, fate: "deleted" | "retired", at: Moment): AuditedOutcome {
    const queue = this.#rules.queues.get(id);
    if (queue === undefined) return done(false);
    this.#rules.purge(queue, fate, at);
    this.#topics.remove(id, at);
    queue.isDeleted = true;
    this.#moves.forget(queue);
    this.#rules.queues.delete(id);
    if (fate === "deleted") this.#rules.deleted.add(id);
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
