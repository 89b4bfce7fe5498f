/** The auditor's model of what job control adds to messages and queues, and the records that the checkers read. */

import type { MessageId, MessageStatus, ScanCounts } from "../../history/event.ts";
import type { Ending, Parent, Place } from "./fan-in-model.ts";
import { HistoryModel } from "./history-model.ts";
import type { JobAttributes } from "./job-attributes.ts";
import type { FailedAttempt, Priority, RunOffer } from "./job-commands.ts";
import type { ScanStep } from "./scan-step.ts";

/** The job record of a message. Times are in cluster time. A number that is 0 and a text that is empty do not apply. */
export interface Job {
  readonly priority: Priority;
  readonly ttlMs: number;
  readonly keepResultMs: number;
  /** The access key that owns the result. */
  readonly owner?: string | undefined;
  readonly slot: string;
  /** It stays set while the message is out of its slot. */
  readonly isUnique?: boolean | undefined;
  /** The slot that the message has left, and the wall-clock time at which it first did. */
  readonly movedSlot?: { readonly name: string; readonly leftAtMs: number } | undefined;
  /** When the first of the sends that this message has replaced was applied. */
  readonly firstSentAt: number;
  /** When the message was sent to its slot, and its id if it came through an outbox. */
  readonly sent?: { readonly at: number; readonly outboxId: string | undefined };
  /** When a message that waits for the in-flight message of its slot is due. */
  readonly dueAt: number;
  readonly progress: string;
  /** Set if the message was cancelled, or acknowledged by an earlier delivery, during its current lease. */
  readonly endsAs?: "cancelled" | "tombstoned";
  readonly attempts: readonly FailedAttempt[];
  /** Set for a child or an heir. */
  readonly place?: Place | undefined;
  /** The number of places of a parent. It stays set after the release. */
  readonly children?: number | undefined;
  /** Undefined means a cost of 1. */
  readonly cost?: number | undefined;
}

/** A period of cluster time, without its end. */
export interface Span {
  readonly fromMs: number;
  untilMs: number;
}

/** A token bucket, as the time in microseconds at which it is full again. */
export interface Bucket {
  readonly fullAtUs: number;
  /** The cluster time at which the last token was taken, or at which the debt of that charge is paid. */
  readonly takenAt: number;
}

/** The job attributes of a queue from the entry at `index` on, whose cluster time is `atMs`. */
export interface LimitChange {
  readonly index: number;
  readonly atMs: number;
  readonly jobs: JobAttributes;
  /** The message groups whose holds and debts the change has lifted. */
  readonly lifted: readonly string[];
}

/** A hold that a worker has asked for. `version` is the one that the queue had from group 0 at that time, or 0. */
export interface OwnHold {
  readonly group: string;
  readonly ms: number;
  readonly index: number;
  readonly version: number;
}

/** The first offer of a run to a partition, and what became of it. */
export interface RunDecision extends RunOffer {
  /** The id of the message, "skipped" or "moved". */
  readonly result: MessageId;
}

/** A follow-up message of an acknowledgement in the log. */
export interface FollowUp {
  readonly body: string;
  readonly target: number;
  /** Undefined if the acknowledgement had no effect. */
  readonly id: MessageId | undefined;
}

/** One step of a cancellation by filter, with its counts. */
export interface ScanRecord extends ScanCounts {
  readonly step: ScanStep;
  /** The number of matches that were in flight. */
  readonly leases: number;
  /** The messages that the step has cancelled. */
  readonly matches: readonly { readonly source: number; readonly job: Job | undefined }[];
}

/** A unique message that was not stored. */
interface Duplicate {
  readonly body: string;
  /** The id that a follow-up message had in its outbox. */
  readonly id: MessageId | undefined;
  readonly occupant: { readonly id: MessageId; readonly body: string };
}

