/**
 * Compares the messages of the job workload's queues with the model after every entry that changes them: their states,
 * deadlines, job options, progress and failed attempts. It looks at the first replica that applies the entry, and
 * `state-equality` compares the others with that one. The other job checkers read the snapshots that it keeps.
 */
import { ByteReader, type NodeId, toHex } from "@kqueuey/base";
import { type JobAttributes, type MessageView, type QueueMachine, queueId } from "@kqueuey/queue";
import type { Entry } from "@kqueuey/raft";
import type { Auditor } from "../../auditor/auditor.ts";
import { readRecord } from "../../auditor/body-record.ts";
import { describeCounts, type Place } from "../../auditor/jobs/fan-in-model.ts";
import { PLAIN_JOB } from "../../auditor/jobs/job-model.ts";
import { isSuccessor } from "../../auditor/jobs/job-rules.ts";
import { isWaitingFollowUp } from "../../auditor/jobs/job-store.ts";
import { type Attributes, type Message, waitingParentOf } from "../../auditor/model.ts";
import { isRow, messageOfRow } from "../../auditor/stored-batch.ts";
import type { ChildCounts } from "../../history/event.ts";
import { JOB_QUEUE_PREFIX } from "../../workload/jobs/job-plan.ts";
import { messageIdOf } from "../../workload/response.ts";
import type { Checker, Violation } from "../checker.ts";
import { ViolationList } from "../violation-list.ts";

/** The messages that a replica had in a queue after one entry. */
export interface Snapshot {
  readonly index: number;
  /** The queue's attributes in the model. They are a new object after every change. */
  readonly attributes: Attributes;
  /** The job attributes that the replica had after that change. */
  readonly storedJobs: JobAttributes | undefined;
  /** The version from group 0 that the queue had, or 0 if it had none. */
  readonly version: number;
  /** The keys of the message groups that the replica held in a standard queue, in hex. */
  readonly heldGroups: readonly string[];
  readonly messages: readonly MessageView[];
}

/** The options of a peek at all messages of a queue. */
export const EVERYTHING: Parameters<QueueMachine["peek"]>[1] = {
  order: "all",
  after: 0,
  limit: Number.POSITIVE_INFINITY,
};
const STATE_NAMES = {
  ready: "ready",
  delayed: "delayed",
  leased: "in-flight",
  outbox: "moving",
  gone: "gone",
} as const;

/** Takes and checks the snapshots of one Raft group. */
export class JobState implements Checker {
  readonly name = "job-state";
  readonly promise = "the messages of a queue with job control match the model after every entry";
  /** The snapshots of each queue, in log order. */
  readonly snapshots: Map<number, Snapshot[]> = new Map();
  readonly #violations = new ViolationList(this.name, this.promise);
  readonly #auditor: Auditor;
  readonly #prefix: string;
  #index = 0;

  /** The names of the queues to check start with `prefix`. The topic workload uses that for its subscribed queues. */
  constructor(auditor: Auditor, prefix: string = JOB_QUEUE_PREFIX) {
    this.#prefix = prefix;
    this.#auditor = auditor;
  }

  get violations(): readonly Violation[] {
    return this.#violations.list;
  }

