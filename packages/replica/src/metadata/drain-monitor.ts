/**
 * Follows the sealed partitions at the leader of group 0. It asks each one's group how far it has drained, records
 * that, and has a finished partition deleted. A partition leaves the list that calls use before it is deleted. All
 * progress is in the logs, so the next leader continues where this one stops. The monitor also runs the remover of
 * drained subscriptions.
 */
import { ByteWriter, type MonotonicMs } from "@kqueuey/base";
import type { DrainStep, Partition, QueueId, TopicEntry } from "@kqueuey/queue";
import {
  archiveFates,
  encodeAdvancePartition,
  encodeArchiveCounts,
  encodeSetQueue,
  encodeSyncQueue,
  FATE_ARCHIVE_ATTRIBUTE,
  NO_REQUEST_ID,
} from "@kqueuey/queue";
import type { EngineReply, EngineRequest } from "../api/engine-request.ts";
import type { LeaderContext } from "../proposals/leader-context.ts";
import type { LeaderTask } from "../proposals/leader-task.ts";
import { archiveTasks, type PartitionTasks, TASK_ARCHIVE_ATTRIBUTE } from "./partition-tasks.ts";
import { SubscriptionRemover } from "./subscription-remover.ts";

const RUN_EVERY_MS = 100;
/** The pause before a partition that has made no progress is asked again. */
const ASK_EVERY_MS = 1_000;
/** The maximum number of partitions that one run starts on. */
const STARTS_MAX = 256;

/** The monitor of one period of leadership. In a data group it has nothing to do. */
export class DrainMonitor implements LeaderTask {
  readonly #context: LeaderContext;
  readonly #subscriptions: SubscriptionRemover;
  /** When each partition's next step may begin. It is infinite while a step is in progress. */
  readonly #dueMs = new Map<QueueId, number>();
  /** The finished partitions that this leader has archived. */
  readonly #archived = new Set<QueueId>();
  /** The queues whose archives are being changed. A concurrent change would only be rejected. */
  readonly #archiving = new Set<QueueId>();
  #nextRunMs = 0;
  #nowMs = 0;

  constructor(context: LeaderContext) {
    this.#context = context;
    this.#subscriptions = new SubscriptionRemover(context);
  }