/** When a receive would succeed if nothing but the time changed after the entry at `index`. */
export interface Availability {
  readonly index: number;
  /** In cluster time, or infinity. */
  readonly receivableAt: number;
  /** The number of grants so far. */
  readonly grants: number;
}

/** The record that a message without one is treated as having. */
export const PLAIN_JOB: Job = {
  priority: "normal",
  ttlMs: 0,
  keepResultMs: 0,
  slot: "",
  firstSentAt: 0,
  dueAt: 0,
  progress: "",
  attempts: [],
};

/** The job control state of one queue. */
export class QueueJobs {
  /** False until the queue has had a job attribute, a message with job options or a hold. */
  isUsed = false;
  /** A queue that is capped for lack of memory stores no new slots, failure reasons, attempts or progress. */
  isCapped = false;
  /** The kept results by message id, with the cluster time at which each expires. */
  readonly results: Map<MessageId, MessageStatus & { readonly expiresAt: number }> = new Map();
  /** The token buckets by message group. That of the queue has the key "". */
  readonly buckets: Map<string, Bucket> = new Map();
  /** Every hold of each message group. */
  readonly holds: Map<string, Span[]> = new Map();
  /** The holds that workers asked for here, as opposed to those copied from other partitions. */
  readonly ownHolds: OwnHold[] = [];
  /** The attributes with which the queue was created, and every change of them. */
  readonly limitChanges: LimitChange[] = [];
  /** Whether a charge has ever left a bucket in debt. */
  hasHadDebt = false;
  /** Whether a resume has ever ended a hold. */
  hasLiftedHold = false;
  /** The cluster time at which each parked FIFO message group returns to the rotation. */
  readonly wakeups: Map<string, number> = new Map();
  readonly scans: ScanRecord[] = [];
  /** By the number of the run. */
  readonly runDecisions: Map<number, RunDecision> = new Map();
  /** The follow-up messages of this queue's acknowledgements. */
  readonly followUps: FollowUp[] = [];
  /** For each message that keeps its result, every status that it has had, with the index at which that began. */
  readonly statuses: Map<MessageId, (MessageStatus & { readonly index: number })[]> = new Map();
  readonly duplicates: Duplicate[] = [];
  readonly availability: Availability[] = [];
  readonly history: HistoryModel = new HistoryModel();
  /** Every parent that was sent to the queue, by its sequence number. */
  readonly parents: Map<number, Parent> = new Map();
  /** The endings of the messages that held a place, in log order. */
  readonly endings: Ending[] = [];
  /** The number of sends that were rejected because they needed a free slot. */
  refusedRepairs = 0;

  /** Whether a message group is held, or has a token bucket that is not full, at the cluster time `now`. */
  remembers(group: string, now: number): boolean {
    if ((this.buckets.get(group)?.fullAtUs ?? 0) > now * 1_000) return true;
    return (this.holds.get(group) ?? []).some(({ untilMs }) => untilMs > now);
  }
}

/** Returns the record of a new message, or undefined if it needs none. */
export function jobFor(options: Partial<Job>): Job | undefined {
  const { priority = "normal", ttlMs = 0, keepResultMs = 0, slot = "", attempts = [] } = options;
  const isPlain = priority === "normal" && ttlMs + keepResultMs + attempts.length === 0;
  const { owner, isUnique, place, children, cost } = options;
  if (isPlain && slot === "" && (place ?? children ?? cost) === undefined) return undefined;
  const job = { ...PLAIN_JOB, priority, ttlMs, keepResultMs, owner, slot, isUnique, attempts };
  return { place, children, cost, ...job };
}

/** Returns what a message keeps when it moves to another queue. */
export function carriedJob(job: Partial<Job> | undefined): Job | undefined {
  const kept = job && jobFor({ ...job, slot: "" });
  if (job?.movedSlot === undefined) return kept;
  const { movedSlot, isUnique, owner } = job;
  return { ...PLAIN_JOB, ...kept, movedSlot, isUnique, owner };
}