  applied(_node: { readonly id: NodeId }, { index }: Entry, machine: QueueMachine): void {
    if (index <= this.#index || index !== this.#auditor.index) return;
    this.#index = index;
    for (const { id } of this.#auditor.at(index)?.queues ?? []) {
      const queue = this.#auditor.allQueues.get(id);
      if (queue?.name.startsWith(this.#prefix) !== true) continue;
      const messages = machine.peek(queueId(id), EVERYTHING)?.messages ?? [];
      const snapshots = this.snapshots.get(id) ?? [];
      this.snapshots.set(id, snapshots);
      const { attributes, synced: { version = 0 } = {} } = queue;
      const last = snapshots.at(-1);
      const storedJobs =
        last?.attributes === attributes
          ? last.storedJobs
          : machine.describe(queueId(id))?.attributes.jobs;
      const holds = machine.partitions.sharedHolds(queueId(id), "all");
      const heldGroups = holds.map(({ groupKey }) => toHex(groupKey));
      snapshots.push({ index, attributes, storedJobs, version, heldGroups, messages });
      const expected = [...queue.live.values()].filter((each) => !isWaitingFollowUp(each));
      const what = findDifference(messages, expected);
      if (what !== undefined) this.#violations.report(`at index ${index} ${queue.name} ${what}`);
    }
  }
}

/** Returns the id of a message in a snapshot. */
export function idOf({ originQueue, originSequence }: MessageView): Message["id"] {
  return messageIdOf(originQueue, originSequence);
}

/** Reads the body of a message in a snapshot from the log. The bodies of the job workload are never padded. */
export function bodyIn(
  auditor: Auditor,
  { entry, offset }: Pick<MessageView, "entry" | "offset">,
): string {
  const data = auditor.at(entry)?.entry.data ?? new Uint8Array(0);
  if (isRow(data, offset)) return messageOfRow(data, offset).body;
  return readRecord(new ByteReader(data, offset)).body;
}

function findDifference(
  actual: readonly MessageView[],
  expected: readonly Message[],
): string | undefined {
  for (let i = 0; i < Math.max(actual.length, expected.length); i++) {
    const [view, message] = [actual[i], expected[i]];
    const has = view === undefined ? "nothing" : describeView(view);
    const wanted = message === undefined ? "nothing" : describeMessage(message);
    if (has !== wanted) return `has ${has}, where the model has ${wanted} (${message?.body})`;
  }
  return undefined;
}

function describeView(view: MessageView): string {
  const { sequence, state, untilMs = 0, receiveCount, failure, entry, offset } = view;
  const job = view.job ?? { ...PLAIN_JOB, expiresAt: 0, keepsResult: false };
  const place = view.job?.place;
  return (
    `#${sequence} ${idOf(view)} from ${entry}+${offset}, ${state} until ${untilMs}, ` +
    `received ${receiveCount} times, failure "${failure}", expiry ${job.expiresAt}, ` +
    `result ${job.keepsResult}, ${describeJob(job)}, ` +
    describeFanIn(
      place && { queue: place.queueId, ...place },
      view.job?.children?.total,
      view.job?.waitsForChildren && view.job.children,
    )
  );
}

function describeMessage(message: Message): string {
  const { sequence, id, state, count, failure, entry, offset } = message;
  const job = message.job ?? PLAIN_JOB;
  const counts = waitingParentOf(message)?.progress.at(-1)?.counts;
  const hasDeadline = (state === "delayed" && counts === undefined) || state === "leased";
  const deadline = hasDeadline ? message.visibleAt : 0;
  const untilMs = state === "delayed" && isSuccessor(message) ? job.dueAt : deadline;
  const expiresAt = state === "outbox" ? 0 : message.expiresAt;
  return (
    `#${sequence} ${id} from ${entry}+${offset}, ${STATE_NAMES[state]} until ${untilMs}, ` +
    `received ${count} times, failure "${failure}", expiry ${expiresAt}, ` +
    `result ${job.keepResultMs > 0}, ${describeJob(job)}, ` +
    describeFanIn(job.place, job.children, counts)
  );
}

/** `counts` is set only for a waiting parent. `parent-release` checks the counts of a released one. */
function describeFanIn(place: Place | undefined, total = -1, counts?: ChildCounts): string {
  const released = total < 0 ? "no parent" : `a released parent of ${total}`;
  const held = place ? `${place.index} in ${place.group}/${place.queue}/${place.sequence}` : "none";
  return `place ${held}, ${counts === undefined ? released : `waiting with ${describeCounts(counts)}`}`;
}

function describeJob(
  job: Pick<typeof PLAIN_JOB, "priority" | "slot" | "progress" | "attempts" | "cost">,
): string {
  const attempts = job.attempts
    .map(
      ({ number, failure, isBeforeRedrive }) =>
        `${number}${isBeforeRedrive ? " before a redrive" : ""}: ${failure}`,
    )
    .join(", ");
  return `${job.priority} priority, cost ${job.cost ?? 1}, slot "${job.slot}", progress "${job.progress}", attempts [${attempts}]`;
}