  /** Begins the steps that are due. */
  run(nowMs: MonotonicMs): void {
    this.#nowMs = nowMs;
    if (nowMs < this.#nextRunMs) return;
    this.#nextRunMs = nowMs + RUN_EVERY_MS;
    this.#subscriptions.run(nowMs);
    const { draining } = this.#context.machine().remoteQueues;
    for (const id of this.#dueMs.keys()) if (!draining.has(id)) this.#dueMs.delete(id);
    for (const id of this.#archived) if (!draining.has(id)) this.#archived.delete(id);
    const dueMsOf = ({ queueId }: Partition): number => this.#dueMs.get(queueId) ?? 0;
    const due = [...draining.values()].filter((partition) => dueMsOf(partition) <= nowMs);
    due.sort((one, other) => dueMsOf(one) - dueMsOf(other));
    for (const partition of due.slice(0, STARTS_MAX)) this.#step(partition);
  }

  #step(partition: Partition): void {
    const { queueId, stage } = partition;
    // Only the partition knows whether it has stored the runs of schedules that still wait for its results.
    if (stage === "finished" && this.#context.machine().jobs.registry.hasLane(queueId)) {
      this.#pause(queueId);
      return;
    }
    this.#dueMs.set(queueId, Number.POSITIVE_INFINITY);
    this.#context.call(partition.group, this.#requestFor(partition), (reply) => {
      const step = stepOf(partition, reply);
      if (step === "finished" && !this.#archived.has(queueId)) this.#finish(partition);
      else this.#record(queueId, step);
    });
  }

  /** Records that a partition is finished, once its move tasks and its messages' fates are in the queue's archives. */
  #finish(partition: Partition): void {
    const { queueId } = partition;
    const topic = this.#context.machine().subscriptions.topicById(queueId);
    if (topic !== undefined) {
      this.#archiveCounts(partition, topic);
      return;
    }
    this.#context.call(partition.group, { kind: "moveTasks", queueId }, (reply) => {
      const tasks = reply.kind === "tasks" ? (reply.tasks ?? []) : undefined;
      if (tasks === undefined || tasks.some(({ status }) => status === "running"))
        this.#pause(queueId);
      else this.#readFates(partition, { queueId, tasks });
    });
  }

  /** Archives the counters of a topic's finished partition. The next step records that it is finished. */
  #archiveCounts(partition: Partition, topic: TopicEntry): void {
    const { queueId } = partition;
    const subscriptions = [...topic.subscriptions, ...topic.draining].map(({ id }) => id);
    const query = { kind: "topics", selections: [{ queueId, subscriptions }] } as const;
    this.#context.call(partition.group, { kind: "inspect", query }, (reply) => {
      if (reply.kind !== "inspected" || reply.result.kind !== "topics") {
        this.#pause(queueId);
        return;
      }
      const rows = reply.result.reports[0]?.rows ?? [];
      const writer = new ByteWriter();
      encodeArchiveCounts(writer, queueId, rows);
      this.#context.propose(writer.take(), Math.max(1, rows.length), {
        settled: () => {
          this.#archived.add(queueId);
          this.#pause(queueId);
        },
        lost: () => this.#pause(queueId),
      });
    });
  }

  #readFates(partition: Partition, part: PartitionTasks): void {
    const { queueId } = partition;
    this.#context.call(
      partition.group,
      { kind: "inspect", query: { kind: "fates", queueId } },
      (reply) => {
        if (reply.kind === "inspected" && reply.result.kind === "fates")
          this.#archive(part, reply.result.fates);
        else this.#pause(queueId);
      },
    );
  }

  #archive(part: PartitionTasks, fates: string): void {
    const machine = this.#context.machine();
    const parent = machine.remoteQueues.parentOf(part.queueId) ?? part.queueId;
    const names = [TASK_ARCHIVE_ATTRIBUTE, FATE_ARCHIVE_ATTRIBUTE];
    const expected = new Map(names.map((name) => [name, machine.extraAttribute(parent, name)]));
    const extra = new Map<string, string>();
    const tasks = archiveTasks(expected.get(TASK_ARCHIVE_ATTRIBUTE), part);
    if (tasks !== undefined) extra.set(TASK_ARCHIVE_ATTRIBUTE, tasks);
    if (fates !== "")
      extra.set(FATE_ARCHIVE_ATTRIBUTE, archiveFates(expected.get(FATE_ARCHIVE_ATTRIBUTE), fates));
    if (extra.size === 0) {
      this.#record(part.queueId, "finished");
      return;
    }
    if (this.#archiving.has(parent)) {
      this.#dueMs.delete(part.queueId);
      return;
    }
    this.#archiving.add(parent);
    const writer = new ByteWriter();
    encodeSetQueue(writer, {
      requestId: NO_REQUEST_ID,
      queueId: parent,
      attributes: {},
      tags: new Map(),
      extra,
      expected,
    });
    // The pause lets the other partitions receive the archives before this one leaves the list.
    const end = (): void => {
      this.#archiving.delete(parent);
      this.#pause(part.queueId);
    };
    this.#context.propose(writer.take(), 1, {
      settled: (outcome) => {
        // An earlier leader may have changed the archives. No other rejection may keep the partition for ever.
        if (outcome.kind !== "rejected" || outcome.reason !== "not-as-expected")
          this.#archived.add(part.queueId);
        end();
      },
      lost: end,
    });
  }

  #pause(queueId: QueueId): void {
    this.#dueMs.set(queueId, this.#nowMs + ASK_EVERY_MS);
  }

  #requestFor({ queueId, stage }: Partition): EngineRequest {
    const { remoteQueues } = this.#context.machine();
    const retirement = stage === "finished" ? remoteQueues.syncCommand(queueId) : undefined;
    if (retirement === undefined) return { kind: "drainStage", queueId };
    const writer = new ByteWriter();
    encodeSyncQueue(writer, retirement);
    return { kind: "command", command: writer.take() };
  }

  #record(queueId: QueueId, step: DrainStep | undefined): void {
    const pause = (): void => this.#pause(queueId);
    const { remoteQueues } = this.#context.machine();
    if (step === undefined || (step === "finished" && remoteQueues.awaitsOlderCreation(queueId))) {
      pause();
      return;
    }
    const writer = new ByteWriter();
    encodeAdvancePartition(writer, { queueId, step });
    this.#context.propose(writer.take(), 1, {
      settled: (outcome) => {
        if (outcome.kind === "done" && outcome.changed) this.#dueMs.delete(queueId);
        else pause();
      },
      lost: pause,
    });
  }
}

/** Returns the progress that a reply shows, if any. */
function stepOf({ stage }: Partition, reply: EngineReply): DrainStep | undefined {
  if (reply.kind === "outcome") return reply.outcome.kind === "done" ? "removed" : undefined;
  if (reply.kind !== "drained" || reply.stage === "accepting" || reply.stage === "sealed")
    return undefined;
  return reply.stage === stage ? undefined : reply.stage;
}
